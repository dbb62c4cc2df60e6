// The part of History that keeps what was written to files without a name (fs/format/orphans.h).
//
// A service may write to such a log for months. So each state takes the place of the one before it.
#include <spdlog/spdlog.h>

#include <algorithm>

#include "daemon/host/past/history.h"

namespace kinfs::daemon {
namespace {

constexpr std::size_t kOrphanPage = 256;
constexpr std::size_t kMostOrphans = 4096;  // one that is forgotten keeps a state more

}  // namespace

void History::take_orphans(const fs::NamePlace& place, const Row& before, const Row& after, std::int64_t wall_ns,
                           Batch* batch) {
  for (const auto& old : before.versions) {
    const auto id = fs::orphan_of(old);
    if (!id || std::ranges::count(after.versions, id, fs::orphan_of) != 0) continue;
    if (orphans_.size() >= kMostOrphans) orphans_.clear();
    auto& orphan = orphans_[*id];
    const auto entry = *fs::decode_entry(old.value);
    const auto block_bytes = old.tree ? fs::used_bytes(entry.size, entry.holes) : 0;
    if (is_off() || block_bytes > block_room()) {
      if (std::exchange(orphan.is_logged, true)) continue;
      spdlog::warn(
          "a program on {} has written to {:?} after that file was removed or replaced. The history of this host is "
          "off or too small, and does not keep these bytes; see `kinfs history`",
          old.host, place.second);
      continue;
    }
    // It goes as it comes: at no time did the name lead to it.
    fs::PastVersion record{place.second, old, fs::Fate::kOrphaned, fs::came_ns(old), entry.size, entry.uid};
    record.received_ns = wall_ns;
    record.witness = {};  // a mender brings it, long after the write
    if (is_forgotten(place.first, record)) continue;
    const auto stamp = table_.append({place.first, std::move(record), block_bytes}, time_at(wall_ns), batch);
    if (old.event < orphan.event) continue;
    new_orphans_.emplace_back(orphan.stamp, stamp);
    orphan = {old.event, stamp};
  }
}

/// The version that lost the name was counted with all of its blocks, and `orphan` is counted with most of them again.
void History::count_blocks_once(const fs::NamePlace& place, const BlockTree& orphan) {
  std::optional<fs::PastVersion> last;
  for (std::uint64_t from = 0, count = kOrphanPage; count == kOrphanPage;) {
    count = 0;
    for (auto& one : table_.versions(place, from, kOrphanPage).value_or(std::vector<fs::PastVersion>())) {
      if (one.name != place.second) break;
      ++count;
      from = one.stamp + 1;
      if (one.version.tree && one.version.tree->file_id == orphan.file_id && one.fate != fs::Fate::kOrphaned)
        last = std::move(one);
    }
  }
  const auto age = last ? table_.age_from(last->stamp) : std::nullopt;
  if (!age || age->stamp != last->stamp) return;
  Batch batch;
  table_.set_block_bytes(*age, bytes_only_in(store_, *last->version.tree, orphan, age->block_bytes), &batch);
  (void)table_.commit(batch);  // after an error, the count stays too high
}

void History::settle_orphans() {
  if (new_orphans_.empty() || !index()) return;
  for (const auto& [before, stamp] : std::exchange(new_orphans_, {})) {
    const auto age = table_.age_from(stamp);
    if (!age || age->stamp != stamp) continue;  // the disk has refused it
    const auto record = table_.version(age->place, before != 0 ? before : stamp);
    if (record && before == 0 && record->version.tree) count_blocks_once(age->place, *record->version.tree);
    const auto outdated = record && before != 0 ? table_.age_from(before) : std::nullopt;
    if (outdated && outdated->stamp == before) (void)drop(*outdated, record->version.tree, {});
  }
}

}  // namespace kinfs::daemon
