#include "cluster/core/rows/spared_blocks.h"

#include <algorithm>
#include <utility>

#include "cluster/core/upkeep/tree_refs.h"
#include "storage/model/block_patch.h"

namespace kinfs::cluster {
namespace {
constexpr std::size_t kSparedPerPage = 256;
constexpr std::size_t kMostSpared = 200'000;  // their keys are in memory
}  // namespace

Result<void> SparedBlocks::start() {
  for (std::uint64_t after = 0; disk_.store.hint_count(kSpared) != 0;) {
    auto page = disk_.store.block_hints(kSpared, after, kSparedPerPage);
    if (!page) return pass(std::move(page));
    if (page->empty()) break;
    after = page->back().sequence;
    for (auto& hint : *page) keys_.insert(std::move(hint.key));
  }
  return {};
}

bool SparedBlocks::has_base_of(const BlockKey& key) const {
  const auto bytes = keys_.empty() ? nullptr : disk_.store.patch_of(key);
  if (!bytes) return false;
  const auto patch = BlockPatch::parse(*bytes);
  return patch && has(patch->base_of(key));
}

bool SparedBlocks::spare(const BlockHint& entry) {
  if (sends_all() || has(entry.key) || keys_.size() >= kMostSpared ||
      !superseded_.has(entry.key, disk_.put_at(entry.key)))
    return false;
  leave_journal(entry);
  return true;
}

bool SparedBlocks::set_aside(const BlockHint& entry) {
  constexpr std::int64_t kRecalledMs = 3000;  // by then the verdict knows the row that has recalled the block
  if (has(entry.key) ? run_.now.mono_ms - recalled_ms_ < kRecalledMs : keys_.size() >= kMostSpared) return false;
  // The time of its put does not count: a block may be put again after its root, and a later row would recall it.
  if (may_be_here(entry.key) && !superseded_.has(entry.key, /*put_at=*/1)) return false;
  leave_journal(entry);
  return true;
}

void SparedBlocks::leave_journal(const BlockHint& entry) {
  keys_.insert(entry.key);
  spared_in_ = run_.round();
  backlog_.journal_moves();
  effects_.save(run_.new_id(),
                {.add_block_hints = {{kSpared, entry.sequence, entry.key}}, .drop_block_hints = {entry}});
}

/// If the save fails, the next start only sends the block once more.
void SparedBlocks::delivered(const BlockHint& entry, Batch& batch) {
  if (keys_.erase(entry.key) != 0) batch.drop_block_hints.push_back({kSpared, entry.sequence, entry.key});
}

/// Both hints get one number, by which delivered() drops them.
void SparedBlocks::add_recall(const BlockKey& key, Batch& batch) {
  recalled_ms_ = run_.now.mono_ms;
  backlog_.keep_hint(batch, kJournal, key);
  batch.add_block_hints.push_back({kSpared, backlog_.last_hint_sequence(), key});
}

SparedBlocks::Lack SparedBlocks::recall(const Row& row) {
  auto out = Lack::kNone;
  if (run_.bug(PlantedBug::kForgetSpared)) return out;
  Batch batch;
  for (const auto& version : row.versions) {
    if (!version.tree) continue;
    std::optional<std::uint64_t> span;
    std::optional<std::set<Digest256>> named;
    for (auto key = keys_.lower_bound({kVolumeHome, version.tree->file_id, 0, {}});
         key != keys_.end() && key->file_id == version.tree->file_id; ++key) {
      if (std::exchange(span, key->span) != key->span) named = blocks_of_trees(disk_.store, {*version.tree}, *key);
      if ((named && !named->contains(key->hash)) || !may_be_here(*key)) continue;
      const bool has_entry = disk_.store.has_hint(kJournal, *key);
      if (!has_entry) add_recall(*key, batch);
      out = std::max(out, has_entry && !has_just_spared() ? Lack::kInJournal : Lack::kRecalled);
    }
  }
  effects_.save(run_.new_id(), std::move(batch));
  return out;
}

void SparedBlocks::was_read(const BlockKey& key) {
  if (!has(key) || !ring_.roams() || disk_.store.has_hint(kJournal, key)) return;
  Batch batch;
  add_recall(key, batch);
  effects_.save(run_.new_id(), std::move(batch));
}

void SparedBlocks::arrived(const std::vector<RowsOfKey>& writes) {
  if (keys_.empty() || !ring_.roams()) return;
  for (const auto& write : writes) {
    for (const auto& [sort_key, row] : write.rows) {
      for (const auto& version : row.versions) {
        // A new tree of another host comes after its row, and has no spared blocks.
        if (version.tree && disk_.has_block({write.volume, version.tree->file_id, 0, version.tree->root}))
          recall(Row{.versions = {version}});
      }
    }
  }
}

void SparedBlocks::recall_all() {
  constexpr std::int64_t kSendAllMs = 600'000;
  sends_all_until_ms_ = run_.now.mono_ms + kSendAllMs;
}

void SparedBlocks::tick() {
  if (has_just_spared()) return;
  if (disk_.store.hint_count(kSpared) == 0) return keys_.clear();
  const std::int64_t pause_ms = sends_all() ? kSaveAgainMs + std::ssize(keys_) : run_.config.reclaim_after_ms / 2;
  if (!ring_.roams() || (swept_until_ == 0 && run_.now.mono_ms - swept_ms_ < pause_ms)) return;
  swept_ms_ = run_.now.mono_ms;
  const auto page = disk_.store.block_hints(kSpared, swept_until_, kSparedPerPage).value_or(std::vector<BlockHint>());
  swept_until_ = page.size() == kSparedPerPage ? page.back().sequence : 0;
  Batch batch;
  for (const auto& hint : page) {
    // A block that was put again has reached the gate under another number.
    if (!has(hint.key) || !may_be_here(hint.key)) {
      keys_.erase(hint.key);
      batch.drop_block_hints.push_back(hint);
    } else if (sends_all() && !disk_.store.has_hint(kJournal, hint.key)) {
      add_recall(hint.key, batch);
    }
  }
  effects_.save(run_.new_id(), std::move(batch));
}

}  // namespace kinfs::cluster
