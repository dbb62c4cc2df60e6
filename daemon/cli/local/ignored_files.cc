#include "daemon/cli/local/ignored_files.h"

#include <fcntl.h>
#include <fmt/format.h>
#include <fnmatch.h>
#include <unistd.h>

#include <algorithm>
#include <array>
#include <filesystem>

#include "daemon/cli/common/conflict_search.h"
#include "daemon/cli/common/mounts.h"
#include "daemon/cli/ignore/git_index.h"
#include "daemon/cli/local/local.h"
#include "fs/format/cache_marks.h"
#include "fs/format/path_pattern.h"
#include "fs/format/program_files.h"
#include "fs/format/rule_chain.h"
#include "fs/merge/siblings.h"
#include "storage/base/printable.h"
#include "storage/base/whole_file.h"

namespace kinfs::daemon {
namespace {

constexpr NodeId kSearchingHost{1};  // a host that is about to join has no id yet

std::string start_of_cache_tag(const OpenPath& folder) {
  if (const auto st = folder.status(fs::kCacheTagName); !st || !S_ISREG(st->st_mode)) return {};
  const auto tag = folder.open(fs::kCacheTagName, O_RDONLY);
  std::string out(fs::kCacheTagSignature.size(), '\0');
  return tag && ::pread(tag->fd(), out.data(), out.size(), 0) > 0 ? out : "";
}

bool has_cache_mark(const OpenPath& folder) {
  const auto names = [&folder] { return folder.names().value_or(std::vector<std::string>{"unknown"}); };
  return fs::is_marked_cache(folder.status(fs::kVenvMarkName).has_value(), names, start_of_cache_tag(folder));
}

/// A virtual environment ignores all of its folder, which may be a project, or become one. So its `*` stands only for
/// the folders that it has now, and for none in a project.
void narrow_to_venv(const OpenPath& folder, bool is_cache, std::vector<std::string>& patterns) {
  if (std::erase_if(patterns, fs::is_catch_all) == 0 || !is_cache) return;
  for (const auto& name : folder.names().value_or(std::vector<std::string>())) {
    if (const auto st = folder.status(name); st && S_ISDIR(st->st_mode)) patterns.push_back(pattern_for(name));
  }
}

/// Whether a pattern matches only paths through a cache's name; or an exception, some of them.
bool speaks_of_caches(const std::string& pattern) {
  const bool is_exception = pattern.starts_with('!');
  const std::filesystem::path parts(pattern.substr(is_exception ? 1 : 0));
  return std::any_of(parts.begin(), parts.end(), [&](const std::filesystem::path& part) {
    return std::ranges::any_of(fs::kCacheNames, [&](const char* name) {
      return is_exception ? ::fnmatch(part.c_str(), name, 0) == 0 : part.native() == name;
    });
  });
}

bool is_in_trash(const std::filesystem::path& path) {
  return std::any_of(path.begin(), path.end(), [](const auto& name) { return fs::is_trash_name(name.native()); });
}

void add_to_rules(fs::LocalRules& rules, const std::string& pattern, Scope scope) {
  rules.set({.name = pattern, .is_pattern = true, .host = scope == Scope::kThisHost ? kSearchingHost : fs::kAllHosts},
            true, {});
  if (pattern.starts_with('!')) rules.set({.name = pattern, .is_pattern = true, .host = kSearchingHost}, true, {});
}

/// Returns nullopt if a new folder at `path` is shared.
std::optional<Scope> scope_by(const fs::RuleChain& rules, std::string_view path) {
  if (!rules.cause_of(path, kSearchingHost)) return std::nullopt;
  return rules.cause_of(path, fs::kAllHosts) ? Scope::kAllHosts : Scope::kThisHost;
}

class IgnoredSearch {
 public:
  IgnoredSearch(const OpenPath& top, const LocalChoice& choice, const IgnoreFile* only);
  IgnoredFiles run() &&;

