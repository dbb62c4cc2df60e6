// The part of History that keeps what was written to files without a name (fs/format/orphans.h).
//
// A service may write to such a log for months. So each state takes the place of the one before it.
#include <spdlog/spdlog.h>

#include <algorithm>

#include "daemon/past/history.h"

namespace kinfs::daemon {
namespace {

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
    if (table_.sums().limits.days == 0 || room_ == 0 || block_bytes > block_room()) {
      if (std::exchange(orphan.is_logged, true)) continue;
      spdlog::warn(
          "a program on {} has written to {:?} after that file was removed or replaced. The history of this host is "
          "off or too small, and does not keep these bytes; see `kinfs history`",
          old.host, place.second);
      continue;
    }
    // It goes as it comes: at no time did the name lead to it.
    fs::PastVersion record{place.second, old, fs::Fate::kOrphaned, fs::came_ns(old), entry.size, entry.uid};
    if (is_forgotten(place.first, record)) continue;
    const auto stamp = table_.append({place.first, std::move(record), block_bytes}, time_at(wall_ns), batch);
    if (old.event < orphan.event) continue;
    if (orphan.stamp != 0) outdated_orphans_.emplace_back(orphan.stamp, stamp);
    orphan = {old.event, stamp};
  }
}

void History::drop_outdated_orphans() {
  if (outdated_orphans_.empty() || !index()) return;
  for (const auto& [stamp, next] : std::exchange(outdated_orphans_, {})) {
    const auto age = table_.age_from(stamp);
    // The disk may have refused the next state.
    if (!age || age->stamp != stamp || !table_.version(age->place, next)) continue;
    if (const auto record = table_.version(age->place, stamp)) (void)drop(*age, record->version.tree, {});
  }
}

}  // namespace kinfs::daemon
