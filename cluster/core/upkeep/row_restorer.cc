#include "cluster/core/upkeep/row_restorer.h"

#include <algorithm>

#include "cluster/core/base/reconcile.h"

namespace kinfs::cluster {
namespace {

constexpr std::size_t kMostRemembered = 10'000;
constexpr std::int64_t kRestoreAgainMs = 60'000;  // an owner that was away may be back

}  // namespace

bool RowRestorer::found(RowKey key) {
  const bool waits = waiting_.erase(key) != 0;
  const bool known =
      (restoring_ && restoring_->key == key) || std::find(queue_.begin(), queue_.end(), key) != queue_.end();
  // The next scrub finds rows again that do not fit into the queue.
  if (!known && queue_.size() + waiting_.size() < kMostRemembered) queue_.push_back(std::move(key));
  return !waits && !known;
}

void RowRestorer::tick() {
  const auto now_ms = run_.now.mono_ms;
  for (const auto& key : disk_.take_damaged()) {
    if (run_.bug(PlantedBug::kScrubLooksAway) || waiting_.contains(key)) continue;
    run_.count(&Counters::rows_damaged, found(key));
  }
  if (idle() && !waiting_.empty() && now_ms >= again_ms_) {
    queue_.assign(waiting_.begin(), waiting_.end());
    waiting_.clear();
  }
  if (restoring_ || queue_.empty()) return;
  auto key = std::move(queue_.front());
  queue_.pop_front();
  begin(std::move(key));
}

void RowRestorer::begin(RowKey key) {
  restoring_.emplace();
  auto others = ring_.placement.others_with(shard_of(key.volume, key.partition_key), run_.config.self);
  restoring_->key = std::move(key);
  ask(std::move(others));
}

/// After all owners, in vain.
void RowRestorer::ask_keepers() {
  if (std::exchange(restoring_->has_asked_keepers, true)) return give_up();
  const auto shard = shard_of(restoring_->key.volume, restoring_->key.partition_key);
  auto keepers = ring_.placement.keepers(ItemKind::kRow, shard);
  for (const auto owner : ring_.placement.owners(shard)) std::erase(keepers, owner);
  if (keepers.empty()) return give_up();
  restoring_->is_damaged_elsewhere = true;  // what they do not have either is lost
  ask(std::move(keepers));
}

void RowRestorer::ask(std::vector<NodeId> others) {
  // An excused host is not waited for: a change of members may wait for this very row.
  // But it may have had the only good copy.
  const auto& history = ring_.placement.history();
  restoring_->is_damaged_elsewhere |= std::erase_if(others, [&](NodeId n) { return !history.waits_for(n); }) != 0;
  const auto healthy = [this](NodeId node) { return ring_.peers.healthy(node); };
  std::erase_if(others, [&](NodeId node) {
    const bool is_spare = !healthy(node) && history.can_go_without(node) && !run_.bug(PlantedBug::kRestoreFromAll);
    if (is_spare) restoring_.value().left_out.insert(node);
    return is_spare;
  });
  if (others.empty()) return ask_keepers();
  if (!std::all_of(others.begin(), others.end(), healthy)) return give_up();
  const CallTerms terms{.id = run_.new_id()};
  for (const auto node : others) {
    net_.calls.ask(restoring_->asked, node, ReadRow{restoring_->key, std::nullopt, true}, terms,
                   std::bind_front(&RowRestorer::answered, this));
  }
}

void RowRestorer::give_up() {
  waiting_.insert(std::move(restoring_->key));
  restoring_.reset();
  again_ms_ = run_.now.mono_ms + kRestoreAgainMs;
}

void RowRestorer::answered(const Response<ReadRowReply>& got) {
  if (!got && got.error->code != Errc::kCorrupt) return give_up();
  // The row is damaged there as well, or may have been among the rows that were lost there.
  restoring_->is_damaged_elsewhere |= !got || got->lacks;
  if (got) {
    restoring_->has_complete_answer |= !got->lacks;
    RowPage state;
    if (!got->row.empty()) state.rows.emplace_back(restoring_->key.sort_key, got->row);
    restoring_->states.emplace_back(std::move(state), horizon_.believed(got->floor));
    if (run_.bug(PlantedBug::kRestoreFromOne)) return end();
  }
  if (restoring_->asked.empty()) restoring_->states.empty() ? ask_keepers() : end();
}

void RowRestorer::end() {
  std::vector<FlooredPage> pages;
  for (const auto& [page, floor] : restoring_->states) pages.push_back({&page, floor});
  auto merged = reconcile(pages, disk_.dots.dates());
  // A host that has joined since the damage lacks the row too, and does not know it.
  if (!restoring_->left_out.empty() && (!restoring_->has_complete_answer || merged.rows.empty())) return give_up();
  const auto restored = std::move(*restoring_);
  restoring_.reset();
  const auto stored = disk_.row(restored.key);
  if (stored || stored.error().code != Errc::kCorrupt) return;
  const bool is_lost = merged.rows.empty() && restored.is_damaged_elsewhere;
  Batch batch;
  if (merged.rows.empty()) {
    // Removed, and forgotten by all others. Or, where another has it damaged too, lost: to keep what nobody can read
    // would keep its whole directory from being listed.
    batch.erase_rows.push_back(restored.key);
  } else {
    disk_.observe(merged.rows.front().second);
    batch.rows.emplace_back(restored.key, std::move(merged.rows.front().second));
  }
  const auto shard = shard_of(restored.key.volume, restored.key.partition_key);
  (void)disk_.leave_out(restored.left_out);
  batch.meta = disk_.dots.erases(shard);
  sums_.doubt(ItemKind::kRow, shard);  // what the damaged bytes had added to them, nobody knows
  const auto origin = run_.new_id();
  const auto counter = is_lost ? &Counters::rows_lost : &Counters::rows_restored;
  run_.count(counter);
  effects_.on_save_failure(origin, [this, counter, key = restored.key](const Error&) {
    run_.uncount(counter);
    waiting_.insert(key);
  });
  effects_.save(origin, std::move(batch));
}

}  // namespace kinfs::cluster
