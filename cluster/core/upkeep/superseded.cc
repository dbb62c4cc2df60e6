#include "cluster/core/upkeep/superseded.h"

#include <algorithm>
#include <utility>

#include "cluster/core/upkeep/tree_refs.h"
#include "storage/model/record_codec.h"

namespace kinfs::cluster {
namespace {

/// The pauses double, because a history keeps its blocks for weeks, and a laptop goes without them for as long.
std::int64_t end_of_pause_ms(const Run& run, std::int64_t since_ms) {
  constexpr std::int64_t kMostPauseMs = 86'400'000;
  const auto pause_ms = std::min(run.now.mono_ms - since_ms, kMostPauseMs);
  return run.now.mono_ms + std::max<std::int64_t>(run.config.reclaim_after_ms, pause_ms);
}

}  // namespace

std::optional<SupersededBlocks::Trees> SupersededBlocks::trees_of(const Bytes& file_id, bool ignores_history) const {
  constexpr std::size_t kMostRefs = 1 << 16;  // it runs on the daemon's loop
  const auto page = disk_.store.tree_refs(tree_ref_prefix(kVolumeHome, file_id), {}, kMostRefs);
  if (!page || !page->complete) return std::nullopt;
  Trees out;
  std::map<RowKey, Result<Row>> rows;
  for (const auto& ref : page->refs) {
    if (ref.holder == kMemberHolder) continue;
    if (!ref.holder.empty()) {
      const bool is_over = is_of_past(ref) && (ignores_history || ref.unused_since != 0);
      (is_over ? out.ended : out.kept).insert(ref.tree);
      continue;
    }
    if (!rows.contains(ref.row)) rows.emplace(ref.row, disk_.row(ref.row));
    const auto& row = rows.at(ref.row);
    const bool is_live = !row || std::ranges::any_of(row->versions, [&](const auto& v) { return v.tree == ref.tree; });
    (is_live ? out.live : out.ended).insert(ref.tree);
  }
  return out;
}

SupersededBlocks::Verdict SupersededBlocks::judge(const BlockKey& span, bool ignores_history) const {
  constexpr std::int64_t kTreesPerMs = 16;
  auto trees = trees_of(span.file_id, ignores_history).value_or(Trees());
  Verdict out{.saves = disk_.changes.tree_saves(),
              .holds_until_ms = run_.now.mono_ms + std::ssize(trees.ended) / kTreesPerMs + std::ssize(trees.kept)};
  if (std::ranges::includes(trees.live, trees.ended)) return out;
  trees.kept.insert(trees.live.begin(), trees.live.end());
  auto needed = blocks_of_trees(disk_.store, trees.kept, span);
  if (!needed) return out;
  out.needed = std::move(*needed);
  // A root is put last. Later blocks belong to a version that is still to come.
  for (const auto& tree : trees.live.empty() ? trees.ended : trees.live)
    out.until_at = std::max(out.until_at, disk_.put_at({span.volume, span.file_id, 0, tree.root}));
  return out;
}

bool SupersededBlocks::has(const BlockKey& key, std::uint64_t put_at, bool peer_roams) {
  constexpr std::size_t kMostVerdicts = 64;
  constexpr std::int64_t kMostVerdictMs = 2000;  // other references than those of rows change unnoticed
  const auto young_ms = run_.config.reclaim_after_ms;
  const bool involves_laptop = ring_.roams() || peer_roams;
  if (key.volume != kVolumeHome || young_ms == 0 || put_at == 0 || disk_.dots.lacks_any() ||
      (!involves_laptop && put_at + young_ms <= disk_.age_ms()))
    return false;
  const BlockKey span{key.volume, key.file_id, key.span, {}};
  if (verdicts_.size() > kMostVerdicts) verdicts_.clear();
  const auto [known, is_new] = verdicts_.try_emplace({span, involves_laptop});
  auto& verdict = known->second;
  const auto until_ms = verdict.holds_until_ms + (verdict.saves == disk_.changes.tree_saves() ? kMostVerdictMs : 0);
  if (is_new || run_.now.mono_ms >= until_ms) verdict = judge(span, involves_laptop);
  return put_at <= verdict.until_at && !verdict.needed.contains(key.hash);
}

bool SupersededBlocks::wants(const BlockKey& key) {
  // A laptop asks again when the rows come (take_outdated()). A near host may owe the block to its history.
  if (disk_.dots.lacks_any() && !ring_.roams()) return true;
  const BlockKey span{key.volume, key.file_id, key.span, {}};
  if (referenced_.round != run_.round() || referenced_.span != span) {
    constexpr std::size_t kMostTrees = 4096;
    referenced_ = {run_.round(), span, std::nullopt};
    if (auto trees = trees_of(key.file_id, ring_.roams()); trees && trees->ended.size() < kMostTrees) {
      // Its blocks are still on their way. If the peer calls them superseded, it also has a row that ends this version.
      const auto is_coming = [&](const BlockTree& tree) { return !blocks_of_trees(disk_.store, {tree}, span); };
      if (ring_.roams()) std::erase_if(trees->live, is_coming);
      trees->live.merge(trees->kept);
      trees->live.merge(trees->ended);
      referenced_.hashes = blocks_of_trees(disk_.store, trees->live, span);
    }
  }
  return !referenced_.hashes || referenced_.hashes->contains(key.hash);
}

Digest128 SupersededBlocks::digest_of_needs(const Bytes& file_id) const {
  const auto trees = trees_of(file_id, ring_.roams()).value_or(Trees());
  Bytes roots;
  for (const auto* some : {&trees.live, &trees.kept}) {
    for (const auto& tree : *some) roots.append(bytes_view(tree.root));
  }
  return short_sha256(roots);
}

void SupersededBlocks::leave_out(const BlockKey& key) {
  const auto [entry, is_new] = left_out_.try_emplace(key.file_id);
  auto& file = entry->second;
  if (is_new) file = {.trees = digest_of_needs(key.file_id), .since_ms = run_.now.mono_ms};
  if (file.partitions.empty()) file.until_ms = end_of_pause_ms(run_, file.since_ms);
  file.partitions.insert(partition_of(key.volume, block_partition_key(key)));
}

std::set<std::uint16_t> SupersededBlocks::take_outdated() {
  constexpr std::size_t kMostOldFiles = 1024;  // to read in one turn of the loop; further ones count as changed
  std::set<std::uint16_t> out;
  std::size_t old_files = 0;
  const auto has_changed = [&](const Bytes& file_id, const LeftOut& file) {
    const bool is_old = run_.now.mono_ms - file.since_ms >= run_.config.reclaim_after_ms;
    return (is_old && ++old_files > kMostOldFiles) || file.trees != digest_of_needs(file_id);
  };
  const bool has_saves = std::exchange(saves_, disk_.changes.tree_saves()) != disk_.changes.tree_saves();
  for (auto entry = left_out_.begin(); entry != left_out_.end();) {
    auto& file = entry->second;
    const bool is_due = run_.now.mono_ms >= file.until_ms;
    // An entry stays for one more pause, in which a comparison may leave its blocks out again.
    const bool goes = (is_due && file.partitions.empty()) || (has_saves && has_changed(entry->first, file));
    if (goes || is_due) out.merge(std::exchange(file.partitions, {}));
    if (is_due) file.until_ms = end_of_pause_ms(run_, file.since_ms);
    entry = goes ? left_out_.erase(entry) : std::next(entry);
  }
  return out;
}

}  // namespace kinfs::cluster
