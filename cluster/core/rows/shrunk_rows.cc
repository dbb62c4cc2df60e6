#include "cluster/core/rows/shrunk_rows.h"

namespace kinfs::cluster {

bool ShrunkRows::is_marked(const RowKey& key) const {
  return disk_.store.hint_count(kShrunk) != 0 && disk_.store.has_hint(kShrunk, key);
}

void ShrunkRows::note_change(const RowKey& key, const Row& before, const Row& after) {
  constexpr std::size_t kMostStates = 4096;
  if (!ring_.roams() || (!before.has_blocks() && !after.has_blocks()) || run_.bug(PlantedBug::kForgetShrunk)) return;
  if (!sent_.contains(key)) {
    if (is_marked(key)) return;
    if (sent_.size() >= kMostStates) sent_.clear();
    sent_.emplace(key, before.has_blocks() ? before : Row());
  }
  if (!has(key, after) || is_marked(key)) return;
  Batch mark;
  backlog_.keep_hint(mark, kShrunk, key);
  effects_.save(run_.new_id(), std::move(mark));
}

void ShrunkRows::note_sent(const RowKey& key, const Row& row) {
  if (const auto it = sent_.find(key); it != sent_.end()) it->second = row.has_blocks() ? row : Row();
}

bool ShrunkRows::has(const RowKey& key, const Row& row) const {
  const auto it = sent_.find(key);
  if (it == sent_.end()) return is_marked(key);
  const auto* rule = backlog_.withholding.rule();
  return it->second.has_blocks() && (!row.has_blocks() || (rule != nullptr && rule->shrinks(key, it->second, row)));
}

void ShrunkRows::tick() {
  constexpr std::size_t kAtOnce = 1024;
  const auto& store = disk_.store;
  if (store.hint_count(kJournal) + store.hint_count(kWithheld) != 0 || !effects_.is_carried_out()) return;
  sent_.clear();
  if (store.hint_count(kShrunk) == 0 || run_.now.mono_ms < drop_ms_) return;
  const auto origin = run_.new_id();
  effects_.on_save_failure(origin, [this](const Error&) { drop_ms_ = run_.now.mono_ms + kSaveAgainMs; });
  effects_.save(origin, {.drop_hints = store.hints(kShrunk, 0, kAtOnce).value_or(std::vector<Hint>())});
}

}  // namespace kinfs::cluster
