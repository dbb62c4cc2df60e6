// The part of History that drops versions.
#include <algorithm>

#include "daemon/host/past/history.h"
#include "fs/format/keys.h"
#include "fs/format/links.h"
#include "fs/merge/siblings.h"

namespace kinfs::daemon {
namespace {

constexpr int kTrimSteps = 500;  // some milliseconds
constexpr int kIndexSteps = 8;
constexpr std::uint64_t kMostBacklog = 8192;  // a question waits until these are indexed
constexpr std::int64_t kFreedAfterNs = 5 * fs::kSecondNs;

/// Returns the space that the history leaves free: the store's reserve, and some seconds of fast writing.
std::uint64_t free_margin(std::uint64_t disk_bytes) {
  constexpr std::uint64_t kLeast = 384 << 20, kMost = 4ULL << 30;
  return std::min(std::clamp(disk_bytes / 20, kLeast, kMost), disk_bytes / 4 * 3);
}

bool is_older(const PastAge& age, std::int64_t time_ns) { return static_cast<std::int64_t>(age.stamp) < time_ns; }

}  // namespace

void History::measure_room(std::int64_t now_ns) {
  const auto disk = store_.usage();
  stored_bytes_ = disk.block_bytes;
  const auto mib = table_.sums().limits.room_mib;
  room_ = full_room_ =
      mib == fs::HistoryLimits::kTenthOfDisk ? disk.total_bytes / 10 : static_cast<std::uint64_t>(mib) << 20;
  if (std::abs(now_ns - freed_ns_) > kFreedAfterNs) freed_ns_ = now_ns, freed_bytes_ = 0;
  const auto without_history = disk.free_bytes + table_.sums().bytes() + table_.backlog().bytes + freed_bytes_;
  room_ = std::min(room_, without_history - std::min(without_history, free_margin(disk.total_bytes)));
}

/// Waits for a pause in the writes, unless the backlog is long or may not fit.
bool History::is_index_due(std::int64_t now_ns) const {
  const auto& [entries, bytes, block_bytes] = table_.backlog();
  const auto& sums = table_.sums();
  return entries != 0 &&
         (std::abs(now_ns - appended_ns_) > fs::kSecondNs || entries >= kMostBacklog || sums.limits.days == 0 ||
          sums.bytes() + bytes > room_ || sums.block_bytes + block_bytes > block_room());
}

bool History::trim(std::int64_t wall_ns) {
  const auto now_ns = time_at(wall_ns);
  if (calendar_.is_unsaved() && !is_empty() && table_.save(calendar_)) calendar_.saved();
  settle_orphans();
  int pages = 0;
  while (pages < kIndexSteps && is_index_due(now_ns) && index_some()) ++pages;
  measure_room(now_ns);
  const bool has_orders_left = obey_orders() && !to_obey_.empty();  // after an error, the next call tries again
  auto& sums = table_.sums();
  if (!is_trimming_) fitted_until_ = sums.last_stamp;
  int steps = 0;
  while (steps < kTrimSteps && thin(fs::kHourNs, &sums.hourly_until, now_ns)) ++steps;
  while (steps < kTrimSteps && thin(fs::kDayNs, &sums.daily_until, now_ns)) ++steps;
  while (steps < 2 * kTrimSteps && (drop_oldest(now_ns) || drop_oldest_blocks(now_ns))) ++steps;
  is_trimming_ = steps >= kTrimSteps;
  return is_trimming_ || pages == kIndexSteps || has_orders_left;
}

Result<void> History::drop(const PastAge& age, const std::optional<BlockTree>& tree, Batch batch) {
  table_.drop(age, tree, &batch);
  has_released_ |= tree.has_value();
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

/// The ancestor of a conflict becomes the newest version instead, and goes only if dropping all others was not enough.
/// So does a version that may become one, unless the history `needs_room`.
bool History::evict(const PastAge& age, bool needs_room, std::int64_t now_ns) {
  const auto record = table_.version(age.place, age.stamp);
  const auto may_become_ancestor = [&] {
    return !needs_room && !record->name.empty() &&
           (record->fate == fs::Fate::kReplaced || record->fate == fs::Fate::kMoved ||
            record->fate == fs::Fate::kTrace) &&
           calendar_.may_be_known_away(age.came_ns, age.went_ns);
  };
  const bool stays = record && age.stamp <= fitted_until_ && (may_become_ancestor() || is_ancestor(age, *record));
  Batch batch;
  if (stays) {
    table_.append({age.place.first, *record, age.block_bytes}, now_ns, &batch);
  } else {
    freed_bytes_ += age.record_bytes + age.block_bytes;
  }
  return drop(age, record ? record->version.tree : std::nullopt, std::move(batch)) && (!stays || index());
}

bool History::drop_oldest(std::int64_t now_ns) {
  const auto& sums = table_.sums();
  const auto age = table_.age_from(oldest_);
  oldest_ = age ? age->stamp : sums.versions == 0 ? sums.last_stamp : oldest_;
  const auto days = sums.limits.days;
  const bool needs_room = days == 0 || sums.bytes() > room_;
  return age && (needs_room || is_older(*age, now_ns - days * fs::kDayNs)) && evict(*age, needs_room, now_ns);
}

bool History::drop_oldest_blocks(std::int64_t now_ns) {
  if (table_.sums().block_bytes <= block_room()) return false;
  const auto age = table_.age_from(std::max(oldest_, oldest_blocks_));
  if (!age) return false;
  // A version that was only moved counts no bytes, but keeps the blocks of the next one.
  const auto record = table_.version(age->place, age->stamp);
  if ((!record || record->version.tree) && !evict(*age, /*needs_room=*/true, now_ns)) return false;
  oldest_blocks_ = age->stamp + 1;
  return true;
}

/// Keeps a version that is older than `step_ns` only if its file had it at a full step.
bool History::thin(std::int64_t step_ns, std::uint64_t* until, std::int64_t now_ns) {
  const auto age = table_.age_from(std::max(oldest_, *until));
  if (!age || !is_older(*age, now_ns - step_ns)) return false;
  *until = age->stamp + 1;
  if (!age->may_be_thinned || (age->came_ns - 1) / step_ns != (age->went_ns - 1) / step_ns) return true;
  const auto two = table_.versions(age->place, age->stamp, 2).value_or(std::vector<fs::PastVersion>());
  // The last version before the live one stays.
  if (two.size() < 2 || two[0].stamp != age->stamp || two[1].name != two[0].name || is_ancestor(*age, two[0]))
    return true;
  // A trace follows if the file is saved under other names. Their versions keep the blocks that are counted here.
  if (age->block_bytes > 0 && !two[1].version.tree) return true;
  Batch batch;
  // Earlier versions may share the blocks that were counted for this one.
  const auto next = age->block_bytes > 0 ? table_.age_from(two[1].stamp) : std::nullopt;
  if (next)
    table_.set_block_bytes(*next, std::min(next->block_bytes + age->block_bytes, std::max(two[0].size, two[1].size)),
                           &batch);
  return drop(*age, two[0].version.tree, std::move(batch)).has_value();
}

}  // namespace kinfs::daemon
