#include "daemon/serve/kv/row_events.h"

#include <algorithm>

namespace kinfs::daemon {

crdt::Writer RowEvents::next(const RowKey& key, const Row& row, bool is_whole, std::size_t count) {
  EventId last;
  for (const auto& seen : row.context.clients()) {
    // No client counts that far. Such a number in one row would leave none for the writes to all others.
    const bool is_plausible = std::max(seen.key.boot, seen.last) < kMaxSequenceNumber / 2;
    if (seen.key.client == client_ && is_plausible) last = {client_, seen.key.boot, seen.last};
  }
  // The row is ahead if this machine was put back to a snapshot. An event that it knows would be dropped as a retry.
  last_boot_ = std::max(last_boot_, last.boot);
  sequence_ = std::max(sequence_, last.sequence);
  const auto doubt = doubts_.find(key);
  const bool goes_on = last.boot > doubted_boot_ && (doubt == doubts_.end() ? is_whole : doubt->second == last);
  const EventId first{client_, goes_on ? last.boot : ++last_boot_, sequence_ + 1};
  sequence_ += count;
  return {first, goes_on ? last.sequence : 0};
}

void RowEvents::wrote(const RowKey& key, const EventId& last, bool is_sure) {
  doubts_.erase(key);
  if (!is_sure) doubts_.emplace(key, last);
  if (doubts_.size() > most_doubts_) doubt_all();
}

void RowEvents::doubt_all() {
  doubts_.clear();
  doubted_boot_ = last_boot_;
}

}  // namespace kinfs::daemon
