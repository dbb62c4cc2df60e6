#include "cluster/core/rows/hints.h"

#include <algorithm>

namespace kinfs::cluster {
namespace {
constexpr std::size_t kRowsPerBatch = 64;
constexpr std::size_t kRowBytesPerBatch = 256 << 10;
constexpr std::size_t kBlocksUnderWay = 64;  // with those that wait for the owner's disk
constexpr std::size_t kBlocksPerTick = 16;
constexpr std::size_t kBlockBytesUnderWay = 2 << 20;  // on the line; then no further one is sent
constexpr std::int64_t kRetryMs = 500;
constexpr int kMostInVain = 4;  // then the pause has doubled that often
constexpr std::int64_t kIdleMs = 100;  // between two looks at an empty queue
constexpr int kPatience = 3;           // times that something is sent to an owner that says nothing to it

std::size_t size_of(const Row& row) {
  std::size_t bytes = 64;
  for (const auto& v : row.versions) bytes += v.value.size() + 128;
  return bytes;
}

}  // namespace

/// Rows by partition key.
struct HintReplay::Rows {
  std::vector<std::pair<std::uint16_t, RowsOfKey>> keys;  // with their partitions
  std::map<std::pair<VolumeId, Bytes>, std::size_t> index;

  /// The partition.
  std::uint16_t add(const RowKey& key, Row row) {
    const auto [at, is_new] = index.try_emplace({key.volume, key.partition_key}, keys.size());
    if (is_new) {
      keys.emplace_back(shard_of(key.volume, key.partition_key), RowsOfKey{key.volume, key.partition_key, {}});
    }
    auto& [partition, of_key] = keys[at->second];
    of_key.rows.emplace_back(key.sort_key, std::move(row));
    return partition;
  }
  template <class Wanted>
  std::vector<RowsOfKey> of(Wanted wanted) const {
    std::vector<RowsOfKey> out;
    for (const auto& [partition, of_key] : keys) {
      if (wanted(partition)) out.push_back(of_key);
    }
    return out;
  }
};

Result<void> HintReplay::start() {
  auto last = disk_.store.last_hint_sequence();
  if (!last) return pass(std::move(last));
  backlog_.number_hints_after(this, *last);
  return {};
}

bool HintReplay::idle() const {
  if (!under_way_.empty()) return false;
  const auto all = targets();
  return std::none_of(all.begin(), all.end(), [&](NodeId node) { return disk_.store.hint_count(node) > 0; });
}

std::vector<NodeId> HintReplay::targets() const {
  auto out = disk_.store.hint_targets();
  std::erase_if(out, [&](NodeId node) { return is_journal(node) || (!is_gone(node) && !ring_.peers.healthy(node)); });
  return out;
}

void HintReplay::tick() {
  if (backlog_.withholding.is_returning()) queues_[kJournal].rows_after = 0;
  for (const auto node : disk_.store.hint_targets()) {
    if (!is_journal(node)) go_on(node, queues_[node]);
  }
}

void HintReplay::go_on(NodeId target, Queue& queue) {
  if (queue.rows_under_way) return;
  if (!ring_.peers.healthy(target)) queue.window.restart();
  if (!is_gone(target) && !ring_.way_to(target)) {
    if (queue.blocks_under_way == 0) queue = {};
    return;
  }
  if (queue.next_ms > run_.now.mono_ms) return;
  // Blocks first: a row must not arrive before its bytes.
  if (send_blocks(target, queue) || send_rows(target, queue)) return;
  // A full disk refuses all of it, and would be sent it without end.
  const int in_vain = queue.left_over && !queue.delivered ? std::min(queue.in_vain + 1, kMostInVain) : 0;
  const auto wait_ms = queue.left_over ? kRetryMs << in_vain : kIdleMs;
  queue = {};
  queue.in_vain = in_vain;
  queue.next_ms = run_.now.mono_ms + wait_ms;
}

bool HintReplay::take_rows(NodeId target, Queue& queue, UnderWay& op, Rows& rows) {
  const auto& withholding = backlog_.withholding;
  const bool keeps_order = target == kJournal && withholding.is_draining();
  if (keeps_order && (withholding.is_returning() || queue.has_put_off_rows)) return false;
  const auto page = disk_.store.hints(target, queue.rows_after, kRowsPerBatch);
  if (!page || page->empty()) return false;
  std::size_t bytes = 0;
  for (const auto& hint : *page) {
    if (target == kJournal ? withholding.stays(hint.key) : withholding.covers(hint.key)) {
      if (!op.rows.empty()) break;
      queue.rows_after = hint.sequence;
      Batch moved;
      // A covered row has an entry, which brings it to all owners in the end.
      target == kJournal ? withhold(moved, hint) : moved.drop_hints.push_back(hint);
      effects_.save(run_.new_id(), std::move(moved));
      continue;
    }
    auto row = disk_.store.get(hint.key);
    if (!row) {  // corrupt here: a read of it may yet repair it
      if (!op.rows.empty()) break;
      queue.rows_after = hint.sequence;
      queue.left_over = true;
      continue;
    }
    bytes += size_of(*row);
    if (!op.rows.empty() && bytes > kRowBytesPerBatch) break;
    const bool is_last = keeps_order && withholding.guards(hint.key, *row);  // the next rows may have other owners
    op.rows.emplace_back(rows.add(hint.key, std::move(*row)), hint);
    if (is_last || hint.sequence <= queue.alone_until) break;
  }
  return true;
}

bool HintReplay::send_rows(NodeId target, Queue& queue) {
  UnderWay op;
  op.target = target;
  op.gone = is_gone(target);
  op.way = ring_.way_to(target).value_or(target);
  if (!op.gone) op.to.push_back(op.way);
  Rows rows;
  while (op.rows.empty()) {
    if (!take_rows(target, queue, op, rows)) return false;
  }
  for (const auto& [partition, of_key] : rows.keys) ask_owners(op, partition);
  const auto id = run_.new_id();
  const bool sync = !run_.bug(PlantedBug::kReplayUnsynced);
  for (const auto node : op.to) {
    auto writes =
        rows.of([&](std::uint16_t partition) { return node == op.way || ring_.placement.owns(node, partition); });
    net_.calls.ask(op.pending, node, HandOver{std::move(writes), sync, false, op.hint_for(node)},
                   {.id = id, .outlasts_suspicion = true}, std::bind_front(&HintReplay::answered, this, id));
  }
  queue.rows_under_way = true;
  begin(id, std::move(op));
  return true;
}

void HintReplay::ask_owners(UnderWay& op, std::uint16_t partition) {
  if (is_for_keeper(op, partition)) return;
  if (met_by(ring_.placement.write_quorums(partition), {run_.config.self, op.target}) && !op.gone) return;
  // Nobody here knows who else has it: all owners are told, so that W of them do.
  for (const auto owner : ring_.placement.owners(partition)) {
    if (owner == run_.config.self || contains(op.to, owner) || !ring_.peers.healthy(owner)) continue;
    if (!op.block || !ring_.is_full(owner)) op.to.push_back(owner);
  }
}

bool HintReplay::send_blocks(NodeId target, Queue& queue) {
  if (queue.again_after) {
    if (queue.blocks_under_way > 0) return true;
    queue.blocks_after = *std::exchange(queue.again_after, std::nullopt);
  }
  const auto is_open = [&] {
    if (net_.block_sender.is_busy()) return false;
    if (ring_.is_far(target) && ring_.peers.healthy(target) && !queue.window.is_open()) return false;
    return queue.blocks_under_way < kBlocksUnderWay && queue.window.bytes_under_way() < kBlockBytesUnderWay;
  };
  // A hint that asks no host ends at once, and leaves the window open. So the looks are limited too.
  std::size_t looks = 0;
  while (is_open() && looks < kBlocksPerTick) {
    const auto page = disk_.store.block_hints(target, queue.blocks_after, kBlocksPerTick - looks);
    if (!page || page->empty()) break;
    for (const auto& hint : *page) {
      if (!is_open() || looks == kBlocksPerTick) break;
      ++looks;
      queue.blocks_after = hint.sequence;
      send_block(target, queue, hint);
    }
  }
  return queue.blocks_under_way > 0 || looks == kBlocksPerTick || net_.block_sender.is_busy();
}

void HintReplay::send_block(NodeId target, Queue& queue, const BlockHint& hint) {
  const auto id = run_.new_id();
  const auto partition = partition_of(hint.key.volume, block_partition_key(hint.key));
  UnderWay op;
  op.target = target;
  op.gone = is_gone(target) || !ring_.wants_all(target, ItemKind::kBlock, partition);
  op.block.emplace(partition, hint);
  op.way = ring_.way_to(target).value_or(target);
  if (!op.gone && !ring_.is_full(op.way)) op.to.push_back(op.way);
  // As for rows: another owner that confirmed it may have lost it since, with what it had not synced.
  ask_owners(op, partition);
  if (ring_.is_full(op.way) && !is_gone(target) && disk_.has_block(hint.key)) {
    auto at_best = op.to;
    at_best.push_back(run_.config.self);
    if (!op.gone || !are_enough(op, partition, at_best)) {  // the hint would stay, and the block go again and again
      queue.left_over = true;
      return;
    }
    if (op.to.empty()) return effects_.save(id, {.drop_block_hints = {hint}});
  }
  const auto block = net_.block_sender.stored(hint.key, op.way);
  if (!block) {
    if (!is_lost(block.error())) {
      queue.left_over = true;
      return;
    }
    Batch drop;  // there is nothing to hand over, and the owner finds it with the others
    drop.drop_block_hints.push_back(hint);
    return effects_.save(id, std::move(drop));
  }
  op.bytes = block->payload()->size();
  const bool sync = !run_.bug(PlantedBug::kReplayUnsynced);
  for (const auto node : op.to) {
    auto write = *block;
    write.sync = sync;
    write.hint_for = op.hint_for(node);
    CallTerms terms{.id = id, .outlasts_suspicion = true};
    if (node == op.way) terms.on_receipt = [this, id](std::int64_t took_ms) { leave_line(under_way_.at(id), took_ms); };
    net_.block_sender.send(op.pending, node, std::move(write), std::move(terms),
                           std::bind_front(&HintReplay::answered, this, id));
  }
  ++queue.blocks_under_way;
  queue.window.sent(op.bytes);
  begin(id, std::move(op));
}

void HintReplay::leave_line(UnderWay& op, std::int64_t took_ms) {
  auto& window = queues_[op.target].window;
  if (!op.gone && op.way == op.target) window.answered(op.bytes, took_ms);
  window.ended(std::exchange(op.bytes, 0));
}

void HintReplay::begin(std::uint64_t id, UnderWay op) {
  op.holders.push_back(run_.config.self);
  op.sent_ms = run_.now.mono_ms;
  const bool asks_nobody = op.pending.empty();
  under_way_.emplace(id, std::move(op));
  if (asks_nobody) finish(id);
}

bool HintReplay::held(const UnderWay& op, std::uint16_t partition) const {
  if (!op.gone && !contains(op.holders, op.target)) return false;
  return are_enough(op, partition, op.holders);
}

bool HintReplay::are_enough(const UnderWay& op, std::uint16_t partition, const std::vector<NodeId>& holders) const {
  if (is_for_keeper(op, partition)) return true;
  // A host that has left has given its rows to enough owners for each read (AntiEntropy::give_all).
  const bool has_given = !ring_.placement.hosts().contains(run_.config.self) && op.pending.empty();
  return op.block || has_given ? ring_.is_held(partition, holders)
                               : met_by(ring_.placement.write_quorums(partition), holders);
}

bool HintReplay::all_held(const UnderWay& op) const {
  if (op.block) return held(op, op.block->first);
  return std::all_of(op.rows.begin(), op.rows.end(), [&](const auto& row) { return held(op, row.first); });
}

void HintReplay::answered(std::uint64_t id, const Outcome& got) {
  auto& op = under_way_.at(id);
  if (got) op.holders.push_back(got.from);
  if (got && got.from == op.way && op.way != op.target) op.holders.push_back(op.target);
  op.refused |= !got && !got.is_silent && got.from == op.way;
  if (op.pending.empty() || all_held(op)) finish(id);
}

void HintReplay::finish(std::uint64_t id) {
  auto op = std::move(under_way_.extract(id).mapped());
  auto& queue = queues_[op.target];
  Batch batch;
  std::erase_if(op.rows, [&](auto& row) {
    if (!held(op, row.first)) return false;
    batch.drop_hints.push_back(std::move(row.second));
    return true;
  });
  if (op.block) {
    --queue.blocks_under_way;
    leave_line(op, run_.now.mono_ms - op.sent_ms);
    if (held(op, op.block->first)) {
      batch.drop_block_hints.push_back(std::move(op.block->second));
      op.block.reset();
    }
  } else {
    queue.rows_under_way = false;
  }
  if (queue.next_ms <= run_.now.mono_ms) queue.next_ms = run_.now.mono_ms + run_.config.hint_interval_ms;
  if (contains(op.holders, op.target)) queue.silences = 0;
  if (!op.rows.empty() || op.block) put_off(op, queue);
  if (const auto dropped = batch.drop_hints.size() + batch.drop_block_hints.size(); dropped > 0) {
    run_.count(&Counters::hints_delivered, dropped);
    queue.delivered = true;
    effects_.save(id, std::move(batch));
  }
}

/// Repeats the rest of `op`: at once, row by row, or when all other hints had their turn.
void HintReplay::put_off(const UnderWay& op, Queue& queue) {
  const bool silent = !contains(op.holders, op.target) && !op.refused;
  // Lost on the way, it may be; what of one window is lost counts as one.
  if (silent && (queue.again_after || ++queue.silences < kPatience)) {
    queue.next_ms = run_.now.mono_ms + kRetryMs;
    if (op.block) queue.again_after = std::min(queue.again_after.value_or(~0ull), op.block->second.sequence - 1);
    return;
  }
  queue.silences = 0;
  queue.left_over = true;
  if (op.rows.empty()) return;
  queue.has_put_off_rows = true;
  if (!contains(op.holders, op.target) && op.rows.size() > 1) {
    queue.alone_until = op.rows.back().second.sequence;
  } else {
    queue.rows_after = op.rows.back().second.sequence;
  }
}

}  // namespace kinfs::cluster
