// kinfs local: folders whose contents each host keeps for itself. The command works through the mount alone.
//
// The id of a directory says whether it is local, so a folder changes sides by being replaced: the old one is renamed,
// a new one takes its name, and the contents move over (tree_move.h). Whatever other hosts have in the old folder, and
// this host does not see, keeps that folder alive under its new name.
#pragma once

#include <optional>
#include <string>
#include <vector>

namespace kinfs::daemon {

/// Ends the name of a local folder that has given way to a shared one.
inline constexpr const char* kLocalSuffix = ".kinfs-local";

struct LocalOptions {
  std::optional<std::string> path;  // in a mount
  std::vector<std::string> names;   // for rules below the path; none: the command is about the path itself
  std::optional<std::string> from;  // an ignore file with such rules; the path is its folder by default
  std::optional<std::string> host;  // `names` are patterns of this host, and are withdrawn
  bool undo = false;
  bool list = false;
  bool json = false;
};

/// Returns the exit code.
int local(const LocalOptions& options);

}  // namespace kinfs::daemon
