#include "cluster/core/rows/opening_queue.h"

#include "storage/model/without_event.h"

namespace kinfs::cluster {

bool OpeningQueue::read_journal() {
  constexpr std::size_t kEntriesAtOnce = 4096;
  if (paused_in_ == run_.round()) return false;
  const auto page = disk_.store.hints(kJournal, read_until_, kEntriesAtOnce);
  if (!page) return false;
  for (const auto& entry : *page) {
    read_until_ = entry.sequence;
    if (const auto above = backlog_.withholding.rule()->rows_above(entry.key)) {
      for (const auto& key : *above) last_below_[key] = entry.sequence;
    } else {
      last_below_any_ = entry.sequence;
    }
  }
  if (page->size() == kEntriesAtOnce) paused_in_ = run_.round();
  return page->size() < kEntriesAtOnce;
}

bool OpeningQueue::has_unsent_below(const RowKey& key, std::uint64_t front) const {
  const auto last = last_below_.find(key);
  return last_below_any_ >= front || (last != last_below_.end() && last->second >= front);
}

bool OpeningQueue::hold_back(const RowKey& key, Row& row, std::uint64_t front) {
  const auto* rule = backlog_.withholding.rule();
  const auto openings = rule != nullptr ? rule->openings_in(key, row) : std::vector<EventId>();
  if (openings.empty() || (read_journal() && !has_unsent_below(key, front))) return false;
  for (const auto& event : openings) row.context = without_event(row.context, event);
  return true;
}

std::vector<Hint> OpeningQueue::due(std::uint64_t front) {
  std::vector<Hint> out;
  if (entries_.empty() || !read_journal()) return out;
  for (const auto& [key, entry] : entries_) {
    if (!has_unsent_below(key, front)) out.push_back(entry);
  }
  return out;
}

void OpeningQueue::clear() {
  entries_.clear();
  last_below_.clear();
  last_below_any_ = read_until_ = 0;
}

}  // namespace kinfs::cluster