 private:
  /// A folder on the way down. Those above the top are levels too.
  struct Level {
    std::size_t path_bytes = 0;  // of its whole path, with the last slash
    std::vector<IgnoreFile> files;
    std::vector<const IgnoreFile*> excludes;       // count only in their own repository, and give no patterns
    std::optional<std::set<std::string>> tracked;  // if it is the top of a working tree
    bool folds_case = false;                       // in that working tree
    fs::LocalRules own;                            // the chosen lines of `files`
    fs::RuleChain chosen, all;                     // the lines up to here
    bool has_cache_lines = false;                  // up to here
  };
  struct Ignored {
    bool by_git = false, by_syncthing = false;
    bool is_listed = false;  // with a folder above it
  };
  void enter_folders_above();
  void read_repository(const std::string& folder);
  void read_exclude(const std::string& path);
  void enter(const OpenPath& folder, const std::string& below);
  void take_lines(const OpenPath& folder, const std::string& below);
  void add_pattern(const std::string& below, const std::string& pattern, Scope scope);
  Ignored judge(std::string_view whole_path, bool is_folder, Ignored above) const;
  /// Whether git tracks the file, or one below the folder, in a repository whose path has at least `least_bytes`.
  bool is_tracked(const std::string& whole_path, std::size_t least_bytes) const;
  /// Gives an ignored folder a pattern for just its path, if it is chosen and can have one. Else returns nullopt.
  std::optional<Scope> keep_single(const OpenPath& folder, const std::string& below, const std::string& name,
                                   bool is_listed);
  /// Notes which file rules match an ignored name.
  void meet_file_rules(const std::string& path, bool is_folder);
  /// Whether the trash is ignored, or one of the folders that it needs.
  bool names_trash(const std::string& whole_path, Ignored own) const;
  void meet_trash(const std::string& below, const std::string& name);
  void visit(const OpenPath& folder, const std::string& below, const std::string& name, Ignored above);
  void search(const OpenPath& folder, const std::string& below, Ignored above);

