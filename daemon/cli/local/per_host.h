// kinfs per-host: files that each host has for itself (fs/files/own_files.h). The command works through the mount
// alone.
#pragma once

#include <optional>
#include <string>
#include <vector>

#include "daemon/cli/local/local_calls.h"

namespace kinfs::daemon {

struct PerHostOptions {
  std::optional<std::string> path;  // in a mount: a file, or with `names` or `list` a folder
  std::vector<std::string> names;   // patterns for rules below the path; none: the command is about the path itself
  bool undo = false;
  bool list = false;
  bool json = false;
};

/// Returns the exit code.
int per_host(const PerHostOptions& options);

/// Returns the pattern of a rule for just that name in its folder.
std::string pattern_for_file(const std::string& name);
/// Sets or withdraws file rules of `host`; 0 stands for all hosts.
Result<void> change_file_rules(const OpenPath& folder, const std::vector<std::string>& patterns, std::uint64_t host,
                               bool hold);
/// Sets file rules, and prints them and what they mean. It needs no rights if nothing changes.
Result<void> set_file_rules(const OpenPath& folder, const std::vector<std::string>& patterns, Scope scope);
/// Withdraws these file rules of all hosts, and shares the files below `folder` that no other rule covers. Returns the
/// exit code.
int end_file_rules(const OpenPath& folder, const std::vector<std::string>& patterns);
/// Prints the file rules in the description of `folder`, one a line.
void print_file_rules(const OpenPath& folder, const settle::Folder& about, bool json);
/// Returns the words for a rule that holds on this host for the file at `path` in a mount; nullopt if none does.
std::optional<std::string> file_rule_above(const std::filesystem::path& path);
/// Fails with kRefused if a file below `top` has a version that only other hosts show. A copy of the folder would lack
/// that version, and a removal would take it along.
Result<void> check_shows_all_files(const OpenPath& top);

}  // namespace kinfs::daemon
