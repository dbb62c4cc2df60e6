// The part of History that drops versions.
#include <algorithm>

#include "daemon/host/past/history.h"
#include "fs/format/keys.h"
#include "fs/format/links.h"
#include "fs/merge/siblings.h"
#include "storage/disk/disk_room.h"

namespace kinfs::daemon {
namespace {

constexpr int kIndexSteps = 8;
constexpr std::uint64_t kMostBacklog = 8192;  // a question waits until these are indexed

std::int64_t end_of(const fs::PastVersion& record) {
  return record.received_ns == 0 ? record.went_ns : std::min(record.went_ns, record.received_ns);
}

bool is_older(const PastAge& age, std::int64_t time_ns) { return static_cast<std::int64_t>(age.stamp) < time_ns; }

}  // namespace

void History::measure_room(std::int64_t now_ns) {
  auto disk = store_.usage();
  disk.free_bytes = free_soon(disk);
  const auto& sums = table_.sums();
  full_room_ = has_set_limit() ? static_cast<std::uint64_t>(sums.limits.room_mib) << 20 : disk.total_bytes;
  const auto pending_bytes = pending_.bytes_at(now_ns);
  const auto margin = free_margin(disk.total_bytes);
  // The history of a roaming host counts blocks that only the near hosts have, so it may exceed its disk.
  const auto most = owners_.roams() && !has_set_limit() ? UINT64_MAX : full_room_;
  const auto room_for = [&](std::uint64_t bytes, std::uint64_t left_free) {
    const auto without_them = disk.free_bytes + bytes + table_.backlog().bytes + pending_bytes;
    return std::min(most, without_them - std::min(without_them, left_free));
  };
  room_ = room_for(sums.bytes(), margin);
  is_tight_ = disk.free_bytes < margin || PastRoom{room_, full_room_, sums.bytes()}.is_tight();
  spare_bytes_ = disk.free_bytes - std::min(disk.free_bytes, margin);
  owners_.set_own({room_, full_room_, sums.block_bytes}, disk.full);
  measure_lending(disk.free_bytes, margin);
  const auto own_room = bears_all() ? room_ : room_for(sums.record_bytes, shedding_margin(margin));
  measure_shortages(disk, {own_room, full_room_}, now_ns);
  // With a near host in reach, the node evicts by itself long before its disk is full.
  has_no_copies_ &= owners_.is_offline();
  keeps_lone_ = owners_.roams() && !ignores_lone_past_ && !(owners_.is_offline() ? has_no_copies_ : disk.full);
  const bool is_over = !keeps_lone_ || (!owners_.is_offline() && spare_bytes_ != 0);
  if (is_over && lone_.end_keeping()) by_blocks_.restart(now_ns), by_records_.restart(now_ns);
}

void History::measure_shortages(const StoreUsage& disk, const PastRoom& own, std::int64_t now_ns) {
  const auto& sums = table_.sums();
  const auto bearer = weakest_bearer();
  const auto last = std::exchange(measured_, {disk.block_bytes, disk.block_bytes + indexed_bytes_, bearer});
  const auto own_bytes = bears_all() ? sums.bytes() : sums.record_bytes;
  own_shortage_.measure(own, own_bytes, beyond(measured_.own_bytes, last.own_bytes), disk.full, now_ns);
  // A host without room does not get the new files. But the versions that the bearer gives up for these free nothing
  // until this history has dropped them too.
  const bool follows = bearer.id == last.bearer.id && bearer.id != owners_.own().id;
  const auto given_up = follows ? beyond(last.bearer.room.block_bytes, bearer.room.block_bytes) : 0;
  const auto new_bytes = beyond(disk.block_bytes, last.block_bytes) + given_up;
  // The room of the bearer counts only its own history. The other versions of this one are on its disk already.
  const auto surplus = follows ? beyond(sums.block_bytes, bearer.room.block_bytes) : 0;
  unfollowed_bytes_ = bearer.room.is_tight() ? std::min(unfollowed_bytes_ + given_up, surplus) : 0;
  auto room = bearer.room;
  if (room.bytes != 0) room.bytes += std::min(surplus - unfollowed_bytes_, beyond(room.full_bytes, room.bytes));
  others_shortage_.measure(room, sums.block_bytes, new_bytes, bearer.is_full, now_ns);
}

/// A limit that a person has set holds for the history, and the size of the disk only for the blocks on it.
std::uint64_t History::total_room() const {
  return !owners_.has_layout() || has_set_limit() ? full_room_ : std::max(full_room_, owners_.greatest().full_bytes);
}

std::uint64_t History::block_room() const {
  return std::min(total_room(), (owners_.has_layout() ? owners_.greatest() : owners_.least().room).full_bytes);
}

PastRoom History::sure_room() const {
  const auto room = weakest_bearer().room;
  if (bears_all() || room.full_bytes == UINT64_MAX)
    return {std::min(room_, room.bytes), std::min(full_room_, room.full_bytes)};
  return {std::min(block_room(), room.bytes), std::min(block_room(), room.full_bytes)};
}

bool History::bears_all() const {
  return !owners_.has_layout() || (owners_.roomier().empty() && total_room() == full_room_);
}

PastOwner History::weakest_bearer() const {
  if (!owners_.has_layout()) return owners_.least();
  const auto out = owners_.weakest_bearer();
  return !lending_.refused.empty() && room_ < out.room.bytes ? owners_.own() : out;
}

/// Whether the owners of a version have room for it, and for all that cost less.
bool History::is_borne(const PastAge& age) const {
  const auto all_bytes = table_.sums().block_bytes;
  if (!owners_.has_layout() || all_bytes > block_room()) return false;
  const auto record = table_.version(age.place, age.stamp);
  if (!record || !record->version.tree) return false;
  const auto& tree = *record->version.tree;
  const auto& own = owners_.own();
  const auto bearer = lending_.refused.contains(age.stamp) ? own : owners_.weakest_bearer(tree.file_id, record->size);
  if (bearer.room.bytes >= all_bytes - std::min(all_bytes, borne_.bytes)) return true;
  // The end of a version that lies on an absent host would free nothing here.
  return bearer.id == own.id && !std::ranges::all_of(owners_.roomier(), &PastOwner::is_up) &&
         lacks_root(age.place, age.stamp);
}

/// An eviction here frees nothing on the disk of another bearer.
bool History::is_lone(const Ranking& ranking, const PastAge& age) const {
  const bool is_for_own_disk =
      (&ranking == &by_records_ && table_.sums().record_bytes <= full_room_) ||
      (&ranking == &by_blocks_ && owners_.is_offline() && table_.sums().block_bytes <= block_room());
  if (!keeps_lone_ || !is_for_own_disk || age.is_gap || age.is_sent) return false;
  const auto record = table_.version(age.place, age.stamp);
  return record && record->version.dot.node == owners_.own().id;
}

/// A few versions wait until a write needs their space. A laptop leaves all that it has sent to its server.
bool History::is_held(const PastAge& age) const {
  if (!overwrites_.holds(age.stamp)) return false;
  const bool is_protected = overwrites_.protects(age.stamp);
  return owners_.roams() ? is_protected && !age.is_sent : is_protected || !owners_.own().is_full;
}

bool History::evict_for(Shortage& shortage) {
  const auto bytes = lone_.evict(shortage.owed_bytes());
  pending_.dropped(0, bytes, trimmed_ns_);
  note_paid(bytes);
  return bytes != 0;
}

void History::note_paid(std::uint64_t bytes) {
  own_shortage_.freed(bytes);
  others_shortage_.freed(bytes);
  unfollowed_bytes_ = beyond(unfollowed_bytes_, bytes);
}

void History::rank_anew(const PastAge& age) {
  for (auto* ranking : {&by_size_, &by_blocks_, &by_records_, &by_steps_, &for_writes_}) ranking->changed(age);
}

/// The steps are counted only once the history is large enough for them to matter.
bool History::drop_steps(std::int64_t now_ns) {
  const auto& sums = table_.sums();
  if (sums.bytes() <= step_room()) return false;
  if (!table_.count_some_steps()) return sums.step_bytes > step_room() && drop_costliest(by_steps_, now_ns);
  work_ += kTrimSteps / 4;
  return true;
}

/// Passes over the versions whose end would free nothing now. Each order of the demand may rank all versions once.
bool History::drop_for_write(std::int64_t now_ns) {
  if (demand_.to_drop_bytes == 0 || demand_.is_exhausted) return false;
  if (for_writes_.empty() && !std::exchange(demand_.is_ranked, true)) for_writes_.restart(now_ns);
  const auto before = table_.sums().block_bytes;
  demand_.is_exhausted = !drop_costliest(for_writes_, now_ns);
  demand_.to_drop_bytes = beyond(demand_.to_drop_bytes, beyond(before, table_.sums().block_bytes));
  return true;
}

bool History::drop_for_room(std::int64_t now_ns) {
  constexpr std::int64_t kLeastRestNs = 5 * fs::kSecondNs, kRestPerVersionNs = 10 * fs::kMillisecondNs;
  const auto& sums = table_.sums();
  if (sums.bytes() > total_room() || (own_shortage_.must_shrink(sums.bytes()) && bears_all()))
    return drop_costliest(by_size_, now_ns);
  if (evict_for(own_shortage_) || (owners_.is_offline() && evict_for(others_shortage_))) return true;
  const bool exceeds = sums.block_bytes > block_room();
  const bool has_rested = std::abs(now_ns - borne_.since_ns) > kLeastRestNs + kRestPerVersionNs * borne_.versions;
  if (borne_.versions != 0 && (exceeds || has_rested)) {
    borne_ = {};
    by_blocks_.restart(now_ns);
  }
  const bool is_short = others_shortage_.must_give_way(sums.block_bytes - std::min(sums.block_bytes, borne_.bytes));
  if ((exceeds || is_short) && drop_costliest(by_blocks_, now_ns)) return true;
  return own_shortage_.must_shrink(sums.record_bytes) && drop_costliest(by_records_, now_ns);
}

/// Waits for a pause in the writes, unless the backlog is long or may not fit.
bool History::is_index_due(std::int64_t now_ns) const {
  const auto& [entries, bytes, block_bytes] = table_.backlog();
  const auto& sums = table_.sums();
  return entries != 0 && (std::abs(now_ns - appended_ns_) > fs::kSecondNs || entries >= kMostBacklog ||
                          demand_.lacking_bytes || sums.limits.days == 0 || bytes > step_room() / 2 ||
                          (bears_all() ? sums.bytes() + bytes : sums.record_bytes + bytes - block_bytes) > room_ ||
                          sums.block_bytes + block_bytes > block_room());
}

void History::save_calendar() {
  if (!is_empty() && table_.save(calendar_)) calendar_.saved();
}

bool History::trim(std::int64_t wall_ns) {
  const auto now_ns = trimmed_ns_ = time_at(wall_ns);
  if (calendar_.is_unsaved()) save_calendar();
  settle_orphans();
  overwrites_.expire(now_ns);
  int pages = 0;
  while (pages < kIndexSteps && is_index_due(now_ns) && index_some()) ++pages;
  measure_room(now_ns);
  const bool has_orders_left = obey_orders() && !to_obey_.empty();  // after an error, the next call tries again
  auto& sums = table_.sums();
  if (Batch batch; is_off() != (sums.known_since_ns == 0)) {
    // After a loss the history has records, and the clock may have been set back since.
    sums.known_since_ns =
        is_off() ? 0 : std::max(wall_ns, sums.record_bytes == 0 ? 0 : static_cast<std::int64_t>(sums.last_stamp));
    sums.lost_until_ns = 0;
    (void)table_.commit(batch);  // the next one has it too
  }
  purge();
  const auto step = [&] {
    return discount_revived() || discount_succeeded() || drop_oldest(now_ns) || drop_steps(now_ns) ||
           drop_for_write(now_ns) || drop_for_room(now_ns) || lend_oldest();
  };
  for (work_ = 0; work_ < kTrimSteps && step();) ++work_;
  return work_ >= kTrimSteps || pages == kIndexSteps || has_orders_left;
}

Result<void> History::drop(const PastAge& age, const std::optional<BlockTree>& tree, Batch batch) {
  table_.drop(age, tree, &batch);
  if (tree) released_.insert(tree->file_id);
  lending_.refused.erase(age.stamp);
  return table_.commit(batch);
}

bool History::is_ancestor(const PastAge& age, const fs::PastVersion& record) const {
  if (record.name.empty()) return false;
  const auto names_at = [this](const fs::DirectoryId& directory, const std::string& name) {
    return fs::view_of(store_.get({kVolumeHome, fs::partition_key(directory), fs::sort_key(name)}).value_or(Row{}),
                       name)
        .names;
  };
  auto names = names_at(age.place.first, record.name);
  if (names.size() == 1 && names[0].entry.body) names = names_at(*names[0].entry.body, fs::kBodyName);
  for (std::size_t i = 0; i < names.size(); ++i) {
    for (std::size_t j = 0; j < i; ++j) {
      const auto save = fs::common_save(names[i].facts, names[j].facts);
      if (save && save->event == record.version.event) return true;
    }
  }
  return false;
}

/// Whether a record outlasts its days: the ancestor of a conflict, a version that may become one, and the note that the
/// time of a live version is wrong.
bool History::is_still_needed(const PastAge& age, const fs::PastVersion& record) const {
  using enum fs::Fate;
  if (record.fate == kEarly) {
    const auto row = store_.get({kVolumeHome, fs::partition_key(age.place.first), fs::sort_key(record.name)});
    return age.came_ns > age.went_ns + fs::kDayNs && row && row->has_event(record.version.event);
  }
  if (record.name.empty() || record.is_gap()) return false;
  const bool goes_on = record.fate == kReplaced || record.fate == kMoved || record.fate == kTrace;
  return (goes_on && calendar_.may_be_known_away(age.came_ns, age.went_ns)) || is_ancestor(age, record);
}

/// Makes the record the newest one.
Result<void> History::renew(const PastAge& age, const fs::PastVersion& record, std::int64_t now_ns) {
  Batch batch;
  table_.append({.directory = age.place.first,
                 .record = record,
                 .block_bytes = age.block_bytes,
                 .is_protected = is_ancestor(age, record),
                 .is_sent = age.is_sent},
                now_ns, &batch);
  return drop(age, record.version.tree, std::move(batch)).and_then([this] { return index(); });
}

bool History::drop_oldest(std::int64_t now_ns) {
  auto& sums = table_.sums();
  const auto age = table_.age_from(oldest_);
  oldest_ = age ? age->stamp : sums.record_bytes == 0 ? sums.last_stamp : oldest_;
  if (!age || (!is_off() && !is_older(*age, now_ns - sums.limits.days * fs::kDayNs))) return false;
  const auto record = table_.version(age->place, age->stamp);
  if (record && !is_off() && is_still_needed(*age, *record)) return renew(*age, *record, now_ns).has_value();
  if (record && before_drop_ && !before_drop_(age->place.first, *record)) return false;
  if (record && !is_off()) sums.known_since_ns = std::max(sums.known_since_ns, end_of(*record));
  pending_.dropped(age->record_bytes, age->block_bytes, now_ns);
  return drop(*age, record ? record->version.tree : std::nullopt, {}).has_value();
}

bool History::drop_costliest(Ranking& ranking, std::int64_t now_ns) {
  const auto unranked = table_.ages_from(ranking.wanted_from(now_ns));
  if (!unranked || (unranked->empty() && ranking.empty())) return false;
  for (const auto& age : *unranked) ranking.add(age);
  work_ += unranked->size() / kReadsPerStep;
  auto age = unranked->empty() ? ranking.take(table_) : std::nullopt;
  if (!age) return true;
  const auto stays = [&](const PastAge& one) {
    if (&ranking != &for_writes_) return &ranking == &by_blocks_ && is_borne(one);
    const auto tree = table_.version(one.place, one.stamp).value_or(fs::PastVersion{}).version.tree;
    const bool is_protected = overwrites_.protects(one.stamp) && !demand_.takes_protected;
    return !tree || !demand_.files->contains(tree->file_id) || is_protected;
  };
  if (stays(*age)) {
    if (&ranking == &for_writes_) return true;
    if (borne_.versions++ == 0) borne_.since_ns = now_ns;
    if (!owners_.is_offline()) borne_.bytes += age->block_bytes;  // else this disk is short all the same
    return true;
  }
  if (is_lone(ranking, *age)) {
    lone_.keep(age->stamp, age->bytes());
    return true;
  }
  if (&ranking != &for_writes_ && is_held(*age)) {
    if (ranking.defer(*age)) return true;
    if (table_.sums().bytes() <= total_room() && table_.sums().block_bytes <= block_room()) return false;
  }
  // The last version of a removed file counts all blocks that it shares, but would free few of them.
  if (auto earlier = sharer_of(*age, now_ns);
      earlier && !stays(*earlier) && !is_lone(ranking, *earlier) && !is_held(*earlier))
    ranking.add(std::exchange(*age, std::move(*earlier)));
  const auto record = table_.version(age->place, age->stamp).value_or(fs::PastVersion{.went_ns = age->went_ns});
  if (!age->is_protected_at(now_ns) && !age->is_gap && is_ancestor(*age, record))
    return renew(*age, record, now_ns).has_value();
  auto& sums = table_.sums();
  const auto before = sums.bytes();
  if (!lose(*age, record)) {
    ranking.add(*age);
    return false;
  }
  note_paid(beyond(before, sums.bytes()));
  return true;
}

Result<void> History::lose(const PastAge& age, const fs::PastVersion& record) {
  table_.sums().lost_until_ns = std::max(table_.sums().lost_until_ns, end_of(record));
  return drop_content(age, record);
}

Result<void> History::drop_content(const PastAge& age, fs::PastVersion record) {
  Batch batch;
  const auto tree = record.version.tree;
  const auto before = table_.sums();
  std::vector<PastAge> changed;
  for (const auto& [earlier, bytes] : tree ? heirs_of(age, *tree) : std::vector<Inheritance>()) {
    table_.set_block_bytes(earlier, bytes, &batch);
    changed.emplace_back(earlier).block_bytes = bytes;
  }
  if (record.drop_content()) {
    table_.leave_gap(age, tree, record, &batch);
  } else {
    if (before_drop_) before_drop_(age.place.first, record);
    table_.drop(age, tree, &batch);
    if (auto& known_ns = table_.sums().known_since_ns; record.fate != fs::Fate::kOrphaned)
      known_ns = std::max(known_ns, end_of(record));
  }
  if (tree) released_.insert(tree->file_id);
  lending_.refused.erase(age.stamp);
  if (auto& original = pace_of({age.place.first, record.name}).original; original.stamp == age.stamp) original = {};
  if (!owners_.roams()) overwrites_.dropped(age.stamp, &batch);  // the server of a laptop still keeps the version
  return table_.commit(batch).map([&] {
    const auto& sums = table_.sums();
    pending_.dropped(beyond(before.record_bytes, sums.record_bytes), beyond(before.block_bytes, sums.block_bytes),
                     trimmed_ns_);
    if (const auto gap = table_.age_of(age.stamp)) changed.push_back(*gap);
    for (const auto& one : changed) rank_anew(one);
  });
}

}  // namespace kinfs::daemon