  const OpenPath& top_;
  const LocalChoice& choice_;
  const IgnoreFile* const only_;
  std::string top_path_;  // with a slash, and as it was before an import has renamed it
  IgnoredFiles out_;
  std::vector<Level> levels_;
  std::map<std::string, IgnoreFile> excludes_;  // by their paths; many repositories read the same one
  std::map<std::pair<std::string, std::string>, bool> has_met_file_;  // by the folder and pattern of a file rule
};

IgnoredSearch::IgnoredSearch(const OpenPath& top, const LocalChoice& choice, const IgnoreFile* only)
    : top_(top), choice_(choice), only_(only), top_path_(top.path_of("")) {
  if (only == nullptr && top.path().ends_with(kImportSuffix))
    top_path_ = top.path().substr(0, top.path().rfind(kImportSuffix)) + "/";
}

void IgnoredSearch::add_pattern(const std::string& below, const std::string& pattern, Scope scope) {
  auto& widest = out_.patterns[below][pattern];
  widest = std::max(widest, scope);
}

void IgnoredSearch::read_exclude(const std::string& path) {
  const auto [known, is_new] = excludes_.try_emplace(path);
  levels_.back().excludes.push_back(&known->second);
  if (!is_new) return;
  auto file = read_exclude_file(path);
  if (!file) return out_.troubles.push_back(file.error().text);
  out_.troubles.insert(out_.troubles.end(), file->troubles.begin(), file->troubles.end());
  known->second = std::move(*file);
}

void IgnoredSearch::read_repository(const std::string& folder) {
  auto tracked = tracked_by_git(folder);
  if (!tracked) out_.troubles.push_back(tracked.error().text);
  levels_.back().tracked = std::move(tracked).value_or(std::set<std::string>());
  if (only_ != nullptr) return;
  const auto excludes = excludes_of_git(folder);
  out_.troubles.insert(out_.troubles.end(), excludes.troubles.begin(), excludes.troubles.end());
  levels_.back().folds_case = excludes.folds_case;
  for (const auto& path : excludes.files) read_exclude(path);
}

void IgnoredSearch::enter_folders_above() {
  if (only_ == nullptr && top_.status(".git")) return;
  std::vector<std::string> above;
  for (auto end = top_path_.find('/'); end + 1 < top_path_.size(); end = top_path_.find('/', end + 1)) {
    const auto folder = top_path_.substr(0, end + 1);
    const bool is_repository = path_exists(folder + ".git");
    if (is_repository && only_ == nullptr) above.clear();
    if (is_repository || !above.empty()) above.push_back(folder);
  }
  for (const auto& folder : above) {
    levels_.push_back({.path_bytes = folder.size()});
    if (path_exists(folder + ".git")) read_repository(folder);
    if (only_ != nullptr) continue;
    if (path_exists(folder + ".gitignore")) read_exclude(folder + ".gitignore");
    // A repository that ignores all of the tree, as that of a home directory may, says nothing about its files.
    if (!judge(top_path_.substr(0, top_path_.find('/', folder.size())), /*is_folder=*/true, {}).by_git) continue;
    levels_.clear();
    return out_.troubles.clear();
  }
}

void IgnoredSearch::enter(const OpenPath& folder, const std::string& below) {
  auto& level = levels_.emplace_back(Level{.path_bytes = top_path_.size() + below.size()});
  if (only_ != nullptr && below.empty()) level.files.push_back(*only_);
  for (const auto* name : {".gitignore", ".stignore"}) {
    if (only_ != nullptr || !folder.status(name)) continue;
    auto file = read_ignore_file(folder.path_of(name));
    if (!file) out_.troubles.push_back(file.error().text);
    if (!file && file.error().code == Errc::kTooLarge) out_.oversized = file.error().text;
    if (file) level.files.push_back(std::move(*file));
  }
  if (!below.empty()) {
    const auto& above = levels_[levels_.size() - 2];
    std::tie(level.chosen, level.all, level.has_cache_lines) = std::tie(above.chosen, above.all, above.has_cache_lines);
  }
  if (!level.files.empty()) take_lines(folder, below);
}

void IgnoredSearch::take_lines(const OpenPath& folder, const std::string& below) {
  auto& level = levels_.back();
  const bool is_marked = has_cache_mark(folder);
  const auto is_for_caches = [](const IgnoreFile::Line& line) {
    return !line.pattern.starts_with('!') && speaks_of_caches(line.pattern);
  };
  for (const auto& file : level.files) level.has_cache_lines |= std::ranges::any_of(file.lines, is_for_caches);
  fs::LocalRules all;
  for (const auto& file : level.files) {
    out_.troubles.insert(out_.troubles.end(), file.troubles.begin(), file.troubles.end());
    // Caches such as .venv bring a file that ignores all of their contents.
    const bool is_of_cache = is_marked && !file.lines_against(fs::kAnyFolderName).empty();
    auto patterns = file.patterns();
    if (only_ == nullptr && !file.is_of_syncthing && folder.status(fs::kVenvMarkName))
      narrow_to_venv(folder, is_marked, patterns);
    for (const auto& pattern : patterns) {
      const bool is_own =
          file.is_of_syncthing || (only_ == nullptr && below.empty()) || (fs::is_catch_all(pattern) && !is_marked);
      const auto scope = is_own ? Scope::kThisHost : Scope::kAllHosts;
      add_to_rules(all, pattern, scope);
      if (choice_.all_lines ||
          (choice_.caches && (is_of_cache || (level.has_cache_lines && speaks_of_caches(pattern))))) {
        add_to_rules(level.own, pattern, scope);
        add_pattern(below, pattern, scope);
      }
    }
    out_.files.emplace(below, file);
    if (auto literal = file.literal_files(); !literal.empty() && (choice_.all_lines || choice_.caches))
      out_.file_rules[below] = std::move(literal);
  }
  level.chosen = level.chosen.with(below, level.own);
  level.all = level.all.with(below, std::move(all));
}

/// For each program, the nearest file counts. No line takes a path out of a folder that is ignored.
IgnoredSearch::Ignored IgnoredSearch::judge(std::string_view whole_path, bool is_folder, Ignored above) const {
  const auto repository =
      std::find_if(levels_.rbegin(), levels_.rend(), [](const Level& one) { return one.tracked.has_value(); });
  const bool folds_case = repository != levels_.rend() && repository->folds_case;
  Ignored out;
  for (const auto& level : levels_) {
    const auto path = whole_path.substr(level.path_bytes);
    const auto ask = [&](const IgnoreFile& file) {
      auto& verdict = file.is_of_syncthing ? out.by_syncthing : out.by_git;
      verdict = file.ignores(path, is_folder, folds_case && !file.is_of_syncthing).value_or(verdict);
    };
    for (const auto* file : level.excludes) {
      if (level.path_bytes >= repository->path_bytes) ask(*file);
    }
    std::ranges::for_each(level.files, ask);
  }
  return {above.by_git || out.by_git, above.by_syncthing || out.by_syncthing, above.is_listed};
}

bool IgnoredSearch::is_tracked(const std::string& whole_path, std::size_t least_bytes) const {
  return std::ranges::any_of(levels_, [&](const Level& level) {
    if (!level.tracked || level.path_bytes < least_bytes) return false;
    const auto path = whole_path.substr(level.path_bytes);
    const auto next = level.tracked->lower_bound(path + "/");
    return level.tracked->contains(path) || (next != level.tracked->end() && next->starts_with(path + "/"));
  });
}

std::optional<Scope> IgnoredSearch::keep_single(const OpenPath& folder, const std::string& below,
                                                const std::string& name, bool is_listed) {
  const auto& level = levels_.back();
  const auto path = below + name;
  const auto by_lines = scope_by(level.all, path);
  const auto scope = by_lines.value_or(Scope::kThisHost);
  const auto pattern = name == ".git" ? name + "/" : pattern_for(name);  // no other pattern holds for a repository
  if (pattern.size() > fs::kMaxNameBytes || (name == ".git" && !by_lines)) return std::nullopt;
  // An exception in the same folder would win over the pattern.
  if (level.own.deciding(name, scope == Scope::kThisHost ? kSearchingHost : fs::kAllHosts) != nullptr)
    return std::nullopt;
  const bool is_cache =
      std::ranges::count(fs::kCacheNames, name) != 0 || folder.open_folder(name).map(has_cache_mark).value_or(false);
  // The patterns above a trash do not reach into it.
  if ((choice_.caches && is_cache) || choice_.folders.contains(path + "/") ||
      (choice_.all_lines && is_in_trash(path))) {
    add_pattern(below, pattern, scope);
    return scope;
  }
  if (!is_listed) out_.offered.insert(path + "/");
  return std::nullopt;
}

void IgnoredSearch::meet_file_rules(const std::string& path, bool is_folder) {
  for (const auto& [below, patterns] : out_.file_rules) {
    if (!path.starts_with(below)) continue;
    for (const auto& pattern : patterns) {
      if (!fs::matches_pattern(pattern, path.substr(below.size()))) continue;
      has_met_file_[{below, pattern}] |= !is_folder;
      if (!is_folder) out_.own_files.insert(path);
    }
  }
}

bool IgnoredSearch::names_trash(const std::string& whole_path, Ignored own) const {
  for (const auto* part : {"/files", "/info"}) own = judge(whole_path + part, /*is_folder=*/true, own);
  return own.by_git || own.by_syncthing;
}

void IgnoredSearch::meet_trash(const std::string& below, const std::string& name) {
  const auto path = below + name;
  if (!choice_.all_lines && !choice_.folders.contains(path + "/")) {
    out_.offered.insert(path + "/");
    return out_.others.push_back(path + "/");
  }
  out_.trashes.insert(path + "/");
  out_.folders.push_back(path + kLocalSuffix + "/");
  add_pattern(below, pattern_for(name + kLocalSuffix), Scope::kThisHost);
}

void IgnoredSearch::visit(const OpenPath& folder, const std::string& below, const std::string& name, Ignored above) {
  const auto st = folder.status(name);
  const auto path = below + name, whole_path = top_path_ + path;
  const bool is_folder = st && S_ISDIR(st->st_mode);
  auto ignored = judge(whole_path, is_folder, above);
  auto scope = is_folder ? scope_by(levels_.back().chosen, path) : std::nullopt;
  const bool is_named_by_git = ignored.by_git && name != ".git" && !is_tracked(whole_path, 0);
  const bool is_named = ignored.by_syncthing || is_named_by_git || (is_folder && scope_by(levels_.back().all, path));
  if (ignored.by_syncthing) meet_file_rules(path, is_folder);
  // The repository is shared. A commit on another host would undo each change to a tracked file that is local.
  if (is_folder && is_tracked(whole_path, only_ != nullptr ? 0 : top_path_.size())) {
    if (scope) add_pattern(below, "!" + pattern_for(name), *scope);
  } else if (is_folder && !scope && fs::is_trash_name(name) && (only_ != nullptr || names_trash(whole_path, ignored))) {
    if (only_ == nullptr && (choice_.all_lines || !above.is_listed)) meet_trash(below, name);
    return;
  } else if (is_named) {
    if (is_folder && !scope) scope = keep_single(folder, below, name, above.is_listed);
    if (scope == Scope::kThisHost) out_.own_folders.insert(path + "/");
    if (scope) return out_.folders.push_back(path + "/");
    if (!above.is_listed) out_.others.push_back(path + (is_folder ? "/" : ""));
    if (only_ != nullptr) return;
    ignored.is_listed = true;  // but it may have caches and repositories
  } else if (scope) {
    // An exception that is not chosen would have kept it shared.
    add_pattern(below, "!" + pattern_for(name), *scope);
  }
  if (!is_folder || name == ".git") return;
  const auto inner = folder.open_folder(name);
  inner ? search(*inner, path + "/", ignored) : out_.troubles.push_back(inner.error().text);
}

void IgnoredSearch::search(const OpenPath& folder, const std::string& below, Ignored above) {
  const auto names = folder.names();
  if (!names) return out_.troubles.push_back(names.error().text);
  enter(folder, below);
  if (std::ranges::binary_search(*names, ".git")) read_repository(folder.path());
  for (const auto& name : *names) visit(folder, below, name, above);
  levels_.pop_back();
}

IgnoredFiles IgnoredSearch::run() && {
  enter_folders_above();
  search(top_, "", {});
  // A line that matches only folders is meant for these.
  for (const auto& [rule, has_file] : has_met_file_) {
    if (!has_file) std::erase(out_.file_rules.at(rule.first), rule.second);
  }
  const auto prefix = top_.path_of("");
  for (auto& [below, file] : out_.files) {
    for (auto& line : file.lines) {
      if (line.source.starts_with(prefix)) line.source.erase(0, prefix.size());
    }
  }
  std::ranges::sort(out_.folders);
  std::ranges::sort(out_.others);
  return std::move(out_);
}

}  // namespace

IgnoredFiles find_ignored(const OpenPath& top, const LocalChoice& choice) {
  return IgnoredSearch(top, choice, nullptr).run();
}

IgnoredFiles find_ignored(const OpenPath& top, const IgnoreFile& only) {
  return IgnoredSearch(top, {.all_lines = true}, &only).run();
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
  for (const auto& path : trashes) {
    fmt::print("The trash works only if it is shared, so the files that {0}/ has now go to the local folder {0}{1}/\n",
               printable(path.substr(0, path.size() - 1)), kLocalSuffix);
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
