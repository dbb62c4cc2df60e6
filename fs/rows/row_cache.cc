#include "fs/rows/row_cache.h"

#include <algorithm>
#include <cstring>
#include <memory>

#include "fs/format/keys.h"
#include "fs/format/tops.h"
#include "storage/model/without_event.h"

namespace kinfs::fs {
namespace {

constexpr std::size_t kMaxCachedBytes = 64 << 20;
constexpr std::size_t kMaxCachedRows = 200'000;
constexpr std::size_t kMaxDirectories = 50'000;
constexpr std::size_t kRowOverhead = 512;
constexpr std::size_t kRowsOfPage = 1024;
constexpr Moment kLongAgo{-1'000'000};

std::size_t bytes_of(const RowState& state) {
  std::size_t bytes = kRowOverhead;
  for (const auto& v : state.row.versions) bytes += sizeof v + 2 * v.value.size() + v.lineage.size() * 96;
  return bytes;
}

bool is_shared_marker(const Version& version) { return version.tombstone && own_host_of(version) == kAllHosts; }

}  // namespace

std::size_t RowHash::operator()(const RowId& id) const {
  return DirectoryHash()(id.directory) ^ std::hash<std::string>()(id.name);
}

std::size_t DirectoryHash::operator()(const DirectoryId& id) const {
  std::size_t out = 0;
  std::memcpy(&out, id.data(), sizeof out);
  return out;
}

RowPtr RowCache::find(const RowId& id) const {
  const auto* slot = rows_.find(id);
  return slot == nullptr ? nullptr : slot->state;
}

const DirectoryState* RowCache::find(const DirectoryId& id) const {
  const auto it = directories_.find(id);
  return it == directories_.end() ? nullptr : &it->second;
}

bool RowCache::is_just_made(const DirectoryId& id, std::uint32_t thread) const {
  const auto* directory = find(id);
  return directory != nullptr && thread != 0 && directory->made_by == thread && directory->complete &&
         fresh_.is_recent(*directory->complete);
}

RowPtr RowCache::absent(const RowId& id, Freshness fresh, std::uint32_t thread) const {
  if (const auto* names = names_.whole(id.directory); names != nullptr && trust_.holds()) {
    if (names->contains(sort_key(id.name))) return nullptr;
    auto state = std::make_shared<RowState>();
    state->is_followed = true;
    return state;
  }
  const auto* directory = find(id.directory);
  if (directory == nullptr || !directory->complete || rows_.find(id) != nullptr) return nullptr;
  if (fresh != Freshness::kRecent && !is_just_made(id.directory, thread)) return nullptr;
  if (!fresh_.is_recent(*directory->complete)) return nullptr;
  auto state = std::make_shared<RowState>();
  state->as_of = *directory->complete;
  return state;
}

RowPtr RowCache::store(const RowId& id, Row row, const Source& source) {
  auto state = std::make_shared<RowState>();
  const auto* known = rows_.find(id);
  Slot kept = known != nullptr ? *known : Slot{.heard = kLongAgo};
  auto& slot = kept.state;
  state->is_followed = !source.is_foreign && can_follow(id.directory, source.as_of);
  if (follows_ && !row.empty()) names_.add(id);
  if (slot) {
    // An old state may have a version whose tombstone the owners have forgotten since. That tombstone must go too,
    // however often a program asks: it would hide its file after a restore.
    const auto since = slot->row.is_grave() ? kept.ended : kept.asked;
    const bool counts = (slot->is_followed && trust_.holds()) || FreshnessRules::is_recent(since, source.as_of);
    state->is_followed |= std::exchange(slot->is_followed, false) && counts;
    state->row = !counts || slot->row == row ? std::move(row) : merge(slot->row, row);
  } else {
    state->row = std::move(row);
  }
  if (state->row.is_grave() && (!slot || slot->row != state->row)) kept.ended = fresh_.now();
  kept.asked = std::max(kept.asked, source.as_of);
  state->as_of = kept.asked > kept.heard ? kept.asked : kLongAgo;
  state->by_quorum = source.by_quorum;
  state->own_put = source.own_put;
  state->asked_us = source.asked_us;
  state->view = view_of(state->row, id.name, client_.host(), client_.host_id());
  if (state->is_followed && std::ranges::all_of(state->row.versions, is_shared_marker)) names_.hide(id);
  slot = state;
  rows_.put(id, std::move(kept), bytes_of(*state));
  return state;
}

void RowCache::store_directory(const DirectoryId& id, std::optional<Row> row, const PartitionStat& stat, Moment as_of) {
  const bool is_new = !directories_.contains(id);
  if (is_new && !row) return;  // a later page alone does not tell its attributes
  auto& d = directories_[id];
  d.stat = std::max(d.stat, stat);
  if (!row) return;
  // A host that is cut off takes back the openings that only a quorum has shown.
  if (!d.attributes.openings.empty() && d.as_of < as_of) {
    for (const auto& opening : merge_attributes(*row).openings) {
      if (!row->context.covers(opening.event)) d.row.context = without_event(d.row.context, opening.event);
    }
  }
  d.row = is_new ? std::move(*row) : merge(d.row, *row);
  d.attributes = attributes_of_folder(id, d.row);
  d.as_of = std::max(d.as_of, as_of);
  d.is_followed |= can_follow(id, as_of);
}

void RowCache::store_own(const DirectoryId& id, Row row, const DirectoryAttributes& attributes,
                         std::optional<Moment> empty, std::uint32_t made_by) {
  auto& d = directories_[id];
  // Another host's change may have been heard of and fetched while the put was under way.
  d.row = d.is_followed ? merge(d.row, row) : std::move(row);
  d.attributes = d.is_followed ? merge_attributes(d.row) : attributes;
  if (!empty) return;
  d.as_of = *empty;
  d.complete = *empty;
  d.made_by = made_by;
  d.is_filled = false;
}

void RowCache::store_place(const DirectoryId& id, std::shared_ptr<const PlaceState> place) {
  if (const auto it = directories_.find(id); it != directories_.end()) it->second.place = std::move(place);
}

void RowCache::changed(const DirectoryId& id, const PartitionStat& stat) {
  const auto it = directories_.find(id);
  if (it == directories_.end()) return;
  it->second.stat = std::max(it->second.stat, stat);
  it->second.is_filled = true;
}

void RowCache::passed(const DirectoryId& id, Moment began) {
  const auto it = directories_.find(id);
  if (it == directories_.end() || began <= it->second.gap) return;
  it->second.complete = std::max(began, it->second.complete.value_or(began));
  it->second.made_by = 0;
}

void RowCache::missed(const DirectoryId& id) {
  if (const auto it = directories_.find(id); it != directories_.end()) it->second.gap = fresh_.now();
}

void RowCache::doubt_absence(const DirectoryId& id) {
  if (const auto d = directories_.find(id); d != directories_.end()) {
    d->second.complete.reset();
    d->second.gap = fresh_.now();
  }
  if (follows_) touch(id);  // an answer that is under way may be older than what goes here
}

void RowCache::outdate(Slot& slot) {
  slot.heard = fresh_.now();
  slot.state->as_of = kLongAgo;
  slot.state->is_followed = false;
}

void RowCache::evict(const RowId& id) {
  doubt_absence(id.directory);  // also if the row was not here because it was absent: it may be there now
  if (const auto* slot = rows_.find(id)) slot->state->is_followed = false;
  rows_.erase(id);
}

void RowCache::forget(const RowId& id) {
  names_.add(id);
  evict(id);
}

void RowCache::forget(const DirectoryId& id) {
  if (follows_) touch(id);
  directories_.erase(id);
}

void RowCache::make_room() {
  while (rows_.bytes() > kMaxCachedBytes || rows_.size() > kMaxCachedRows) evict(rows_.oldest().key);
}

void RowCache::shrink() {
  constexpr std::size_t kRestingBytes = 4 << 20;
  while (rows_.bytes() > kRestingBytes) evict(rows_.oldest().key);
}

void RowCache::tick() {
  const auto now = fresh_.now();
  const auto is_old = [now](const Known& state) { return !FreshnessRules::is_recent(state.as_of, now); };
  while (!follows_ && !rows_.empty() && !FreshnessRules::is_recent(rows_.oldest().value.asked, now))
    evict(rows_.oldest().key);
  make_room();
  names_.make_room();
  if (directories_.size() > kMaxDirectories)
    std::erase_if(directories_, [&](const auto& d) { return is_old(d.second); });
}

// --- following ---

void RowCache::touch(const DirectoryId& id) { touched_[DirectoryHash()(id) % touched_.size()] = fresh_.now(); }

bool RowCache::can_follow(const DirectoryId& id, Moment sent) const {
  // Nobody tells of what another mount does in a local folder.
  return follows_ && (trust_.is_sole() || !is_local(id)) && sent > touched_[DirectoryHash()(id) % touched_.size()];
}

void RowCache::follow(bool on) {
  follows_ = on;
  names_ = {};
  for (auto& row : rows_) outdate(row.value);
  for (const auto& [id, directory] : directories_) heard_of({id, ""});
  touched_.fill(fresh_.now());
}

void RowCache::heard_of(const RowId& id) {
  if (!id.name.empty()) names_.add(id);
  doubt_absence(id.directory);
  if (auto* slot = rows_.find(id)) outdate(*slot);
  // The attributes stay: the kernel has checked permissions with them, and a new file gets its group from them.
  if (const auto d = directories_.find(id.directory); d != directories_.end()) {
    static_cast<Known&>(d->second) = Known{kLongAgo};
  }
}

void RowCache::pass_begins(const DirectoryId& id) {
  if (!follows_) return;
  // Another page may have been asked for in this millisecond, before a change that the new list would lack.
  if (const auto now = fresh_.now(); can_follow(id, now)) names_.begin(id, now);
}

void RowCache::paged(const DirectoryId& id, Moment sent, const Bytes& from, const DirectoryPage& page) {
  names_.covered(id, sent, from, page.next);
  if (!can_follow(id, sent)) return;
  names_.prune(id, from, page.next, [this](const RowId& name) {
    const auto state = find(name);
    return !state || !state->is_followed || state->row.empty();
  });
}

std::optional<DirectoryPage> RowCache::page(const DirectoryId& id, const Bytes& from) const {
  const auto* names = names_.listed(id);
  if (names == nullptr || !trust_.holds()) return std::nullopt;
  DirectoryPage out;
  auto key = names->lower_bound(from);
  for (; key != names->end() && out.rows.size() < kRowsOfPage; ++key) {
    RowId at{id, std::string(name_of(*key))};
    auto state = find(at);
    if (!state || !state->is_followed) return std::nullopt;
    out.rows.emplace_back(std::move(at.name), std::move(state));
  }
  out.complete = key == names->end();
  if (!out.complete) out.next = *std::prev(key) + '\0';
  return out;
}

std::optional<DirectoryPage> RowCache::first_page(const DirectoryId& id) const {
  const auto* directory = find(id);
  if (directory == nullptr || !directory->place || !can_follow(id, directory->place->asked)) return std::nullopt;
  auto out = page(id, Bytes());
  if (out) out->place = *directory->place;
  return out;
}

}  // namespace kinfs::fs
