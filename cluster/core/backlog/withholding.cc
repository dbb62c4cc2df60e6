#include "cluster/core/backlog/withholding.h"

#include <algorithm>

namespace kinfs::cluster {

void withhold(Batch& batch, const Hint& entry) {
  batch.drop_hints.push_back(entry);
  batch.add_hints.push_back({kWithheld, entry.sequence, entry.key});
}

bool Withholding::is_in(NodeId list, const RowKey& key) const {
  return disk_.store.hint_count(list) != 0 && disk_.store.has_hint(list, key);
}

bool Withholding::is_stolen(const RowKey& key) const {
  if (!is_in(kWithheld, key) && !is_in(kJournal, key)) return false;
  const auto row = disk_.store.get(key);  // a save of this round may still fail
  if (!row) return is_in(kWithheld, key);
  return std::ranges::any_of(row->versions, [this](const Version& one) { return ring_.bans.is_stolen(one.dot.node); });
}

/// Finds the stolen rows, unless the last survey still holds. Returns false if a list cannot be read.
bool Withholding::survey() const {
  constexpr std::size_t kPage = 256;
  const std::pair now(ring_.bans.thefts(), rule_ != nullptr ? rule_->stamp() : 0);
  if (surveyed_ == now || (stolen_.empty() && surveyed_ && surveyed_->first == now.first)) return true;
  surveyed_.reset();
  stolen_.clear();
  for (const auto list : {kWithheld, kJournal}) {
    for (std::uint64_t after = 0;;) {
      const auto page = disk_.store.hints(list, after, kPage);
      if (!page) return false;
      if (page->empty()) break;
      after = page->back().sequence;
      for (const auto& hint : *page) {
        if (is_stolen(hint.key)) stolen_.push_back(hint.key);
      }
    }
  }
  guards_ = stolen_;
  surveyed_ = now;
  return true;
}

/// Afterwards stolen_ is empty unless a row is stolen.
bool Withholding::has_stolen_guard() const {
  if (ring_.bans.thefts() == 0) return false;
  const auto finds_guard = [this] {
    for (; !guards_.empty(); guards_.pop_back()) {
      const auto& key = guards_.back();
      if (is_stolen(key) && guards(key, disk_.store.get(key).value_or(Row()))) return true;
    }
    return false;
  };
  const bool has_one = finds_guard() || !survey() || finds_guard();
  if (has_one) phase_ = Phase::kStopped;
  while (!stolen_.empty() && !is_stolen(stolen_.back())) stolen_.pop_back();
  return has_one;
}

bool Withholding::is_active() const {
  return disk_.store.hint_count(kWithheld) != 0 || has_stolen_guard() || !stolen_.empty();
}

bool Withholding::must_wait(const RowKey& key) const {
  const bool is_guard_stolen = has_stolen_guard();
  return rule_ != nullptr && (is_guard_stolen || !stolen_.empty()) && rule_->waits(key, is_guard_stolen);
}

bool Withholding::waits(const RowKey& key, const Row& row) const {
  // A row with nothing else is left to the gate, which may have it from before the theft.
  const auto is_honest = [this](const Version& one) { return !ring_.bans.is_stolen(one.dot.node); };
  return must_wait(key) && (row.versions.empty() || std::ranges::any_of(row.versions, is_honest));
}

bool Withholding::stays(const RowKey& key) const {
  return ring_.bans.thefts() != 0 && (is_stolen(key) || must_wait(key));
}

bool Withholding::would_wait(const RowKey& key) const {
  return must_wait(key) ||
         (rule_ != nullptr && (is_returning() || is_draining()) && rule_->waits(key, /*is_guard_stolen=*/true));
}

bool Withholding::covers(const RowKey& key) const {
  // No gate checks the entries that are left in the journal when roaming ends.
  if (!is_in(kWithheld, key) && (ring_.roams() || !is_in(kJournal, key))) return false;
  return is_stolen(key) || would_wait(key);
}

bool Withholding::covers(const PutRequest& put, bool is_own) const {
  if (ring_.bans.thefts() == 0) return false;
  const bool is_unchecked = is_own && !disk_.works_alone(shard_of(put.volume, put.partition_key));
  return std::ranges::any_of(put.rows, [&](const RowPut& one) {
    const RowKey key{put.volume, put.partition_key, one.sort_key};
    return covers(key) || (is_unchecked && would_wait(key));
  });
}

bool Withholding::keeps_place(const RowKey& key, const Row& row) const {
  return is_in(kWithheld, key) && !is_in(kJournal, key) && !row.has_blocks() && has_stolen_guard() && guards(key, row);
}

bool Withholding::is_returning() const {
  return disk_.store.hint_count(kWithheld) != 0 && !has_stolen_guard() && phase_ == Phase::kStopped;
}

void Withholding::end_return() {
  if (phase_ == Phase::kOpen || has_stolen_guard()) return;
  phase_ = is_draining() ? Phase::kDraining : Phase::kOpen;
}

bool Withholding::is_draining() const {
  if (phase_ == Phase::kOpen || ring_.bans.thefts() == 0 || ring_.roams()) return false;
  const auto first = disk_.store.hints(kJournal, 0, 1);
  return !first || !first->empty();
}

}  // namespace kinfs::cluster
