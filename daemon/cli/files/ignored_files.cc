#include "daemon/cli/files/ignored_files.h"

#include <fmt/format.h>

#include <algorithm>
#include <array>
#include <filesystem>

#include "daemon/cli/common/conflict_search.h"
#include "daemon/cli/common/mounts.h"
#include "daemon/cli/files/git_index.h"
#include "fs/format/path_pattern.h"
#include "fs/format/rule_chain.h"
#include "storage/base/printable.h"

namespace kinfs::daemon {
namespace {

constexpr NodeId kSearchingHost{1};  // a host that is about to join has no id yet

class IgnoredSearch {
 public:
  IgnoredSearch(IgnoredFiles& out, const IgnoreFile* only) : out_(out), only_(only) {}
  /// `is_inside`: the folder is ignored itself.
  void search(const OpenPath& folder, const std::string& below, bool is_inside);
  void read_tracked(const std::filesystem::path& folder);

 private:
  /// A folder on the way down.
  struct Level {
    std::size_t path_bytes = 0;
    std::vector<IgnoreFile> files;
    fs::RuleChain rules;
  };
  void enter(const OpenPath& folder, const std::string& below);
  void find_catch_all(const std::string& below, bool is_top_of_volume);
  void add_pattern(const std::string& below, const std::string& pattern, Scope scope);
  bool is_ignored(std::string_view path, bool is_folder) const;
  /// Returns nullopt if a new folder at `path` is shared.
  std::optional<Scope> scope_of_folder(std::string_view path) const;
  bool is_tracked(const std::string& whole_path) const;

