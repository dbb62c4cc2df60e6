#include "daemon/cli/files/ignored_files.h"

#include <fmt/format.h>

#include <algorithm>
#include <array>

#include "fs/format/local_rules.h"
#include "storage/base/printable.h"

namespace kinfs::daemon {
namespace {

class IgnoredSearch {
 public:
  IgnoredSearch(IgnoredFiles& out, const IgnoreFile* only) : out_(out), only_(only) {}
  void search(const OpenPath& folder, const std::string& below);

 private:
  /// A folder on the way down.
  struct Level {
    std::size_t path_bytes = 0;
    std::vector<IgnoreFile> files;
    fs::LocalRules rules;
  };
  void enter(const OpenPath& folder, const std::string& below);
  bool is_ignored(std::string_view path, bool is_folder) const;
  bool becomes_local(std::string_view path) const;

  IgnoredFiles& out_;
  const IgnoreFile* const only_;
  std::vector<Level> levels_;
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

void IgnoredSearch::search(const OpenPath& folder, const std::string& below) {
  const auto names = folder.names();
  if (!names) return out_.troubles.push_back(names.error().text);
  enter(folder, below);
  for (const auto& name : *names) {
    const auto st = folder.status(name);
    const auto path = below + name;
    const bool is_folder = st && S_ISDIR(st->st_mode);
    if (is_folder && becomes_local(path)) {
      out_.folders.push_back(path + "/");
    } else if (is_ignored(path, is_folder)) {
      out_.others.push_back(path + (is_folder ? "/" : ""));
    } else if (is_folder && name != ".git") {
      const auto inner = folder.open_folder(name);
      inner ? search(*inner, path + "/") : out_.troubles.push_back(inner.error().text);
    }
  }
  levels_.pop_back();
}

}  // namespace

IgnoredFiles find_ignored(const OpenPath& top, const IgnoreFile* only) {
  IgnoredFiles out;
  IgnoredSearch(out, only).search(top, "");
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
