#include "cluster/core/rows/blocks.h"

#include <algorithm>

#include "cluster/core/rows/replica.h"

namespace kinfs::cluster {
namespace {
constexpr std::size_t kMostLost = 1000;    // that are remembered
constexpr std::int64_t kHopeMs = 10'000;   // for a host that does not answer
constexpr std::int64_t kPauseMs = 10'000;  // after that long without a block, the line may be another one

/// Returns the roaming keepers of `plan`, and leaves them out of it. They get blocks as hints, at the pace of their
/// lines.
std::vector<NodeId> take_out_roaming(const Ring& ring, std::uint16_t partition, Replication::Plan& plan) {
  std::vector<NodeId> out;
  for (auto i = plan.keepers; i-- > 0;) {
    const auto keeper = plan.preference[i];
    // With a stand-in for each absent laptop of a large team, each near host would keep each block.
    const bool gets_stand_in = !ring.peers.healthy(keeper) && !ring.placement.head().is_large();
    if (ring.roams() || !ring.is_far(keeper) || gets_stand_in || ring.placement.owns(keeper, partition)) continue;
    out.push_back(keeper);
    plan.preference.erase(plan.preference.begin() + static_cast<std::ptrdiff_t>(i));
    --plan.keepers;
  }
  return out;
}

/// Returns the owners in reach that can take a block for which this node has no room.
std::vector<NodeId> others_with_room(const Run& run, const Ring& ring, const OwnDisk& disk, std::uint16_t partition) {
  std::vector<NodeId> out;
  if (disk.works_alone(partition)) return out;
  for (const auto owner : ring.placement.head().owners(partition)) {
    if (owner != run.config.self && ring.peers.healthy(owner) && !ring.is_full(owner)) out.push_back(owner);
  }
  return out;
}

}  // namespace

void BlockCoordinator::put(const Asker& asker, PutBlockRequest request) {
  run_.count(&Counters::blocks_put);
  lost_.erase(request.key);
  replicate(asker, request, !ring_.is_full(run_.config.self));
}

/// A copy is kept here by an owner, or by who must keep a hint: for the keepers `here`, or for later ones.
void BlockCoordinator::save_here(const PutBlockRequest& request, std::vector<NodeId> here, Replication::Plan& plan) {
  const auto all = ring_.placement.head().owners(partition_of(request.key.volume, block_partition_key(request.key)));
  if (!plan.self_keeps && std::ranges::all_of(all, std::bind_front(&Ring::is_full, &ring_)))
    here.insert(here.end(), all.begin(), all.end());
  const auto hint_all = [key = request.key, this](Batch& batch, const std::vector<NodeId>& owners) {
    for (const auto owner : owners) backlog_.keep_hint(batch, owner, key);
  };
  if (plan.self_keeps || !here.empty())
    effects_.save_block(plan.id, request.key, request.bytes, 0, request.patch, request.checksum);
  Batch batch;
  hint_all(batch, here);
  effects_.save(plan.id, std::move(batch));
  plan.keep_hints = [this, hint_all, key = request.key, bytes = request.bytes](std::uint64_t origin,
                                                                               const std::vector<NodeId>& owners) {
    effects_.save_block(origin, key, bytes);  // does nothing where it is stored already
    Batch hints;
    hint_all(hints, owners);
    effects_.save(origin, std::move(hints));
  };
}

void BlockCoordinator::replicate(const Asker& asker, const PutBlockRequest& request, bool has_room) {
  const auto self = run_.config.self;
  const auto id = run_.new_id();
  const auto partition = partition_of(request.key.volume, block_partition_key(request.key));
  auto plan = replication_.plan(id, ItemKind::kBlock, partition, request.options.sync);
  plan.held = run_.hold(kOperationBytes + request.bytes->size());
  if (!has_room) plan.needs_one_of = others_with_room(run_, ring_, disk_, partition);
  const bool saves = plan.needs_one_of.empty();  // without another host, this disk has the last word

  const auto roaming = take_out_roaming(ring_, partition, plan);
  auto here = replication_.hinted_here(plan.preference, plan.keepers);
  here.insert(here.end(), roaming.begin(), roaming.end());
  if (saves) {
    save_here(request, std::move(here), plan);
  } else {
    if (std::exchange(plan.self_keeps, false) && !ring_.is_full(self)) here.push_back(self);
    plan.hints = std::move(here);
  }

  WriteBlock write{request.key, request.bytes, request.options.sync, {}, 0, request.patch};
  write.checksum = request.checksum;
  if (!write.patch && !disk_.works_alone(partition) && ring_.placement.hosts().size() > 1 + roaming.size()) {
    write.patch = net_.block_sender.delta_of_new(request.key, *request.bytes);
    write.is_delta = write.patch != nullptr;
  }
  plan.body = [write = std::move(write)](std::vector<NodeId> hint_for) -> Body {
    auto out = write;
    out.hint_for = std::move(hint_for);
    return out;
  };
  const auto takes_it = [this](NodeId owner) { return !ring_.is_full(owner); };
  const auto owners = ring_.placement.head().owners(partition);
  const bool is_elsewhere =
      !plan.self_keeps && (plan.needs_one_of.size() == 1 || std::ranges::count_if(owners, takes_it) == 1);
  plan.answer = [this, asker, is_elsewhere](std::uint64_t origin, bool degraded) {
    net_.answer(origin, asker, BlockStored{degraded, is_elsewhere});
  };
  plan.fail = [this, asker, request, partition, saves](const Error& error) {
    if (saves && error.code == Errc::kNoSpace && !others_with_room(run_, ring_, disk_, partition).empty())
      return replicate(asker, request, /*has_room=*/false);  // the disk has filled since it was measured
    net_.answer(run_.new_id(), asker, error);
  };
  replication_.begin(std::move(plan));
  if (request.options.sync && saves) {
    effects_.after_sync(id, [this, id] { replication_.confirmed_here(id); });
  } else {
    replication_.confirmed_here(id);
  }
}

void BlockCoordinator::get(const Asker& asker, const GetBlockRequest& request) {
  run_.count(&Counters::blocks_got);
  auto here = disk_.store.read_block(request.key, request.range);
  if (here) {
    lost_.erase(request.key);
    net_.answer(run_.new_id(), asker, BlockFound{*here, request.range != BlockRange{}});
    return room_.was_read(request.key);
  }
  if (!ring_.roams()) return begin(asker, request.key, is_lost(here.error()));
  if (run_.now.mono_ms - fetched_ms_ > kPauseMs) window_.restart();
  queued_.push_back({asker, request.key, is_lost(here.error())});
  begin_queued();
}

void BlockCoordinator::begin_queued() {
  // Reads that are bound to fail do not wait for each other.
  const auto is_paced = [this](const auto& entry) {
    return std::ranges::any_of(entry.second.asked.peers(),
                               [this](NodeId node) { return ring_.is_far(node) && ring_.peers.healthy(node); });
  };
  while (!queued_.empty()) {
    const auto paced = static_cast<std::size_t>(std::count_if(under_way_.begin(), under_way_.end(), is_paced));
    if (!window_.is_open(paced * BlockTree::kLeafBytes)) return;
    const auto next = std::move(queued_.front());
    queued_.pop_front();
    if (run_.now.mono_ms < next.asker.deadline_ms) begin(next.asker, next.key, next.is_lacked_here);
  }
}

void BlockCoordinator::begin(const Asker& asker, const BlockKey& key, bool is_lacked_here) {
  const auto id = run_.new_id();
  UnderWay op{asker, key};
  const auto partition = partition_of(key.volume, block_partition_key(key));
  if (is_lacked_here) op.without.push_back(run_.config.self);
  // Healthy ones first, then those that are suspected since a moment: suspicion may be wrong, and a block has no other
  // source.
  for (const bool healthy : {false, true}) {
    const auto order = ring_.placement.preference(ItemKind::kBlock, partition).nodes;
    for (auto it = order.rbegin(); it != order.rend(); ++it) {
      const bool may_answer = *it != run_.config.self && !ring_.peers.is_away_for(*it, kHopeMs);
      if (may_answer && ring_.peers.healthy(*it) == healthy) op.left.push_back(*it);
    }
  }
  if (ring_.roams() && !op.left.empty()) {  // the last ones are asked first
    std::ranges::stable_partition(
        op.left, [this, near = op.left.back()](NodeId node) { return !ring_.is_neighbour(node, near); });
  }
  under_way_.emplace(id, std::move(op));
  ask_next(id);
}

void BlockCoordinator::ask_next(std::uint64_t id) {
  auto& op = under_way_.at(id);
  if (op.left.empty()) {
    auto owners = ring_.placement.owners(partition_of(op.key.volume, block_partition_key(op.key)));
    if (std::ranges::any_of(owners, std::bind_front(&Ring::is_full, &ring_)))  // any host may keep it for them
      owners.assign(ring_.placement.hosts().begin(), ring_.placement.hosts().end());
    for (const auto node : disk_.not_compared()) {
      if (!contains(owners, node)) owners.push_back(node);
    }
    const bool lost = OwnerQuorum{owners, static_cast<std::uint32_t>(owners.size())}.met_by(op.without);
    if (lost && lost_.size() < kMostLost) lost_.insert(op.key);
    net_.answer(id, op.asker,
                lost ? Error{Errc::kCorrupt, "block " + to_hex(bytes_view(op.key.hash)) + " is on none of its hosts"}
                     : Error{Errc::kUnavailable, "no host that has block " + to_hex(bytes_view(op.key.hash)) +
                                                     " can be reached; see 'kinfs status'"});
    under_way_.erase(id);
    return;
  }
  net_.block_sender.fetch(op.asked, op.left.back(), {op.key}, {.outlasts_suspicion = true, .hears_late = true},
                          std::bind_front(&BlockCoordinator::fetched, this, id));
  op.left.pop_back();
}

void BlockCoordinator::fetched(std::uint64_t id, const BlockSender::Fetched& got) {
  auto& op = under_way_.at(id);
  if (!got || !got->bytes) {
    if (got.is_late) return;  // the next host has been asked
    if (got) op.without.push_back(got.from);
    return ask_next(id);
  }
  const auto& reply = *got;
  const auto partition = partition_of(op.key.volume, block_partition_key(op.key));
  lost_.erase(op.key);
  net_.answer(id, op.asker, BlockFound{reply.bytes});
  if (ring_.keeps(ItemKind::kBlock, partition) && !ring_.is_full(run_.config.self) &&
      room_.may_keep(op.key)) {  // read repair
    const auto repair = run_.new_id();
    run_.count(&Counters::repairs);
    effects_.save_block(repair, op.key, reply.bytes);
    // Another laptop has spared it. If this is a restore, its row must not reach the near hosts alone.
    const auto lacks_it = [&](NodeId owner) { return contains(op.without, owner) && !ring_.is_full(owner); };
    if (ring_.roams() && ring_.placement.head().roams(got.from) &&
        std::ranges::any_of(ring_.placement.head().owners(partition), lacks_it)) {
      Batch entry;
      backlog_.keep_hint(entry, kJournal, op.key);
      effects_.save(repair, std::move(entry));
    }
  }
  fetched_ms_ = run_.now.mono_ms;
  // A delta does not show how long a whole block would take.
  if (!reply.delta_of) window_.answered(reply.bytes->size(), got.took_ms);
  under_way_.erase(id);
  begin_queued();
}

void BlockCoordinator::sync(const Asker& asker, const BlockSet& blocks) {
  const auto id = run_.new_id();
  const auto partition = partition_of(blocks.volume, block_partition_key(blocks.key({})));
  // A disk that has much to write takes longer than a healthy host does to answer: all of the asker's patience but what
  // it takes to tell it.
  const std::int64_t timeout_ms = run_.config.request_timeout_ms;
  const auto patience_ms = std::max(asker.deadline_ms - run_.now.mono_ms - timeout_ms, timeout_ms);
  auto owners = ring_.placement.owners(partition);
  Syncing op{asker, {}, {}, ring_.placement.write_quorums(partition), partition};
  auto own = blocks;
  auto theirs = blocks;
  if (disk_.works_alone(partition)) {  // the owners answer only for the blocks that are not here
    own.hashes.clear();
    theirs.hashes.clear();
    for (const auto& hash : blocks.hashes) (disk_.has_block(blocks.key(hash)) ? own : theirs).hashes.push_back(hash);
    if (theirs.hashes.empty()) {
      owners.clear();
      op.quorums.clear();
    }
    owners.push_back(run_.config.self);
    op.quorums.push_back({{run_.config.self}, 1});
  }
  const auto synced = [this, id](NodeId owner, bool has_them) {
    if (has_them) syncing_.at(id).confirmed.push_back(owner);
    settle_sync(id);
  };
  for (const auto owner : owners) {
    if (owner == run_.config.self) {
      if (!has_all(disk_, own).value_or(false)) continue;
      net_.calls.sync_here(op.asked, patience_ms, [synced](const Outcome& got) { synced(got.from, !got.error); });
    } else if (ring_.peers.healthy(owner)) {
      net_.calls.ask(op.asked, owner, SyncBlocks{theirs}, {.id = id, .wait_ms = patience_ms, .ttl_ms = timeout_ms},
                     [synced](const auto& got) { synced(got.from, got && got->all); });
    }
  }
  syncing_.emplace(id, std::move(op));
  settle_sync(id);
}

void BlockCoordinator::settle_sync(std::uint64_t id) {
  const auto& op = syncing_.at(id);
  // Putting the blocks again would bring none to a full owner.
  const auto suffice = [&](const std::vector<NodeId>& hosts) {
    return met_by(op.quorums, hosts) ||
           (!ring_.placement.reading().roams(run_.config.self) && ring_.is_held(op.partition, hosts));
  };
  const bool enough = suffice(op.confirmed);
  auto at_most = op.asked.peers();
  at_most.insert(at_most.end(), op.confirmed.begin(), op.confirmed.end());
  if (!enough && suffice(at_most)) return;
  net_.answer(id, op.asker, BlocksSynced{enough});
  syncing_.erase(id);
}

bool BlockCoordinator::syncs_before(std::uint64_t id) const {
  return std::any_of(syncing_.begin(), syncing_.end(), [id](const auto& entry) { return entry.first < id; });
}

void BlockCoordinator::tick() {
  net_.block_sender.tick();
  begin_queued();
}

}  // namespace kinfs::cluster
