#include "daemon/host/tree/pattern_audit.h"

#include <algorithm>
#include <climits>

#include "daemon/base/status.h"
#include "daemon/host/tree/folder_trail.h"
#include "fs/format/audience.h"
#include "fs/format/cache_marks.h"
#include "fs/format/path_pattern.h"
#include "fs/rows/folder_way.h"
#include "fs/settle/finder.h"

namespace kinfs::daemon {
namespace {

constexpr std::int64_t kAuditInTickMs = 5;
constexpr std::size_t kMostPatternsNamed = 10, kMostKeptFoldersNamed = 10;
constexpr const char* kIgnoreFileOfDevice = ".stignore";
constexpr const char* kIgnoreFileOfGit = ".gitignore";

bool is_top_path(const std::string& folder) { return fs::split_volume(folder).below == "/"; }
std::string plain_folder_path(const std::string& folder) {
  return is_top_path(folder) ? folder : folder.substr(0, folder.size() - 1);
}

std::optional<fs::DirectoryId> folder_at_path(const Reader& store, const std::string& folder) {
  if (is_top_path(folder)) return fs::top_of(fs::split_volume(folder).volume);
  return follow_folders(store, {folder}).value_or(FolderTrail()).last();
}

bool is_cache_at(const Reader& store, const std::string& folder) {
  const auto id = folder_at_path(store, folder);
  if (!id) return false;
  const auto partition = fs::partition_key(*id);
  const auto shown = [&](const char* name) {
    return fs::view_of(store.get({kVolumeHome, partition, fs::sort_key(name)}).value_or(Row{}), name).names;
  };
  const auto names = [&] {
    std::vector<std::string> out;
    for (const auto& [key, row] : store.scan(kVolumeHome, partition, "", {}).value_or(RowPage()).rows) {
      const std::string name(key.empty() ? "" : fs::name_of(key));
      if (!name.empty() && !fs::view_of(row, name).names.empty()) out.push_back(name);
    }
    return out;
  };
  const auto tags = shown(fs::kCacheTagName);
  const bool has_tag = !tags.empty() && tags.front().entry.type == fs::FileType::kRegular;
  return fs::is_marked_cache(!shown(fs::kVenvMarkName).empty(), names, has_tag ? tags.front().entry.content : "");
}

}  // namespace

/// Other parts of the status tell of a row that cannot be read, and its repair is a change.
Row PatternAudit::row(const fs::DirectoryId& folder, std::string_view name) const {
  return store_.get({kVolumeHome, fs::partition_key(folder), fs::sort_key(name)}).value_or(Row{});
}

bool PatternAudit::has_name(const std::string& folder, const char* name) const {
  const auto id = folder_at_path(store_, folder);
  return id && !fs::view_of(row(*id, name), name).names.empty();
}

fs::RuleChain PatternAudit::rules_in(const Folder& folder) const {
  return folder.above.with(folder.path, fs::merge_attributes(row(folder.id, "")).local_rules);
}

std::vector<PatternAudit::Folder> PatternAudit::folders_at(const Folder& parent, const fs::RuleChain& rules,
                                                           const std::string& name) const {
  std::vector<Folder> out;
  for (const auto& shown : fs::view_of(row(parent.id, name), name).names) {
    if (shown.entry.type == fs::FileType::kDirectory)
      out.push_back({shown.entry.directory_id, parent.path + shown.name + "/", rules});
  }
  return out;
}

std::optional<PatternAudit::Folder> PatternAudit::locate_top(const fs::DirectoryId& id) const {
  if (id == fs::root_directory()) return Folder{id, "/"};
  const auto page = store_.scan(kVolumeHome, fs::kTopsPartition, "", {});
  if (!page) return std::nullopt;
  const auto is_in_use = [](const Version& version) { return version.value != fs::kRemovedVolume; };
  for (const auto& [volume, record] : page->rows) {
    if (fs::top_of(volume) == id && std::ranges::any_of(record.versions, is_in_use))
      return Folder{id, fs::path_prefix_of(volume) + "/"};
  }
  return std::nullopt;
}

std::optional<PatternAudit::Folder> PatternAudit::locate(const fs::DirectoryId& id) const {
  const auto way = fs::walk_up(id, [this](const fs::DirectoryId& one) { return fs::last_of(index_.names_of(one)); });
  auto out = locate_top(way.top);
  if (!out) return out;
  for (const auto& [inner, name] : way.folders) {
    const auto below = folders_at(*out, rules_in(*out), name);
    const auto next = std::ranges::find(below, inner, &Folder::id);
    if (next == below.end()) return std::nullopt;
    out = *next;
  }
  return out;
}

std::set<PatternAudit::Finding> PatternAudit::judge(const Folder& folder) const {
  std::set<Finding> out;
  const auto path = plain_folder_path(folder.path);
  const auto cause = folder.above.cause_of(path, fs::kAllHosts);
  if (fs::is_local(folder.id)) {
    const auto is_own = [this](const Version& version) { return fs::holder_in(version) == self_; };
    if (std::ranges::none_of(row(folder.id, fs::kHoldersName).versions, is_own)) return out;
    if (cause) out.emplace(Effect::kKeeps, *cause);
    return out;
  }
  const auto add = [&](const fs::RuleChain::Cause& by, bool is_sweeping) {
    if (is_cache_at(store_, by.folder)) return;
    const bool is_mistake = !by.rule.is_deliberate && (has_name(by.folder, kIgnoreFileOfDevice) ||
                                                       (is_sweeping && has_name(by.folder, kIgnoreFileOfGit)));
    out.emplace(is_mistake ? Effect::kCoversByMistake : Effect::kCovers, by);
  };
  if (cause && cause->rule.is_pattern) add(*cause, fs::is_catch_all(cause->rule.name));
  if (const auto inner = rules_in(folder).cause_of(folder.path + fs::kAnyFolderName, fs::kAllHosts))
    add(*inner, is_top_path(inner->folder));
  return out;
}

void PatternAudit::changing(const RowKey& key, const Row& before, const Row& after) {
  const auto folder = fs::directory_of(key.partition_key);
  if (folder && key.sort_key.empty()) {
    const auto rules = fs::merge_attributes(after).local_rules;
    has_patterns_ |= std::ranges::any_of(rules.all(), &fs::LocalRule::is_pattern);
    if (has_patterns_ && rules != fs::merge_attributes(before).local_rules) due_.insert(*folder);
  }
  if (!has_patterns_ || key.sort_key.empty()) return;
  if (key.partition_key == fs::kTopsPartition) due_.insert(fs::top_of(key.sort_key));
  if (!folder) return;
  const auto name = fs::name_of(key.sort_key);
  const auto is_absent = [name](const Row& state) { return fs::view_of(state, name).names.empty(); };
  const bool is_ignore_file = name == kIgnoreFileOfDevice || name == kIgnoreFileOfGit;
  if (name == fs::kHoldersName || (is_ignore_file && is_absent(before) != is_absent(after))) due_.insert(*folder);
  if (name.empty() || fs::subdirectories_in(before) == fs::subdirectories_in(after)) return;
  for (const auto* state : {&before, &after}) {
    for (const auto& id : fs::subdirectories_in(*state)) due_.insert(id);
  }
}

void PatternAudit::read_lists() {
  const auto is_for_all = [](const fs::LocalRule& rule) { return rule.is_pattern && rule.host == fs::kAllHosts; };
  for (const auto& key : index_.next(ruled_).value_or(std::vector<RowKey>())) {
    has_patterns_ = true;
    const auto id = fs::directory_of(key.partition_key);
    if (!id) continue;
    if (std::ranges::any_of(fs::merge_attributes(row(*id, "")).local_rules.all(), is_for_all)) due_.insert(*id);
  }
}

void PatternAudit::visit_next() {
  if (walk_.empty()) {
    const auto id = due_.extract(due_.begin()).value();
    if (auto top = locate(id)) return walk_.push_back(std::move(*top));
    for (auto& [finding, folders] : found_) folders.erase(id);
    return;
  }
  const auto folder = std::move(walk_.back());
  walk_.pop_back();
  for (const auto& finding : judge(folder)) found_[finding].insert(folder.id);
  if (seen_.insert(folder.id).second && folder.path.size() < PATH_MAX) {
    const auto rules = rules_in(folder);
    for (const auto& name : index_.folders_in(folder.id)) {
      for (auto& below : folders_at(folder, rules, name)) {
        due_.erase(below.id);
        walk_.push_back(std::move(below));
      }
    }
  }
  if (walk_.empty()) seen_.clear();
}

bool PatternAudit::idle() const { return !index_.is_built() || (ruled_.is_done && due_.empty() && walk_.empty()); }

void PatternAudit::tick() {
  for (const auto end_ms = env_.mono_ms() + kAuditInTickMs; !idle() && env_.mono_ms() < end_ms;)
    ruled_.is_done ? visit_next() : read_lists();
}

std::vector<std::string> PatternAudit::confirm(const Finding& finding, std::size_t most) const {
  std::vector<std::string> out;
  const auto known = found_.find(finding);
  if (known == found_.end()) return out;
  auto& folders = known->second;
  // A pattern that was withdrawn may have covered all folders there are.
  const auto ruled = folder_at_path(store_, finding.second.folder);
  if (!ruled || !fs::merge_attributes(row(*ruled, "")).local_rules.has(finding.second.rule)) folders.clear();
  for (auto at = folders.begin(); at != folders.end() && out.size() < most;) {
    const auto folder = locate(*at);
    const bool holds = folder && judge(*folder).contains(finding);
    if (holds) out.push_back(plain_folder_path(folder->path));
    at = holds ? std::next(at) : folders.erase(at);
  }
  std::ranges::sort(out);
  return out;
}

void PatternAudit::report(Status& status) const {
  auto& patterns = status.patterns.emplace();
  std::set<fs::RuleChain::Cause> named;
  bool has_mistake = false;
  for (const auto& [finding, folders] : found_) {
    const auto& [effect, cause] = finding;
    if (effect == Effect::kKeeps || patterns.size() == kMostPatternsNamed) break;
    const auto paths = confirm(finding, 1);
    if (paths.empty() || !named.insert(cause).second) continue;
    has_mistake |= effect == Effect::kCoversByMistake;
    patterns.push_back({plain_folder_path(cause.folder), cause.rule.name, paths.front(),
                        confirm({Effect::kKeeps, cause}, kMostKeptFoldersNamed)});
  }
  std::erase_if(found_, [](const auto& one) { return one.second.empty(); });
  if (has_mistake) {
    status.add_own(
        Problem::Kind::kLocalPattern, "has a pattern for local folders that covers shared ones",
        "`kinfs status` names the pattern for root; withdraw it with `kinfs local --undo --name PATTERN FOLDER`. "
        "If all hosts are to keep it, run that command without --undo, as the folder's owner");
  }
}

}  // namespace kinfs::daemon
