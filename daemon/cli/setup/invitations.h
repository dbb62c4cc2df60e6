// kinfs invite --list and --withdraw: the invitations that this host has issued.
#pragma once

#include <optional>
#include <string>

namespace kinfs::daemon {

struct InvitationsOptions {
  bool list = false;
  bool json = false;
  std::optional<std::string> withdraw;  // an id of the list, a code, or "all"
  bool is_asked() const { return list || withdraw; }
};
/// Prints the invitations that a host can still join by, or withdraws some. Returns the exit code.
int invitations(const std::string& socket, const InvitationsOptions& options);

}  // namespace kinfs::daemon
