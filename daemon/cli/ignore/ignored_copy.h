// Keeps git from adding the copy of a file that it ignores. No pattern can tell a name such as `.env (laptop)` from one
// that a person has chosen, so each such copy gets a line of its own in info/exclude.
#pragma once

#include <filesystem>
#include <optional>
#include <string>

#include "daemon/cli/tree/open_path.h"

namespace kinfs::daemon {

/// Returns the top of git's working tree that has the folder `here`, an absolute path without symbolic links.
std::optional<std::filesystem::path> working_tree_of(std::filesystem::path here);

/// Call it before `copy` gets its name in `folder`, beside `name`. Does nothing unless git ignores `name` and would add
/// `copy`. Root writes with the rights of the repository's owner. Fails with kRefused if the line cannot be written.
Result<void> ignore_copy_too(const OpenPath& folder, const std::string& name, const std::string& copy, bool is_folder);
/// Does the same whatever git says of `name`, as for a folder that has gone with its own ignore file.
Result<void> ignore_copy(const OpenPath& folder, const std::string& name, const std::string& copy);

}  // namespace kinfs::daemon
