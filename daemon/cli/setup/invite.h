// kinfs invite: prints the code with which one host can join, and says which folders that host gets.
#pragma once

#include <string>

namespace kinfs::daemon {

struct InviteOptions {
  std::string socket;
  std::string path;          // a mounted folder, which chooses the share; may be empty
  std::string valid = "1h";  // see parse_duration_s
  std::string dial;          // HOST or HOST:PORT of the new host, if that cannot reach this one
};
/// Prints an invitation code, with which one host can join.
int invite(const InviteOptions& options);

}  // namespace kinfs::daemon
