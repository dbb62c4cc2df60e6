// Reads all that a user can open through a mount, with the checks of modes that the kernel makes. It knows only system
// calls, and nothing of rows or of how the product shows them.
//
// Threading: none; these run the World until they are done.
#pragma once

#include <map>
#include <string>
#include <vector>

#include "fs/past/tree.h"
#include "sim/mount.h"

namespace kinfs::sim {

/// Contents by path.
using Texts = std::map<std::string, Bytes>;

/// Returns the user with this number, in the group of the same number; 0 is root.
settle::User user_with(std::uint32_t uid);
/// Sends a command to the daemon of `host`, as a user of its socket. Fails with kTimeout if no answer comes.
Task<Result<Bytes>> ask_daemon(World& world, std::size_t host, std::string command, std::vector<std::string> arguments);

/// Returns the live files that `uid` can read. Fails if a call fails.
Result<Texts> read_files(World& world, SimMount& mount, std::uint32_t uid);
/// Returns the mode of each file and folder at and below `name` in the top directory, followed by its content.
Result<Texts> read_tree(World& world, SimMount& mount, const std::string& name);
/// Returns the files that `uid` can read below the folders `views` of .kinfs, such as "versions" or "at/@1700000000".
/// For a user other than root, a call that fails only hides its file.
Result<Texts> read_history(World& world, SimMount& mount, std::uint32_t uid, const std::vector<std::string>& views);

}  // namespace kinfs::sim
