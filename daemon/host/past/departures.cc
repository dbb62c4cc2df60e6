#include "daemon/host/past/departures.h"

#include <algorithm>

#include "cluster/core/upkeep/tree_shape.h"
#include "fs/format/facts.h"
#include "fs/merge/on_top.h"
#include "fs/merge/units.h"
#include "fs/past/returns.h"
#include "storage/model/record_codec.h"

namespace kinfs::daemon {
namespace {

constexpr std::int64_t kTemporaryNs = 10 * fs::kSecondNs;
constexpr std::int64_t kOneCommandNs = 20 * fs::kMillisecondNs;  // tar sets owner, mode and times within this
constexpr std::int64_t kOneSaveNs = 100 * fs::kMillisecondNs;
constexpr std::int64_t kUnputNs = 3 * fs::kSecondNs;  // a database shows no part of a shorter transaction
constexpr std::int64_t kLastedNs = 600 * fs::kSecondNs;
constexpr int kMostNodesCompared = 32;

struct Heir {
  const Version* version = nullptr;
  fs::Facts facts;
  fs::Fate fate = fs::Fate::kRemoved;
};

/// Whether `live` only lists `old` as discarded (fs/merge/choice.h). It also lists a version that was taken back, but
/// that one was made from its bytes.
bool is_chosen_over(const fs::Facts& live, const fs::Facts& old) {
  const auto is_known = [&](const fs::Save& save) { return old.has_seen(save); };
  return !live.has_seen(old.self) && std::ranges::none_of(live.content, is_known);
}

/// Returns the version of `after` that says best what has become of `old`.
Heir heir_of(const fs::Facts& old, const Row& after) {
  const auto weight = [](fs::Fate fate) { return fate == fs::Fate::kReplaced ? 2 : fate == fs::Fate::kMoved ? 1 : 0; };
  Heir out{.fate = after.is_live() ? fs::Fate::kDiscarded : fs::Fate::kRemoved};
  for (const auto& version : after.versions) {
    if (fs::only_keeps_names(version)) continue;
    Heir one{&version, fs::facts_of(version)};
    if (!one.facts.descends_from(old.self) || (!version.tombstone && is_chosen_over(one.facts, old))) continue;
    if (version.tombstone && one.facts.place) one.fate = fs::Fate::kMoved;
    if (version.tombstone ? one.facts.is_backup : one.facts.is_same_file(old)) one.fate = fs::Fate::kReplaced;
    // The marker of one removed link may have stood beside `old` for long, while other links kept the file.
    const bool is_outlived = out.fate == one.fate && out.facts.drops_link() && out.version->hlc < version.hlc;
    if (out.version == nullptr || weight(out.fate) < weight(one.fate) || is_outlived) out = std::move(one);
  }
  return out;
}

/// This host may have missed the versions between the two.
std::int64_t time_of_end(const Version& old, const Heir& heir) {
  const auto& recent = heir.facts.recent;
  const auto own = std::ranges::find(recent, old.event, &fs::Save::event);
  const auto heir_ns = fs::came_ns(*heir.version);
  if (own == recent.end() || own == recent.begin()) return heir_ns;
  return std::min(heir_ns, fs::came_ns({.hlc = std::prev(own)->hlc}));
}

/// This host may have missed the version that really ended `old`, and a mender only repeats an earlier end.
NodeId witness_of(const Version& old, const Heir& heir) {
  if (heir.version == nullptr || heir.facts.went) return {};
  const auto& recent = heir.facts.recent;
  const auto own = std::ranges::find(recent, old.event, &fs::Save::event);
  const bool is_merged = own == recent.end() && recent.size() < kMaxLineage;
  return own == recent.begin() || is_merged ? heir.version->dot.node : NodeId{};
}

bool is_step(const fs::Entry& entry, const Version& next, std::int64_t life_ns) {
  // A shell empties the file and closes it once before its command writes.
  if (entry.size == 0 && life_ns < kOneSaveNs) return true;
  if (life_ns >= kOneCommandNs || next.tombstone) return false;
  const auto then = fs::decode_entry(next.value);
  return then && fs::has_same_content(entry, *then);
}

/// Whether nobody can miss the version, which its own writer has ended after `life_ns`.
bool is_passing(const std::string& name, const Version& old, const fs::Facts& facts, const Heir& heir,
                std::int64_t life_ns) {
  const auto named_ms = old.hlc.physical_ms() - name_made_of(old).value_or(old.hlc).physical_ms();
  const auto most_ns = !name.ends_with(fs::kJournalEnding)            ? kTemporaryNs
                       : fs::may_be_log(*fs::decode_entry(old.value)) ? kUnputNs
                                                                      : 0;
  // A short life alone says nothing: people also remove by mistake what they have just made.
  // A file that was moved to a temporary name may be the only one with its blocks. So may a backup that was written to.
  if (fs::has_role(name, fs::ProgramFile::kTemporary) && life_ns + named_ms * fs::kMillisecondNs < most_ns &&
      (facts.placed == Hlc{} || (facts.is_backup && facts.placed == facts.self.hlc)))
    return true;
  // Editors write a new file and rename it at once. All that it ever held goes on under the new name.
  return heir.fate == fs::Fate::kMoved && facts.origin == fs::Facts::Origin::kNew && life_ns < kOneSaveNs;
}

/// `is_contested`: it goes together with a sibling, so the next version need not have any of its contents.
std::optional<Departure> departure_of_file(const fs::NamePlace& place, const Version& old, const Row& after,
                                           bool is_contested, std::int64_t now_ns) {
  const auto& name = place.second;
  const auto entry = fs::decode_entry(old.value);
  if (!entry || name.starts_with(".kinfs-copy.")) return std::nullopt;
  const auto facts = fs::facts_of(old);
  auto heir = heir_of(facts, after);
  // A directory that is renamed over another one continues its name, but not its files.
  if (entry->type == fs::FileType::kDirectory && heir.fate == fs::Fate::kReplaced && !heir.version->tombstone &&
      fs::decode_entry(heir.version->value).value_or(*entry).directory_id != entry->directory_id)
    heir.fate = fs::Fate::kRemoved;
  // A mender may end an rmdir(2) before its mount does. Its marker leads to the directory's last place: this one.
  if (entry->type == fs::FileType::kDirectory && heir.fate == fs::Fate::kMoved && heir.facts.place == place)
    heir.fate = fs::Fate::kRemoved;
  const auto came_ns = fs::came_ns(old);
  // An end long before the beginning tells readers that one of the two clocks was wrong.
  auto went_ns = heir.version != nullptr ? time_of_end(old, heir) : now_ns;
  if (went_ns >= came_ns - fs::kMostLagNs) went_ns = std::max(went_ns, came_ns + 1);
  const auto life_ns = std::abs(went_ns - came_ns);
  const bool is_file = entry->type != fs::FileType::kDirectory && !entry->body;
  const bool is_protected = is_contested || heir.facts.is_restored || heir.fate == fs::Fate::kDiscarded;
  const bool is_own = is_file && heir.version != nullptr && heir.version->event.client == old.event.client &&
                      !heir.facts.is_restored && !heir.facts.lists_other_clock(facts.self);
  const bool may_be_thinned = is_own && !is_contested && heir.fate == fs::Fate::kReplaced;
  if ((is_own && is_passing(name, old, facts, heir, life_ns)) ||
      (may_be_thinned && is_step(*entry, *heir.version, life_ns)))
    return std::nullopt;
  Departure out{{name, old, heir.fate, went_ns, entry->size, entry->uid}};
  out.record.witness = witness_of(old, heir);
  if (heir.fate != fs::Fate::kReplaced) note_end(after, &out.record);
  if (heir.fate != fs::Fate::kReplaced && heir.version != nullptr && !heir.facts.went)
    out.record.ended_on = heir.version->host;
  const bool has_next = heir.version != nullptr && !heir.version->tombstone;
  const auto next = has_next ? fs::decode_entry(heir.version->value).value_or(*entry) : *entry;
  out.may_be_thinned = may_be_thinned && next.mtime_ns >= entry->mtime_ns;  // the copy of an old file is no edit
  out.is_last_state = life_ns >= kLastedNs || next.size < entry->size / 2;
  out.is_protected = is_protected;
  out.mtime_ns = entry->mtime_ns;
  if (heir.version != nullptr && !is_protected && !(has_next && fs::has_same_content(*entry, next)))
    out.changed_by = heir.version->host;
  if (old.tree) out.tree_bytes = fs::used_bytes(entry->size, entry->holes);
  if (heir.version != nullptr) out.next_tree = heir.fate == fs::Fate::kMoved ? old.tree : heir.version->tree;
  if (heir.fate == fs::Fate::kMoved && entry->type != fs::FileType::kDirectory) out.moved_to = heir.facts.place;
  return out;
}

/// Whether another file has the bytes of `leaf` in the same place. A patch shares none, nor does a block without marks.
bool shares_bytes(const Reader& store, const BlockKey& leaf, const Bytes& other_file) {
  return store.marked(mark_of(leaf.hash), UINT64_MAX).size() > 1 && !store.patch_of(leaf) &&
         !store.patch_of({leaf.volume, other_file, leaf.span, leaf.hash});
}

}  // namespace

std::vector<Departure> departures(const fs::NamePlace& place, const Row& before, const Row& after,
                                  std::int64_t now_ns) {
  const auto& name = place.second;
  std::vector<Departure> out;
  const auto has = [](const Row& row, const Version& one) {
    return std::ranges::count(row.versions, one.event, &Version::event) > 0;
  };
  const auto goes = [&](const Version& old) { return !old.tombstone && !has(after, old); };
  const bool is_contested = std::ranges::count_if(before.versions, goes) > 1;
  for (const auto& old : before.versions) {
    if (!goes(old)) continue;
    if (name.empty()) {  // the attributes of a directory
      const auto next = std::ranges::find_if(after.versions, [&](const Version& one) { return !has(before, one); });
      out.push_back({{name, old, fs::Fate::kReplaced, next == after.versions.end() ? now_ns : fs::came_ns(*next)}});
    } else if (auto one = departure_of_file(place, old, after, is_contested, now_ns)) {
      out.push_back(std::move(*one));
    }
  }
  if (out.empty() || name.empty() || before.versions.size() == 1) return out;
  if (const auto view = fs::view_of(before, name); view.has_siblings()) {
    auto marker = fs::marker_of_names(view, {});
    for (const auto& shown : view.names) marker.kept.at(shown.version.event).left = !shown.plain;
    for (auto& one : out) one.record.names = fs::encode(marker);
  }
  return out;
}

void note_end(const Row& after, fs::PastVersion* record) {
  const auto old = fs::facts_of(record->version);
  const auto heir = heir_of(old, after);
  if (heir.version == nullptr) {  // a mender may have taken a late edit to its moved file
    record->has_unknown_end = std::ranges::any_of(after.versions, [&](const Version& marker) {
      return fs::moved_to(marker) && fs::facts_of(marker).is_same_file(old);
    });
    return;
  }
  const auto& next = heir.facts;
  if (next.drops_link()) record->from = *next.unlinked;
  if (heir.fate == fs::Fate::kMoved && record->fate != fs::Fate::kRemoved) record->from = *next.place;
  if (heir.fate != fs::Fate::kRemoved) return;
  // A file that takes the name brings its own rights.
  const bool is_put_over = !heir.version->tombstone && !next.recent.empty() && next.recent[0].event == old.self.event;
  // The marker of a sibling that was moved does not say where to.
  record->has_unknown_end =
      (heir.version->tombstone && !next.is_removal) || !(is_put_over || fs::has_same_rights(old, next));
}

bool is_plain_removal(const std::string& name, const Row& before, const Row& after) {
  if (name.empty() || before.versions.size() != 1 || after.versions.size() != 1 || after.is_live()) return false;
  const auto& old = before.versions.front();
  return !old.tombstone && !old.tree && fs::came_ns(after.versions.front()) - fs::came_ns(old) >= kOneSaveNs &&
         !fs::has_role(name, fs::ProgramFile::kTemporary);
}

bool is_quick_save(const Row& before, const Row& after) {
  if (before.versions.size() != 1 || after.versions.size() != 1) return false;
  const auto &old = before.versions.front(), &next = after.versions.front();
  return !old.tree && !next.tombstone && !fs::is_restored(next) && old.event.client == next.event.client &&
         std::abs(fs::came_ns(next) - fs::came_ns(old)) < fs::kSecondNs;
}

std::uint64_t bytes_only_in(const Reader& store, const BlockTree& tree, const std::optional<BlockTree>& other,
                            std::uint64_t most) {
  if (tree == other) return 0;
  if (!other || other->level != tree.level || tree.level == 0) return most;
  const bool is_one_file = other->file_id == tree.file_id;
  std::uint64_t out = 0;
  std::vector<std::pair<cluster::Subtree, Digest256>> left{{{tree.level, 0, tree.root}, other->root}};
  for (int nodes = 0; !left.empty(); ++nodes) {
    const auto [top, other_hash] = left.back();
    left.pop_back();
    const auto span = cluster::span_of(top.level, top.index);
    const auto own = store.get_block({kVolumeHome, tree.file_id, span, top.hash});
    const auto theirs = store.get_block({kVolumeHome, other->file_id, span, other_hash});
    if (!own || !theirs || nodes == kMostNodesCompared) return most;
    out += (*own)->size();
    const auto others = cluster::children(top, **theirs);
    for (const auto& child : cluster::children(top, **own)) {
      const auto same = std::ranges::lower_bound(others, child.index, {}, &cluster::Subtree::index);
      const auto hash = same != others.end() && same->index == child.index ? same->hash : Digest256{};
      if (hash == child.hash && is_one_file) continue;
      if (hash == child.hash && child.level == 0 &&
          shares_bytes(store, {kVolumeHome, tree.file_id, span, hash}, other->file_id))
        continue;
      if (child.level == 0) out += BlockTree::kLeafBytes;
      if (child.level > 0) left.emplace_back(child, hash);
    }
  }
  return std::min(out, most);
}

}  // namespace kinfs::daemon
