// The command line of mount.kinfs.
#pragma once

#include <cstdint>
#include <optional>
#include <string>
#include <vector>

#include "fs/mount/id_map.h"

namespace kinfs::fs {

// The exit codes of kinfs(1).
enum Exit : int { kDone = 0, kUsage = 2, kUnreachable = 3, kRefused = 4, kInternal = 5 };

/// For which directories the changes of other hosts raise inotify events.
enum class Watching : std::uint8_t { kAuto, kAll, kOff };

struct Options {
  std::string volume;
  std::string directory;
  std::string socket = "/run/kinfs/kinfsd.sock";
  std::string host;
  std::string pidfile;
  std::string log;
  std::string accounts;  // a file with People::text(); empty: those of this machine
  std::optional<std::uint64_t> client, host_id, instant;
  std::vector<std::string> kernel;
  IdMap ids;
  Watching watching = Watching::kAuto;
  std::optional<std::uint32_t> wait_s;
  std::string mount_namespace;  // empty: this one
  bool is_for_fstab = false;    // mount(8) runs this program, or an option is one of fstab
  bool is_fake = false;         // mount -f
  bool writes_through = false;  // the mount does not put ahead
  bool allows_others = false;   // asked for; a mount of root always does
  bool is_for_backup = false;
  bool foreground = false;
  bool debug = false;
};

struct Refusal {
  int code;
  std::string text;
};

/// Fills `out` from the arguments of main(). Returns the exit code and the message if they are wrong.
std::optional<Refusal> parse_command_line(int argc, char** argv, Options& out);

}  // namespace kinfs::fs
