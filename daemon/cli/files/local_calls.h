// Asks a mount about a folder's rules for local folders, and changes them. Errors name the path.
#pragma once

#include "daemon/cli/files/open_path.h"
#include "fs/format/local_rules.h"
#include "fs/settle/settle.pb.h"

namespace kinfs::daemon {

Result<settle::Folder> description_of(const OpenPath& folder);
/// Fails with kRefused if the folder is shared, with advice for an import.
Result<void> check_is_local(const OpenPath& folder);
bool has_rule(const settle::Folder& folder, const fs::LocalRule& wanted);
/// Sets or withdraws one rule. Errors name `path`.
Result<void> set_local_rule(const OpenPath& folder, const std::string& path, const fs::LocalRule& rule, bool holds);
/// Sets or withdraws all patterns, or none. It needs no rights if nothing changes.
Result<void> set_local_patterns(const OpenPath& folder, const std::vector<std::string>& patterns, bool hold);

}  // namespace kinfs::daemon
