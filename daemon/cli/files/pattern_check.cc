#include "daemon/cli/files/pattern_check.h"

#include <fmt/format.h>
#include <unistd.h>

#include <algorithm>
#include <cerrno>
#include <filesystem>
#include <set>

#include "daemon/cli/files/local_calls.h"
#include "storage/base/printable.h"

namespace kinfs::daemon {
namespace {

class PatternCheck {
 public:
  PatternCheck(std::vector<std::string>& out, const IgnoredFiles& ignored, const OpenPath& originals)
      : out_(out), ignored_(ignored), originals_(originals.path()) {}
  Result<void> check(const OpenPath& folder, const std::string& below);

 private:
  /// A folder on the way down, with its rules before and after the import.
  struct Level {
    std::string below;
    fs::LocalRules before, after;
  };
  void enter(const settle::Folder& about, const std::string& below);
  Result<void> check_name(const OpenPath& folder, const std::string& name, const std::string& below);
  /// Reports the line by which a new folder at `path` would become local, if there is one.
  void judge(const std::string& path, const std::string& words);

  std::vector<std::string>& out_;
  const IgnoredFiles& ignored_;
  const std::filesystem::path originals_;
  std::vector<Level> levels_;
  std::set<std::string> reported_;
};

void PatternCheck::enter(const settle::Folder& about, const std::string& below) {
  auto& level = levels_.emplace_back(Level{below});
  for (const auto& rule : about.rules()) level.before.set({rule.name(), rule.at_any_depth()}, true, {});
  for (const auto& one : about.patterns()) level.before.set({.name = one, .is_pattern = true}, true, {});
  level.after = level.before;
  if (!ignored_.patterns.contains(below)) return;
  for (const auto& one : ignored_.patterns.at(below)) level.after.set({.name = one, .is_pattern = true}, true, {});
}

void PatternCheck::judge(const std::string& path, const std::string& words) {
  bool was_local = false;
  const Level* cause = nullptr;
  for (const auto& level : levels_) {
    const auto rest = path.substr(level.below.size());
    was_local = level.before.verdict(rest).value_or(was_local);
    if (const auto is_local = level.after.verdict(rest)) cause = *is_local ? &level : nullptr;
  }
  if (was_local || cause == nullptr) return;
  for (auto [at, end] = ignored_.files.equal_range(cause->below); at != end; ++at) {
    if (path.ends_with(kAnyFolderName) && !at->second.is_of_syncthing) continue;
    const auto* line = at->second.line_against(path.substr(cause->below.size()));
    if (line == nullptr || !reported_.insert(line->source).second) continue;
    out_.push_back(printable(
        fmt::format("{} matches {}, which the cluster shares, and would keep such new folders local on all hosts; "
                    "remove that line, or import with --share-ignored",
                    (originals_ / line->source).string(), words)));
  }
}

Result<void> PatternCheck::check_name(const OpenPath& folder, const std::string& name, const std::string& below) {
  const auto path = below + name + "/";
  const auto next = ignored_.patterns.lower_bound(path);
  const bool leads_to_patterns = next != ignored_.patterns.end() && next->first.starts_with(path);
  if (!leads_to_patterns && std::ranges::all_of(levels_, [](const Level& one) { return one.before == one.after; }))
    return {};
  auto st = folder.status(name);
  if (!st) return pass(std::move(st));
  if (!S_ISDIR(st->st_mode)) return {};
  if (::faccessat(folder.fd(), name.c_str(), R_OK | X_OK, 0) != 0 && errno == EACCES) {
    judge(below + name, folder.path_of(name));
    return {};
  }
  return folder.open_folder(name).and_then([&](const OpenPath& inner) { return check(inner, path); });
}

Result<void> PatternCheck::check(const OpenPath& folder, const std::string& below) {
  auto about = description_of(folder);
  if (!about) return pass(std::move(about));
  if (about->is_local()) return {};
  auto names = folder.names();
  if (!names) return pass(std::move(names));
  if (!below.empty()) judge(below.substr(0, below.size() - 1), folder.path());
  enter(*about, below);
  judge(below + kAnyFolderName, "every name in " + folder.path());
  for (const auto& name : *names) {
    const auto done = check_name(folder, name, below);
    if (!done && done.error().code != Errc::kNotFound) out_.push_back(done.error().text);
  }
  levels_.pop_back();
  return {};
}

}  // namespace

std::vector<std::string> pattern_obstacles(const IgnoredFiles& ignored, const OpenPath& originals,
                                           const OpenPath& mount) {
  std::vector<std::string> out;
  if (ignored.patterns.empty()) return out;
  if (const auto done = PatternCheck(out, ignored, originals).check(mount, ""); !done) out.push_back(done.error().text);
  return out;
}

}  // namespace kinfs::daemon
