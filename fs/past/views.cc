#include "fs/past/views.h"

#include <algorithm>

#include "fs/format/keys.h"
#include "fs/format/links.h"
#include "fs/past/saves.h"
#include "fs/past/times.h"

namespace kinfs::fs {

/// Something that has had a name in one layer of a folder.
struct PastViews::Named : PastName {
  PastNode::Layer layer;
  FolderPtr folder;
};

namespace {

using PastKind = PastNode::Kind;

bool is_guarded_since(std::int64_t went_ns, std::int64_t since_ns) {
  return went_ns != kNeverNs && went_ns <= since_ns;
}

bool is_late(const PastVersion& record, const PastNode::Layer& layer) {
  return record.from_ns > layer.removed_ns && record.was_in_row();
}

/// Whether only the place of a directory tells if it has ended under this name.
bool may_live_on(const PastVersion& record) { return record.fate == Fate::kMoved || record.fate == Fate::kDiscarded; }

void show_rights(const DirectoryAttributes& attributes, Entry* entry) {
  entry->mode = attributes.mode;
  entry->uid = attributes.uid;
  entry->gid = attributes.gid;
  entry->acl = attributes.acl;
  entry->xattrs = attributes.xattrs;
  entry->atime_ns = attributes.atime_ns;
}

PastNode file_node(std::string name, Entry entry, const PastVersion& record, const DirectoryId& directory) {
  entry.size = record.size;
  return {PastKind::kFile,       std::move(name), std::move(entry), kNeverNs, {{directory}}, record, {},
          record.version.time_ns};
}

PastNode version_node(std::string name, const LineVersion& version, const PastNode::Layer& layer) {
  auto out = file_node(std::move(name), *decode_entry(version.record.version.value), version.record, version.directory);
  out.is_guarded = is_guarded_since(version.left_ns, layer.since_ns) || is_late(version.record, layer);
  out.source = {layer.id, version.last, {version.directory, version.record.name}, version.record.version};
  return out;
}

/// Whether the version is that of `file`, or one from which it stems.
bool is_in_past_of(const Shown& file, const PastVersion& one) {
  if (one.fate == Fate::kLive)
    return one.version.event == file.version.event || std::ranges::count(file.dots, one.version.dot) != 0;
  return one.was_in_row() && file.facts.has_seen(facts_of(one.version).self);
}

/// The versions of one row, as the folder of one of its names has them.
struct NamedLine {
  const std::string& name;
  const PastNode::Layer& layer;
  const std::vector<LineVersion>& all;
  const std::map<std::string, Shown>& live;

