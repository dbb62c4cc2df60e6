// Asks a mount about a folder's rules for local folders, and changes them. Errors name the path.
#pragma once

#include <filesystem>
#include <map>

#include "daemon/cli/files/open_path.h"
#include "fs/format/local_rules.h"
#include "fs/settle/settle.pb.h"

namespace kinfs::daemon {

/// The hosts for whose new folders a pattern holds.
enum class Scope : std::uint8_t { kThisHost, kAllHosts };
using ScopedPatterns = std::map<std::string, Scope>;

Result<settle::Folder> description_of(const OpenPath& folder);
/// Does the same with the covered names, for which the mount lists the folder.
Result<settle::Folder> full_description_of(const OpenPath& folder);
/// Fails with kRefused if the folder is shared, with advice for an import.
Result<void> check_is_local(const OpenPath& folder);
/// Fails with kRefused if the path `below` leads through a name that this host covers, as far as the user can list it.
Result<void> check_not_covered(std::filesystem::path top, const std::filesystem::path& below);
fs::LocalRules rules_of(const settle::Folder& folder);
/// Sets or withdraws one rule. Errors name `path`.
Result<void> set_local_rule(const OpenPath& folder, const std::string& path, const fs::LocalRule& rule, bool holds);
/// Sets or withdraws all patterns of `host`, or none. It needs no rights if nothing changes.
Result<void> change_patterns(const OpenPath& folder, const std::vector<std::string>& patterns, NodeId host, bool hold);
/// Sets each pattern in its scope. Fails with kRefused if the format level is too low for that.
Result<void> set_local_patterns(const OpenPath& folder, const ScopedPatterns& patterns);

}  // namespace kinfs::daemon
