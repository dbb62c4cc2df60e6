#include "cluster/core/rows/replica.h"

#include <algorithm>

#include "cluster/core/rows/value_patches.h"
#include "storage/model/block_patch.h"

namespace kinfs::cluster {
namespace {
Error missing() {
  return {Errc::kUnavailable, "a part of this host's database was lost, and has not been copied back yet"};
}
Error not_out_yet() { return {Errc::kBusy, "changes of this host are still on their way to the others"}; }
Refusal missing_base() { return {{Errc::kNotFound, "the base of a patch is not here: send all of the bytes"}}; }

/// A patch that cannot be parsed is left to the store, which refuses it.
bool lacks_base(const OwnDisk& disk, const BlockKey& key, const SharedBytes& bytes_of_patch) {
  if (!bytes_of_patch) return false;
  const auto patch = BlockPatch::parse(*bytes_of_patch);
  return patch && !disk.has_block(patch->base_of(key)) && !disk.has_block(key);
}

bool has_taken(const OwnDisk& disk, const WriteRows& write) {
  return std::ranges::all_of(write.rows, [&](const auto& one) {
    const auto stored = disk.row({write.volume, write.partition_key, one.first});
    return stored && merge(*stored, one.second) == *stored;
  });
}
}  // namespace

Digest128 digest_of(const RowPage& page) {
  CanonicalWriter w;
  w.u64(page.complete ? 1 : 0).u64(page.rows.size());
  for (const auto& [sort_key, row] : page.rows) w.bytes(sort_key).bytes(bytes_view(row.fingerprint()));
  return short_sha256(w.out());
}

Result<void> merge_into_store(Run& run, OwnDisk& disk, VolumeId volume, const Bytes& partition_key,
                              const std::vector<std::pair<Bytes, Row>>& states, Batch& batch, RowPositions* positions) {
  const auto floor = disk.floor(shard_of(volume, partition_key));
  for (const auto& [sort_key, state] : states) {
    RowKey key{volume, partition_key, sort_key};
    const auto stored = disk.row_for_round(key);
    if (!stored) {
      disk.changes.note_change(key);  // mounts must ask for it, and get it from the other owners
      return tl::unexpected(stored.error());
    }
    disk.observe(state);
    const bool is_in_batch = positions != nullptr && positions->contains(key);
    const Row& latest = is_in_batch ? batch.rows[positions->at(key)].second : *stored;
    Row merged = merge(FlooredRow{latest, floor}, FlooredRow{state, {}}, disk.dots.dates());
    if (has_dot_clash(merged)) run.count(&Counters::dot_clashes);
    if (merged == latest) continue;
    if (positions != nullptr) (*positions)[key] = batch.rows.size();
    batch.rows.emplace_back(std::move(key), std::move(merged));
  }
  return {};
}

bool has_unseen(const Row& row, const CausalContext& seen) {
  return std::any_of(row.versions.begin(), row.versions.end(), [&](const Version& v) { return !seen.has_seen(v); });
}

Result<bool> has_all(const OwnDisk& disk, const BlockSet& blocks) {
  for (const auto& hash : blocks.hashes) {
    auto here = disk.store.has_block(blocks.key(hash));
    if (!here || !*here) return here;
  }
  return true;
}

std::vector<NodeId> Replica::successors(ItemKind kind, std::uint16_t partition) const {
  const auto& head = ring_.placement.head();
  if (!ring_.placement.history().changing() || head.keeps(run_.config.self, kind, partition)) return {};
  if (!ring_.keeps(kind, partition) || run_.bug(PlantedBug::kKeepFromSuccessors)) return {};
  const auto keepers = head.keepers(kind, partition);
  return {keepers.begin(), keepers.end()};
}

bool Replica::is_kept_out(std::uint64_t origin, const Message& message, const WriteRows& write) {
  const ReturnTo to{message.from, message.id};
  std::vector<RowKey> keys;
  for (const auto& [sort_key, state] : write.rows) keys.push_back({write.volume, write.partition_key, sort_key});
  // A write may arrive twice. If only a claim answered the second one, its sender would think that nobody has it.
  if (const auto other = claims_.of(keys); other && !has_taken(disk_, write)) {
    if (!outranks({message.from, message.id}, {run_.config.self, *other})) {
      reply(origin, to, WriteRowsReply{{}, true});
      return true;
    }
    claims_.wait_for(*other, [this, message, until_ms = run_.now.mono_ms + message.ttl_ms] {
      if (run_.now.mono_ms < until_ms) write_rows(message, std::get<WriteRows>(message.body));
    });
    return true;
  }
  if (disk_.lacks(shard_of(write.volume, write.partition_key))) {
    refuse(origin, to, missing());
    return true;
  }
  WriteRowsReply found;
  for (std::size_t i = 0; i < keys.size(); ++i) {
    auto stored = disk_.row(keys[i]);
    if (!stored) {
      refuse(origin, to, std::move(stored).error());
      return true;
    }
    if (has_unseen(*stored, write.rows[i].second.context))
      found.unseen.emplace_back(keys[i].sort_key, std::move(*stored));
  }
  if (found.is_taken() || run_.bug(PlantedBug::kTakeUnseen)) return false;
  reply(origin, to, std::move(found));
  return true;
}

bool Replica::unpack(const Message& message, WriteRows& write) {
  const auto is_useless = [this](const NewBlock& block) { return lacks_base(disk_, block.key, block.patch); };
  if (std::ranges::none_of(write.blocks, is_useless) && unpack_values(run_, disk_, write)) return true;
  reply(run_.new_id(), {message.from, message.id}, missing_base());
  return false;
}

void Replica::write_rows(const Message& message, const WriteRows& write) {
  const auto origin = run_.new_id();
  const ReturnTo to{message.from, message.id};
  if (std::ranges::find(without_room_, to) != without_room_.end())
    return refuse(origin, to, {Errc::kNoSpace, "the disk of this host was full; free some space there"});
  if (write.exclusive && is_kept_out(origin, message, write)) return;
  Batch batch;
  if (auto merged = merge_into_store(run_, disk_, write.volume, write.partition_key, write.rows, batch); !merged) {
    return refuse(origin, to, merged.error());
  }
  for (const auto& block : write.blocks) {
    if (!run_.bug(PlantedBug::kCommitRowsAlone)) effects_.save_committed(origin, block);
    hint_block(batch, block.key, write.hint_for);
  }
  if (!run_.bug(PlantedBug::kForgetHint)) {
    // Only rows that changed: otherwise two such owners would hand a row to each other for ever.
    const auto heirs = successors(ItemKind::kRow, shard_of(write.volume, write.partition_key));
    for (const auto& [key, row] : batch.rows) {
      for (const auto owner : heirs) backlog_.keep_hint(batch, owner, key);
    }
    for (const auto owner : write.hint_for) {
      backlog_.keep_hints(batch, owner, write.volume, write.partition_key, write.rows);
    }
  }
  if (run_.bug(PlantedBug::kHalfBatch) && batch.rows.size() > 1) batch.rows.resize(1);
  save_rows(origin, to, write.sync, std::move(batch), [&write] {
    return std::vector<RowsOfKey>{{write.volume, write.partition_key, write.rows}};
  });
}

void Replica::take_over(const Message& message, const HandOver& hand_over) {
  const auto origin = run_.new_id();
  const ReturnTo to{message.from, message.id};
  Batch batch;
  RowPositions positions;
  for (const auto& write : hand_over.writes) {
    const auto merged = merge_into_store(run_, disk_, write.volume, write.partition_key, write.rows, batch, &positions);
    if (!merged) return refuse(origin, to, merged.error());
    for (const auto keeper : hand_over.hint_for) {
      if (!run_.bug(PlantedBug::kForgetHint))
        backlog_.keep_hints(batch, keeper, write.volume, write.partition_key, write.rows);
    }
    if (run_.bug(PlantedBug::kTakeOverFirst)) break;
  }
  std::function<std::vector<RowsOfKey>()> rows;
  if (!hand_over.is_copy) rows = [&hand_over] { return hand_over.writes; };
  save_rows(origin, to, hand_over.sync, std::move(batch), std::move(rows));
}

void Replica::save_rows(std::uint64_t origin, ReturnTo to, bool sync, Batch batch,
                        std::function<std::vector<RowsOfKey>()> rows) {
  effects_.on_save_failure(origin, [this, origin, to](const Error& error) {
    constexpr std::size_t kMostRemembered = 256;
    if (error.code == Errc::kNoSpace) without_room_.push_back(to);
    if (without_room_.size() > kMostRemembered) without_room_.pop_front();
    refuse(origin, to, error);
  });
  if (!run_.bug(PlantedBug::kAckBeforeSave)) effects_.save(origin, std::move(batch));
  if (run_.bug(PlantedBug::kConfirmStrangers)) rows = nullptr;
  const auto go_on = [this, origin, to, sync] { confirm(origin, to, sync, WriteRowsReply{}); };
  if (!gate_.has_leases() || !gate_.holds({origin, std::move(rows), to.node}, go_on)) go_on();
}

void Replica::read_row(const Message& message, const ReadRow& read) {
  const auto origin = run_.new_id();
  const ReturnTo to{message.from, message.id};
  const auto partition = shard_of(read.key.volume, read.key.partition_key);
  if (backlog_.holds_back(read.key, message.from, message.lacks_rows) && !read.to_restore)
    return refuse(origin, to, not_out_yet());
  if (backlog_.withholding.covers(read.key)) return reply(origin, to, ReadRowReply{.lacks = true});
  auto row = disk_.row(read.key);
  if (!row) return refuse(origin, to, std::move(row).error());
  ReadRowReply out;
  out.floor = disk_.floor(partition);
  out.lacks = disk_.lacks(partition);
  out.same = read.known && (row->fingerprint() == *read.known || run_.bug(PlantedBug::kSameUnseen));
  if (!out.same) out.row = std::move(*row);
  if (read.key.sort_key.empty()) {
    auto stat = disk_.store.stat(read.key.volume, read.key.partition_key);
    if (!stat) return refuse(origin, to, std::move(stat).error());
    out.stat = *stat;
  }
  reply(origin, to, std::move(out), &message.body);
}

void Replica::read_page(const Message& message, const ReadPage& read) {
  const auto origin = run_.new_id();
  const ReturnTo to{message.from, message.id};
  const auto partition = shard_of(read.volume, read.partition_key);
  if (backlog_.has_news()) return refuse(origin, to, not_out_yet());
  auto page = disk_.store.scan(read.volume, read.partition_key, read.from, read.limit);
  if (!page) return refuse(origin, to, std::move(page).error());
  const auto is_withheld = [&](const auto& row) {
    return backlog_.withholding.covers(RowKey{read.volume, read.partition_key, row.first});
  };
  if (ring_.bans.thefts() != 0 && std::ranges::any_of(page->rows, is_withheld))
    return refuse(origin, to, not_out_yet());
  auto stat = disk_.store.stat(read.volume, read.partition_key);
  if (!stat) return refuse(origin, to, std::move(stat).error());
  const bool same = read.known && (digest_of(*page) == *read.known || run_.bug(PlantedBug::kSameUnseen));
  ReadPageReply out{{}, *stat, same, disk_.floor(partition), disk_.lacks(partition)};
  if (!same) out.page = std::move(*page);
  reply(origin, to, std::move(out), &message.body);
}

bool Replica::unpack(const Message& message, WriteBlock& write) {
  if (!std::exchange(write.is_delta, false)) return true;
  auto bytes = apply_delta(disk_.store, write.key, *std::exchange(write.patch, nullptr));
  if (bytes) {
    write.bytes = std::move(*bytes);
    return true;
  }
  const bool confirms = run_.bug(PlantedBug::kTrustDelta);
  reply(run_.new_id(), {message.from, message.id}, confirms ? Body(WriteBlockReply{}) : Refusal{bytes.error()});
  return false;
}

void Replica::write_block(const Message& message, const WriteBlock& write) {
  const auto origin = run_.new_id();
  const ReturnTo to{message.from, message.id};
  effects_.on_save_failure(origin, [this, origin, to](const Error& error) { refuse(origin, to, error); });
  if (lacks_base(disk_, write.key, write.patch)) {
    if (run_.bug(PlantedBug::kConfirmWithoutBase)) return confirm(origin, to, write.sync, WriteBlockReply{});
    return reply(origin, to, missing_base());
  }
  effects_.save_block(origin, write.key, write.bytes, write.age_ms, write.patch, write.checksum);
  Batch batch;
  hint_block(batch, write.key, write.hint_for);
  effects_.save(origin, std::move(batch));
  confirm(origin, to, write.sync, WriteBlockReply{});
}

/// Adds hints for a block that this round saves: for `owners`, and for the successors of this node.
void Replica::hint_block(Batch& batch, const BlockKey& key, const std::vector<NodeId>& owners) {
  if (run_.bug(PlantedBug::kForgetBlockHint)) return;
  auto heirs = successors(ItemKind::kBlock, partition_of(key.volume, block_partition_key(key)));
  if (!heirs.empty() && disk_.store.has_block(key).value_or(false)) heirs.clear();
  for (const auto owner : heirs) backlog_.keep_hint(batch, owner, key);
  for (const auto owner : owners) backlog_.keep_hint(batch, owner, key);
}

void Replica::read_block(const Message& message, const ReadBlock& read) {
  const auto origin = run_.new_id();
  const ReturnTo to{message.from, message.id};
  // Anti-entropy alone asks for the age.
  if (read.with_age && net_.block_sender.is_left_to_hints(read.key)) return refuse(origin, to, not_out_yet());
  auto block = disk_.store.read_block(read.key, {});
  // A block that is corrupt here is as good as absent: another replica has it, and the hash tells.
  if (!block && !is_lost(block.error())) return refuse(origin, to, std::move(block).error());
  reply(origin, to, block ? net_.block_sender.answer(read, std::move(*block)) : ReadBlockReply{});
}

void Replica::sync_blocks(const Message& message, const SyncBlocks& sync) {
  const auto origin = run_.new_id();
  const ReturnTo to{message.from, message.id};
  const auto is_sound = [&](const Digest256& hash) { return disk_.store.get_block(sync.blocks.key(hash)).has_value(); };
  const auto here =
      sync.checks ? Result<bool>(std::ranges::all_of(sync.blocks.hashes, is_sound)) : has_all(disk_, sync.blocks);
  if (!here) return refuse(origin, to, here.error());
  confirm(origin, to, *here, SyncBlocksReply{*here});
}

void Replica::sync_store(const Message& message) {
  confirm(run_.new_id(), {message.from, message.id}, true, SyncStoreReply{run_.config.run});
}

void Replica::confirm(std::uint64_t origin, ReturnTo to, bool sync, Body body) {
  if (!sync || run_.bug(PlantedBug::kConfirmBeforeSync)) return reply(origin, to, std::move(body));
  auto then = [this, origin, to, body = std::move(body), receipts = net_.receipts.begin(to.node, to.id)] {
    reply(origin, to, body);
  };
  effects_.after_sync(origin, std::move(then), run_.now.mono_ms + ring_.patience_ms(to.node));
}

void Replica::reply(std::uint64_t origin, ReturnTo to, Body body, const Body* asked) {
  net_.send(origin, to.node, to.id, ring_.probe_ttl_ms(to.node, run_.config.request_timeout_ms), std::move(body),
            ring_.placement.head().id(), asked);
}

void Replica::refuse(std::uint64_t origin, ReturnTo to, Error error) {
  run_.count(&Counters::refused);
  reply(origin, to, Refusal{std::move(error)});
}

}  // namespace kinfs::cluster