  /// Whether it is the version of another name in a conflict, or an ancestor of that one alone.
  bool is_of_sibling(const PastVersion& one) const {
    const auto own = live.find(name);
    if (own == live.end() ? one.fate != Fate::kLive : is_in_past_of(own->second, one)) return false;
    return std::ranges::any_of(live, [&one](const auto& other) {
      return other.second.entry.type != FileType::kDirectory && is_in_past_of(other.second, one);
    });
  }
  /// Whether the version was renamed, and this line has its bytes under the new name.
  bool goes_on(const PastVersion& renamed) const {
    const auto there = std::ranges::find_if(all, [&renamed](const LineVersion& other) {
      return other.directory == renamed.from.first && other.record.name == renamed.from.second &&
             other.record.version.hlc > renamed.version.hlc;
    });
    return there != all.end() && ends_save(*there->folder, renamed);
  }
  /// Returns the last version under the temporary name that `one` had during a save; null if it had none.
  const PastVersion* temporary_end(const LineVersion& one) const {
    if (one.directory == layer.id && one.record.name == name) return nullptr;
    const auto* renamed = quick_rename(*one.folder, one.record);
    return renamed != nullptr && renamed->from.first == one.directory && goes_on(*renamed) ? renamed : nullptr;
  }
  /// Whether another version in this line is the same save.
  bool is_copy(const LineVersion& one) const {
    const auto& record = one.record;
    if (record.fate != Fate::kMoved) return is_repeated(*one.folder, record);
    // The first hard link moves a file into a body.
    return record.from.second == kBodyName ? goes_on(record) : temporary_end(one) != nullptr;
  }
  PastNode node(const std::string& label, const LineVersion& one) const {
    const auto& record = one.record;
    auto out = version_node(label, one, layer);
    out.is_unfinished = is_unfinished(*one.folder, record);
    if (out.is_unfinished) out.name += kUnfinishedEnding;
    out.is_interim = is_interim(*one.folder, record) || temporary_end(one) != nullptr;
    out.was_replaced = is_replaced_by_save(*one.folder, record);
    const auto own = live.find(name);
    if (own == live.end() || !is_in_past_of(own->second, record)) return out;
    // Hosts that have saved equal bytes share one name.
    out.is_interim |= record.fate == Fate::kLive && record.version.event != own->second.version.event;
    const auto has_it = [&record](const auto& other) { return is_in_past_of(other.second, record); };
    if (!own->second.plain && std::ranges::count_if(live, has_it) == 1) out.sibling = name;
    return out;
  }
};

/// Returns the rows that may show `name`; all, if it is empty.
std::vector<std::string> rows_for(const PastFolder& folder, const std::string& name) {
  const auto sibling = parse_sibling_name(name);
  if (!name.empty() && !sibling) return {name};
  if (sibling && !sibling->may_be_cut) return {name, sibling->plain_name};
  std::vector<std::string> out;
  for (const auto& [row, versions] : folder.rows()) {
    if (!row.empty() && !row.starts_with('/')) out.push_back(row);
  }
  return out;
}

/// One path shows the versions of a file, or those in a folder. If the row has had both, the one that the first of
/// `names` would hide gets another name: no time leads to an orphan. `earlier` has the past versions, the last first.
void add_hidden_names(const std::string& row, const std::vector<const PastVersion*>& earlier,
                      std::vector<PastName>* names) {
  const auto is_shared_folder = [](const Entry& one) {
    return one.type == FileType::kDirectory && !is_local(one.directory_id);
  };
  const Entry first = names->front().shown.entry;
  const auto add = [&](const PastVersion& record, const Entry& entry, const std::string& name) {
    names->push_back({{name, false, entry, record.version, facts_of(record.version)}, &record});
  };
  std::string folder_name, file_name;
  for (const auto* record : earlier) {
    const bool is_orphan = record->fate == Fate::kOrphaned;
    if (!is_orphan && (record->fate != Fate::kRemoved || !may_be_directory(record->version.value))) continue;
    const auto entry = decode_entry(record->version.value);
    if (!entry) continue;
    const auto host = host_label(record->version.host);
    if (is_orphan && first.type == FileType::kDirectory && file_name.empty()) {
      file_name = sibling_name(row, host, "file");
      add(*record, *entry, file_name);
    } else if (is_shared_folder(*entry) && !is_shared_folder(first)) {
      if (folder_name.empty()) folder_name = sibling_name(row, host, "folder");
      add(*record, *entry, folder_name);
    }
  }
}

/// Returns what a view has of one row, the live names first.
std::vector<PastName> names_in_view(const PastNode& view, const PastFolder& folder, const std::string& row) {
  auto out = folder.names_at(row, view.time_ns);
  if (view.kind == PastKind::kAt) return out;
  for (auto& name : folder.removed(row)) {
    if (!name.record->is_gap()) out.push_back(std::move(name));
  }
  std::vector<const PastVersion*> earlier;
  for (const auto& [event, record] : folder.versions(row)) {
    // The versions of a name include the own files of all hosts, also their present ones.
    const bool is_own_file = own_file_of(record.version).has_value();
    if (!is_own_file && (own_host_of(record.version) != kAllHosts || record.fate == Fate::kLive)) continue;
    if (record.fate != Fate::kTrace && !record.is_gap()) earlier.push_back(&record);
  }
  std::ranges::sort(earlier, std::greater(),
                    [](const PastVersion* one) { return std::pair(one->was_in_row(), one->went_ns); });
  for (const auto* record : earlier) {
    const bool lacks_name = view.kind == PastKind::kVersions && (out.empty() || out.back().shown.name != row);
    if (!(may_be_directory(record->version.value) ? record->fate == Fate::kRemoved : lacks_name)) continue;
    if (auto entry = decode_entry(record->version.value)) {
      out.push_back({{row, true, std::move(*entry), record->version, facts_of(record->version)}, record});
    }
  }
  if (view.kind == PastKind::kVersions && !out.empty()) add_hidden_names(row, earlier, &out);
  // A directory that one host has moved and another has removed may leave nothing but moves. See subfolder().
  for (const auto* record : earlier) {
    const auto& version = record->version;
    if (view.kind != PastKind::kVersions || !may_live_on(*record) || !may_be_directory(version.value)) continue;
    if (auto entry = decode_entry(version.value); entry && entry->type == FileType::kDirectory)
      out.push_back({{row, true, std::move(*entry), version, facts_of(version)}, record});
  }
  return out;
}

/// A save by a removal makes a new file without a past. The unread version beside it names the one that was read
/// (fs/files/unread_versions.h).
Facts facts_for_merge(const Shown& one, const Shown& other) {
  auto out = one.facts;
  if (!other.left || common_save(one.facts, other.facts)) return out;
  const auto read = std::ranges::find(other.facts.recent, other.branch.base, &Save::event);
  if (read != other.facts.recent.end()) out.seen.push_back(*read);
  return out;
}

}  // namespace

Task<Result<PastNodes>> PastViews::children(PastNode parent, std::string name, std::int64_t least_ns) {
  if (parent.kind == PastKind::kFile) co_return fail(Errc::kNotDirectory, parent.name + " is no directory");
  if (parent.kind == PastKind::kAt) least_ns = parent.time_ns;  // later changes make no difference
  // A program may hold the folder open. It must not see what is written after the directory got other rights.
  for (auto& layer : parent.layers) {
    if (parent.kind == PastKind::kAt || layer.until_ns != kNeverNs) continue;
    auto now = co_await reader_.part(layer.id, kOwnRow, least_ns);
    if (!now) co_return pass(std::move(now));
    if (layer.removed_ns != kNeverNs && (*now)->place().life.removed) continue;  // its later versions are guarded
    if (!(*now)->versions("").empty() && (*now)->rights_at(kNeverNs).since_ns > layer.since_ns)
      layer.until_ns = parent.found_ns;
  }
  auto listing = parent.layers.empty()             ? of_top(parent, name)
                 : parent.kind == PastKind::kLine  ? of_line(parent, name, least_ns)
                 : parent.kind == PastKind::kBases ? of_bases(parent, name, least_ns)
                                                   : of_folder(parent, name, least_ns);
  auto out = co_await listing;
  if (!out) co_return out;
  for (auto& node : *out) {
    if (!node.way) node.way = parent.way;
    if (!parent.snapshot.empty()) node.snapshot = parent.snapshot;
  }
  if (!name.empty()) std::erase_if(*out, [&](const PastNode& node) { return node.name != name; });
  co_return out;
}

Task<Result<PastNode>> PastViews::top(PastNode::Kind kind, std::string name, std::int64_t time_ns, Bytes snapshot) {
  auto reading = kind == PastKind::kAt ? reader_.folder(snapshot, top_, time_ns) : reader_.part(top_, kOwnRow, 0);
  auto folder = co_await reading;
  if (!folder) co_return pass(std::move(folder));
  auto rights = (*folder)->versions("").empty() ? PastRights{} : (*folder)->rights_at(time_ns);
  if (rights.attributes.owner_set == Hlc{}) rights.attributes.uid = uid_, rights.attributes.gid = gid_;
  PastNode out{.kind = kind, .name = std::move(name), .time_ns = time_ns, .snapshot = std::move(snapshot)};
  out.layers.push_back({top_, rights.since_ns});
  show_rights(rights.attributes, &out.entry);
  out.entry.mtime_ns = (*folder)->mtime_at(time_ns, rights.attributes);
  co_return out;
}

/// "1 hour ago" stays one time while a program keeps using the name.
std::optional<std::int64_t> PastViews::time_of(const std::string& name) {
  constexpr std::int64_t kSameTimeMs = 1000;
  const auto now_ms = env_.mono_ms();
  std::erase_if(times_, [&](const auto& entry) { return now_ms - entry.second.second > kSameTimeMs; });
  const auto time_ns = times_.contains(name) ? times_[name].first : parse_time(name, env_.wall_ns());
  if (!time_ns || *time_ns > env_.wall_ns()) return std::nullopt;
  times_[name] = {*time_ns, now_ms};
  return time_ns;
}

Task<Result<PastNodes>> PastViews::of_top(const PastNode& parent, const std::string& name) {
  PastNodes out;
  std::vector<Task<Result<PastNode>>> tops;
  if (parent.kind == PastKind::kTop) {
    out.push_back({PastKind::kTimes, "at"});
    tops.push_back(top(PastKind::kRemoved, "removed", kNeverNs, {}));
    tops.push_back(top(PastKind::kVersions, "versions", kNeverNs, {}));
  } else if (const auto time_ns = time_of(name)) {
    tops.push_back(top(PastKind::kAt, name, *time_ns, {}));
  } else {
    auto all = co_await reader_.snapshots().list(top_);
    if (!all) co_return pass(std::move(all));
    for (const auto& one : *all) {
      if (one.is_whole && (name.empty() || name == one.name))
        tops.push_back(top(PastKind::kAt, one.name, kNeverNs, one.key));
    }
  }
  for (auto& task : tops) {
    auto node = co_await task;
    // A snapshot that is on its way must not hide the others.
    if (!node && node.error().code == Errc::kUnavailable && parent.kind == PastKind::kTimes && name.empty()) continue;
    if (!node) co_return pass(std::move(node));
    out.push_back(std::move(*node));
  }
  co_return out;
}

Task<Result<PastNodes>> PastViews::of_folder(const PastNode& parent, const std::string& name, std::int64_t least_ns) {
  std::map<std::string, std::vector<Named>> names;
  for (const auto& layer : parent.layers) {
    const bool is_one_row = parent.snapshot.empty() && !name.empty() && !parse_sibling_name(name);
    auto reading =
        is_one_row ? reader_.part(layer.id, name, least_ns) : reader_.folder(parent.snapshot, layer.id, least_ns);
    auto folder = co_await reading;
    if (!folder) co_return pass(std::move(folder));
    for (const auto& row : rows_for(**folder, name)) {
      if (parent.kind == PastKind::kVersions && name.empty() && is_temporary_name(**folder, layer.id, row)) continue;
      for (auto& one : names_in_view(parent, **folder, row)) {
        // A program may write to a file long after its folder was removed.
        if (one.record->from_ns > layer.until_ns && one.record->was_in_row()) continue;
        auto& all = names[one.shown.name];
        all.push_back({std::move(one), layer, *folder});
      }
    }
  }
  PastNodes out;
  for (auto next = names.begin(); next != names.end();) {
    constexpr std::size_t kAtOnce = 64;
    std::vector<Task<Result<PastNodes>>> tasks;
    for (; next != names.end() && tasks.size() < kAtOnce; ++next)
      tasks.push_back(of_name(parent, next->second, least_ns));
    auto results = co_await when_all(std::move(tasks));
    for (auto& nodes : results) {
      if (!nodes) co_return pass(std::move(nodes));
      std::ranges::move(*nodes, std::back_inserter(out));
    }
  }
  co_return out;
}

/// Returns the versions of a linked file, named as they are beside the pointer. `body` keeps their records.
Task<Result<std::vector<PastName>>> PastViews::linked(const Shown& pointer, std::int64_t time_ns, std::int64_t least_ns,
                                                      const Bytes& snapshot, FolderPtr* body) {
  auto folder = co_await reader_.folder(snapshot, *pointer.entry.body, least_ns);
  if (!folder) co_return pass(std::move(folder));
  *body = *folder;
  auto out = (*body)->names_at(kBodyName, time_ns);
  for (auto& one : out) one.shown.name = linked_name(one.shown, pointer.name);
  co_return out;
}

Task<Result<PastNodes>> PastViews::of_name(const PastNode& parent, const std::vector<Named>& all,
                                           std::int64_t least_ns) {
  const auto& first = all.front();
  const auto& entry = first.shown.entry;
  if (entry.type == FileType::kDirectory) co_return co_await subfolder(parent, all, least_ns);
  PastNodes out;
  const auto went_ns = first.record->went_ns;
  if (parent.kind == PastKind::kRemoved && went_ns == kNeverNs) co_return out;
  FolderPtr body;
  Result<std::vector<PastName>> files = std::vector<PastName>(1, first);
  const auto time_ns = std::min({parent.time_ns, went_ns - 1, first.layer.until_ns});
  if (entry.body) files = co_await linked(first.shown, time_ns, least_ns, parent.snapshot, &body);
  if (!files) co_return pass(std::move(files));
  // By the clocks of its writers, a linked file may have had no version when it lost the name.
  const bool is_untimely = files->empty() && parent.kind == PastKind::kVersions;
  if (is_untimely) files = body->names_at(kBodyName, kNeverNs);
  if (is_untimely && files->empty()) files = body->removed(kBodyName);
  for (auto& file : *files) {
    if (file.record->is_gap() && parent.kind != PastKind::kVersions) continue;
    if (is_untimely) file.shown.name = linked_name(file.shown, first.shown.name);
    auto node = file_node(file.shown.name, file.shown.entry, *file.record, entry.body.value_or(first.layer.id));
    node.is_unfinished = file.shown.facts.writer && is_unfinished(body ? *body : *first.folder, *file.record);
    if (parent.kind == PastKind::kVersions) {
      node = {
          .kind = PastKind::kLine, .name = file.shown.name, .layers = parent.layers, .record = {first.record->name}};
      node.entry.uid = file.shown.entry.uid;
      node.entry.gid = file.shown.entry.gid;
    }
    if (parent.kind == PastKind::kRemoved) node.ctime_ns = went_ns;
    node.time_ns = parent.time_ns;
    node.is_body_live = body && !body->names_at(kBodyName, kNeverNs).empty();
    const auto since_ns = std::max(first.layer.since_ns, entry.body ? first.record->from_ns : 0);
    node.is_guarded = is_guarded_since(std::min(went_ns, file.record->went_ns), std::min(since_ns, parent.time_ns));
    node.is_guarded |= is_untimely || is_late(*first.record, first.layer) || is_late(*file.record, first.layer);
    node.is_guarded |=
        body && file.record->fate != Fate::kLive && file.record->version.hlc < body->linked_at(first.record->version);
    const NamePlace row{entry.body.value_or(first.layer.id), file.record->name};
    node.source = {first.layer.id, last_moment(*first.record, *file.record), row, file.record->version};
    out.push_back(std::move(node));
  }
  co_return out;
}

/// A folder that was removed and made again may be another directory. It shows what was removed from both.
Task<Result<PastNodes>> PastViews::subfolder(const PastNode& parent, const std::vector<Named>& all,
                                             std::int64_t least_ns) {
  const auto& first = all.front();
  if (is_local(first.shown.entry.directory_id)) co_return PastNodes();
  PastNode out{.kind = parent.kind, .name = first.shown.name, .time_ns = parent.time_ns};
  out.is_guarded = is_guarded_since(first.record->went_ns, std::min(first.layer.since_ns, parent.time_ns));
  out.is_guarded |= is_late(*first.record, first.layer);
  out.source = {first.layer.id, last_moment(*first.record, *first.record)};
  out.way = parent.way;
  DirectoryAttributes shown;
  for (const auto& one : all) {
    const auto id = one.shown.entry.directory_id;
    if (one.shown.entry.type != FileType::kDirectory || is_local(id)) continue;
    if (std::ranges::count(out.layers, id, &PastNode::Layer::id) != 0) continue;
    const bool is_of_now = parent.kind != PastKind::kAt && one.record->fate == Fate::kLive;
    auto reading = is_of_now ? reader_.part(id, kOwnRow, least_ns) : reader_.folder(parent.snapshot, id, least_ns);
    auto folder = co_await reading;
    if (!folder) co_return pass(std::move(folder));
    const auto& place = (*folder)->place();
    const bool has_moved_on = place.now() != nullptr && !place.is_at(one.layer.id, one.record->name);
    if (parent.kind == PastKind::kVersions && may_live_on(*one.record) && (has_moved_on || !place.life.removed))
      continue;
    const bool is_removed = parent.kind != PastKind::kAt && one.record->fate != Fate::kLive;
    const auto rights = (*folder)->rights_at(is_removed ? one.record->went_ns - 1 : parent.time_ns);
    if (out.layers.empty()) {
      shown = rights.attributes;
      show_rights(shown, &out.entry);
      out.ctime_ns = is_removed ? one.record->went_ns : 0;
      out.entry.mtime_ns =
          (*folder)->mtime_at(is_removed ? (*folder)->removal_began(out.ctime_ns) - 1 : parent.time_ns, shown);
    }
    out.way = std::make_shared<PastWay>(PastWay{id, {one.layer.id, one.record->name}, out.way});
    const auto placed_ns = came_ns({.hlc = one.shown.facts.placed}) + kMillisecondNs;
    const auto since_ns = std::max({one.layer.since_ns, rights.since_ns, placed_ns});
    const auto removed_ns = is_removed ? one.record->went_ns : kNeverNs;
    // No other path leads to the versions of a directory that has ended here, so no clock may hide them.
    out.layers.push_back({id, has_same_rights(shown, rights.attributes) ? since_ns : kNeverNs,
                          std::min(one.layer.until_ns, has_moved_on ? removed_ns : kNeverNs),
                          std::min(one.layer.removed_ns, removed_ns)});
  }
  co_return PastNodes(out.layers.empty() ? 0 : 1, out);
}

Task<Result<PastNodes>> PastViews::of_line(const PastNode& parent, const std::string& name, std::int64_t least_ns) {
  PastNodes out;
  if (name == "base") {
    out.push_back({.kind = PastKind::kBases,
                   .name = name,
                   .layers = parent.layers,
                   .record = parent.record,
                   .sibling = parent.name});
    co_return out;
  }
  std::map<std::string, int> uses;
  for (const auto& layer : parent.layers) {
    const NamePlace place{layer.id, parent.record.name};
    auto all = co_await reader_.line(place, layer.until_ns, least_ns);
    if (!all) co_return pass(std::move(all));
    auto live = co_await live_files(place, least_ns);
    if (!live) co_return pass(std::move(live));
    const NamedLine line{parent.name, layer, *all, *live};
    for (const auto& one : *all) {
      auto label = exact_time(one.record.from_ns) + "-" + host_label(one.record.version.host);
      if (const auto count = ++uses[label]; count > 1) label += "-" + std::to_string(count);
      const bool is_meant = name.empty() ? !line.is_copy(one) : name.starts_with(label);
      if (is_meant && !line.is_of_sibling(one.record)) out.push_back(line.node(label, one));
    }
  }
  co_return out;
}

Task<Result<std::map<std::string, Shown>>> PastViews::live_files(const NamePlace& place, std::int64_t least_ns) {
  auto folder = co_await reader_.part(place.first, place.second, least_ns);
  if (!folder) co_return pass(std::move(folder));
  std::map<std::string, Shown> out;
  const auto names = (*folder)->names_at(place.second, kNeverNs);
  const Bytes no_snapshot;
  for (const auto& one : names) {
    FolderPtr body;
    Result<std::vector<PastName>> files = std::vector<PastName>(1, one);
    if (one.shown.entry.body) files = co_await linked(one.shown, kNeverNs, least_ns, no_snapshot, &body);
    if (!files) co_return pass(std::move(files));
    for (const auto& file : *files) out[file.shown.name] = file.shown;
  }
  co_return out;
}

Task<Result<PastNodes>> PastViews::of_bases(const PastNode& parent, const std::string& name, std::int64_t least_ns) {
  const auto& layer = parent.layers.front();
  if (name.empty() || layer.until_ns != kNeverNs) co_return PastNodes();
  const NamePlace place{layer.id, parent.record.name};
  auto files = co_await live_files(place, least_ns);
  if (!files) co_return pass(std::move(files));
  auto& live = *files;
  if (name == parent.sibling || !live.contains(name) || !live.contains(parent.sibling)) co_return PastNodes();
  auto one = facts_for_merge(live[parent.sibling], live[name]);
  auto other = facts_for_merge(live[name], live[parent.sibling]);
  auto found = co_await reader_.ancestor(place, std::move(one), std::move(other));
  if (found) co_return PastNodes(1, version_node(name, *found, layer));
  if (found.error().code == Errc::kNotFound) co_return PastNodes();
  co_return pass(std::move(found));
}

}  // namespace kinfs::fs