  IgnoredFiles& out_;
  const IgnoreFile* const only_;
  std::vector<Level> levels_;
  std::set<std::string> tracked_;  // whole paths, each with a slash at its end
};

void IgnoredSearch::add_pattern(const std::string& below, const std::string& pattern, Scope scope) {
  auto& widest = out_.patterns[below][pattern];
  widest = std::max(widest, scope);
}

void IgnoredSearch::enter(const OpenPath& folder, const std::string& below) {
  auto& level = levels_.emplace_back(Level{below.size(), {}, levels_.empty() ? fs::RuleChain() : levels_.back().rules});
  if (only_ != nullptr && below.empty()) level.files.push_back(*only_);
  for (const auto* name : {".gitignore", ".stignore"}) {
    if (only_ != nullptr || !folder.status(name)) continue;
    auto file = read_ignore_file(folder.path_of(name));
    if (!file) out_.troubles.push_back(file.error().text);
    if (file) level.files.push_back(std::move(*file));
  }
  const auto has = [&folder](const char* name) { return folder.status(name).has_value(); };
  fs::LocalRules rules;
  for (const auto& file : level.files) {
    out_.troubles.insert(out_.troubles.end(), file.troubles.begin(), file.troubles.end());
    for (const auto& pattern : file.patterns()) {
      const bool is_own = file.is_of_syncthing || (only_ == nullptr && below.empty()) ||
                          (fs::is_catch_all(pattern) && std::ranges::none_of(fs::kCacheMarks, has));
      rules.set({.name = pattern, .is_pattern = true, .host = is_own ? kSearchingHost : fs::kAllHosts}, true, {});
      if (pattern.starts_with('!')) rules.set({.name = pattern, .is_pattern = true, .host = kSearchingHost}, true, {});
      add_pattern(below, pattern, is_own ? Scope::kThisHost : Scope::kAllHosts);
    }
    out_.files.emplace(below, file);
  }
  level.rules = level.rules.with(below, std::move(rules));
  find_catch_all(below, below.empty() && (only_ == nullptr || mount_at(folder.path())));
}

void IgnoredSearch::find_catch_all(const std::string& below, bool is_top_of_volume) {
  const auto& level = levels_.back();
  for (const auto& file : level.files) {
    if (!file.is_of_syncthing && !is_top_of_volume) continue;
    for (const auto& path : {std::string(fs::kAnyFolderName), fmt::format("{0}/{0}", fs::kAnyFolderName)}) {
      const auto lines = file.lines_against(path);
      if (lines.empty() || !scope_of_folder(below + path)) continue;
      out_.catch_all = printable(lines.front().source) +
                       " matches every name. Until all hosts are upgraded, that keeps the new folders of all hosts "
                       "local, with no copy and no history";
    }
  }
}

/// Either program may ignore it. For each, the nearest file counts.
bool IgnoredSearch::is_ignored(std::string_view path, bool is_folder) const {
  std::array<bool, 2> by_program{};
  for (const auto& level : levels_) {
    for (const auto& file : level.files) {
      auto& verdict = by_program[file.is_of_syncthing ? 1 : 0];
      verdict = file.ignores(path.substr(level.path_bytes), is_folder).value_or(verdict);
    }
  }
  return by_program[0] || by_program[1];
}

std::optional<Scope> IgnoredSearch::scope_of_folder(std::string_view path) const {
  const auto& rules = levels_.back().rules;
  if (!rules.cause_of(path, kSearchingHost)) return std::nullopt;
  return rules.cause_of(path, fs::kAllHosts) ? Scope::kAllHosts : Scope::kThisHost;
}

void IgnoredSearch::read_tracked(const std::filesystem::path& folder) {
  const auto paths = tracked_by_git(folder);
  if (!paths) return out_.troubles.push_back(paths.error().text);
  for (const auto& path : *paths) tracked_.insert((folder / path).string() + "/");
}

/// Whether git tracks the file, or one below the folder.
bool IgnoredSearch::is_tracked(const std::string& whole_path) const {
  const auto next = tracked_.lower_bound(whole_path + "/");
  return next != tracked_.end() && next->starts_with(whole_path + "/");
}

void IgnoredSearch::search(const OpenPath& folder, const std::string& below, bool is_inside) {
  const auto names = folder.names();
  if (!names) return out_.troubles.push_back(names.error().text);
  enter(folder, below);
  if (std::ranges::binary_search(*names, ".git")) read_tracked(folder.path());
  for (const auto& name : *names) {
    const auto st = folder.status(name);
    const auto path = below + name;
    const bool is_folder = st && S_ISDIR(st->st_mode);
    const auto scope = is_folder ? scope_of_folder(path) : std::nullopt;
    const bool is_local = scope.has_value();
    const bool is_named = is_inside || is_ignored(path, is_folder);
    // The repository is shared. A commit on another host would undo each change to a tracked file that is local.
    const bool must_be_shared = is_folder && is_tracked(folder.path_of(name));
    if (is_local && must_be_shared) add_pattern(below, "!" + pattern_for(name), *scope);
    if ((is_local || is_named) && !must_be_shared) {
      (is_local ? out_.folders : out_.others).push_back(path + (is_folder ? "/" : ""));
      if (scope == Scope::kThisHost) out_.own_folders.insert(path + "/");
    } else if (is_folder && name != ".git") {
      const auto inner = folder.open_folder(name);
      inner ? search(*inner, path + "/", is_named) : out_.troubles.push_back(inner.error().text);
    }
  }
  levels_.pop_back();
}

}  // namespace

IgnoredFiles find_ignored(const OpenPath& top, const IgnoreFile* only) {
  IgnoredFiles out;
  IgnoredSearch search(out, only);
  for (std::filesystem::path above = top.path(); only != nullptr && above.has_relative_path();)
    search.read_tracked(above = above.parent_path());
  search.search(top, "", /*is_inside=*/false);
  const auto prefix = top.path_of("");
  for (auto& [below, file] : out.files) {
    for (auto& line : file.lines) {
      if (line.source.starts_with(prefix)) line.source.erase(0, prefix.size());
    }
  }
  std::ranges::sort(out.folders);
  std::ranges::sort(out.others);
  return out;
}

void IgnoredFiles::adapt_to(const settle::Folder& mount) {
  if (mount.own_host() != 0) return catch_all.clear();
  own_folders.clear();
  for (auto& [below, of_folder] : patterns) {
    for (auto& [pattern, scope] : of_folder) scope = Scope::kAllHosts;
  }
}

void IgnoredFiles::print_patterns() const {
  std::map<Scope, std::map<std::string, std::string>> lines;
  for (const auto& [below, of_folder] : patterns) {
    for (const auto& [pattern, scope] : of_folder) lines[scope][below] += " " + pasteable(pattern);
  }
  for (const auto& [scope, by_folder] : lines) {
    fmt::print("New folders are local if {} makes them, and they match these patterns:\n",
               scope == Scope::kThisHost ? "this host" : "any host");
    for (const auto& [below, words] : by_folder) fmt::print("  in ./{}:{}\n", printable(below), words);
  }
}

std::string pattern_for(const std::string& name) {
  std::string out = "/";
  for (const char c : name) out.append(std::string_view("*?[\\").find(c) != std::string::npos ? 1 : 0, '\\') += c;
  return out + "/";
}

void print_paths(const std::string& heading, const std::vector<std::string>& paths, std::size_t most) {
  if (paths.empty()) return;
  fmt::print("{} ({}):\n", heading, paths.size());
  for (std::size_t i = 0; i < std::min(most, paths.size()); ++i) fmt::print("  {}\n", printable(paths[i]));
  if (paths.size() > most) fmt::print("  and {} more\n", paths.size() - most);
}

}  // namespace kinfs::daemon
