// Asks a mount about a folder's rules for local folders, and changes them. Errors name the path.
#pragma once

#include <filesystem>
#include <functional>
#include <map>
#include <optional>

#include "daemon/base/status.h"
#include "daemon/cli/tree/open_path.h"
#include "fs/format/local_rules.h"
#include "fs/settle/settle.pb.h"

namespace kinfs::daemon {

/// The hosts for whose new folders a pattern holds.
enum class Scope : std::uint8_t { kThisHost, kAllHosts };
using ScopedPatterns = std::map<std::string, Scope>;

/// Returns an absolute path without symbolic links; it need not be there. Fails with kRefused outside of a mount.
Result<std::string> resolved_in_mount(const std::string& given);
using FolderVisit = std::function<Result<void>(const OpenPath& folder)>;
/// Visits `top` and the folders below it, but none inside of a local one. Passes over folders that the user may not
/// read, and goes on after errors, which it prints. Returns the exit code.
int visit_shared_folders(const Result<OpenPath>& top, const FolderVisit& visit);
/// Calls `run` for a path in a mount; without one, for the mount of the working directory, or else for all mounts.
/// Returns the worst exit code.
int at_path_or_mounts(const std::optional<std::string>& path, const std::function<int(const std::string&)>& run);

/// Sends `request` to the mount of `folder`. Errors name `path`.
Result<settle::Folder> ask_about(const OpenPath& folder, const std::string& path, const settle::Request& request);
Result<settle::Folder> description_of(const OpenPath& folder);
/// Does the same with the covered names and own files, for which the mount lists the folder.
Result<settle::Folder> full_description_of(const OpenPath& folder);
/// Adds a line for each thing in `folder` that the mount of `host` does not show, such as the own files of other hosts.
/// Prints a note if the mount cannot tell.
void add_unshown(const OpenPath& folder, const std::string& host, std::vector<std::string>& lines);
/// Adds a line for each host whose changes may not have arrived.
void add_unarrived(const Status& status, std::vector<std::string>& lines);
/// Fails with kRefused if the folder is shared, with advice for an import.
Result<void> check_is_local(const OpenPath& folder);
/// Fails with kRefused if the path `below` leads through a name that this host covers, as far as the user can list it.
Result<void> check_not_covered(std::filesystem::path top, const std::filesystem::path& below);
fs::LocalRules rules_of(const settle::Folder& folder);
/// Sets or withdraws one rule. Errors name `path`.
Result<void> set_local_rule(const OpenPath& folder, const std::string& path, const fs::LocalRule& rule, bool holds);
/// Sets or withdraws all patterns of `host`, or none. It needs no rights if nothing changes.
Result<void> change_patterns(const OpenPath& folder, const std::vector<std::string>& patterns, NodeId host, bool hold);
/// Sets each pattern in its scope.
Result<void> set_local_patterns(const OpenPath& folder, const ScopedPatterns& patterns);

}  // namespace kinfs::daemon
