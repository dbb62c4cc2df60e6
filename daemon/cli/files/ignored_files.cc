#include "daemon/cli/files/ignored_files.h"

#include <fmt/format.h>

#include <algorithm>
#include <array>
#include <filesystem>

#include "daemon/cli/common/mounts.h"
#include "daemon/cli/files/git_index.h"
#include "fs/format/local_rules.h"
#include "storage/base/printable.h"

namespace kinfs::daemon {
namespace {

/// Returns the pattern that keeps the folder `name`, directly in the pattern's folder, shared.
std::string exception_for(const std::string& name) {
  std::string out = "!/";
  for (const char c : name) out.append(std::string_view("*?[\\").find(c) != std::string::npos ? 1 : 0, '\\') += c;
  return out + "/";
}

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
    fs::LocalRules rules;
  };
  void enter(const OpenPath& folder, const std::string& below);
  void find_catch_all(bool is_top_of_volume);
  bool is_ignored(std::string_view path, bool is_folder) const;
  bool becomes_local(std::string_view path) const;
  bool is_tracked(const std::string& whole_path) const;

  IgnoredFiles& out_;
  const IgnoreFile* const only_;
  std::vector<Level> levels_;
  std::set<std::string> tracked_;  // whole paths, each with a slash at its end
};

void IgnoredSearch::enter(const OpenPath& folder, const std::string& below) {
  auto& level = levels_.emplace_back(Level{below.size()});
  if (only_ != nullptr && below.empty()) level.files.push_back(*only_);
  for (const auto* name : {".gitignore", ".stignore"}) {
    if (only_ != nullptr || !folder.status(name)) continue;
    auto file = read_ignore_file(folder.path_of(name));
    if (!file) out_.troubles.push_back(file.error().text);
    if (file) level.files.push_back(std::move(*file));
  }
  for (const auto& file : level.files) {
    out_.troubles.insert(out_.troubles.end(), file.troubles.begin(), file.troubles.end());
    for (auto& pattern : file.patterns()) {
      level.rules.set({.name = pattern, .is_pattern = true}, true, {});
      out_.patterns[below].push_back(std::move(pattern));
    }
    out_.files.emplace(below, file);
  }
  find_catch_all(below.empty() && (only_ == nullptr || mount_at(folder.path())));
}

void IgnoredSearch::find_catch_all(bool is_top_of_volume) {
  const auto& level = levels_.back();
  for (const auto& file : level.files) {
    if (!file.is_of_syncthing && !is_top_of_volume) continue;
    for (const auto& path : {std::string(kAnyFolderName), fmt::format("{0}/{0}", kAnyFolderName)}) {
      const auto* line = file.line_against(path);
      if (line == nullptr || !level.rules.verdict(path).value_or(false)) continue;
      out_.catch_all =
          printable(line->source) +
          " matches every name, which keeps the new folders of all hosts local, with no copy and no history";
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

bool IgnoredSearch::becomes_local(std::string_view path) const {
  bool out = false;
  for (const auto& level : levels_) out = level.rules.verdict(path.substr(level.path_bytes)).value_or(out);
  return out;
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
    const bool is_folder = st && S_ISDIR(st->st_mode), is_local = is_folder && becomes_local(path);
    const bool is_named = is_inside || is_ignored(path, is_folder);
    // The repository is shared. A commit on another host would undo each change to a tracked file that is local.
    const bool must_be_shared = is_folder && is_tracked(folder.path_of(name));
    if (is_local && must_be_shared) out_.patterns[below].push_back(exception_for(name));
    if ((is_local || is_named) && !must_be_shared) {
      (is_local ? out_.folders : out_.others).push_back(path + (is_folder ? "/" : ""));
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

void print_paths(const std::string& heading, const std::vector<std::string>& paths, std::size_t most) {
  if (paths.empty()) return;
  fmt::print("{} ({}):\n", heading, paths.size());
  for (std::size_t i = 0; i < std::min(most, paths.size()); ++i) fmt::print("  {}\n", printable(paths[i]));
  if (paths.size() > most) fmt::print("  and {} more\n", paths.size() - most);
}

}  // namespace kinfs::daemon
