#include "cluster/core/rows/commit.h"

#include <algorithm>

#include "storage/model/page_sums.h"

namespace kinfs::cluster {
namespace {

/// Whether the write needs just these owners, and has no host that could stand in for one.
bool goes_to(const Replication::Plan& plan, const std::vector<NodeId>& owners) {
  return plan.preference.size() == plan.keepers && plan.quorums.size() == 1 &&
         std::ranges::is_permutation(plan.quorums.front().owners, owners);
}

bool is_sound(const Reader& store, const NewBlock& block) {
  return block.patch ? store.takes_patch(block.key, *block.patch, block.checksum)
                     : has_hash(*block.bytes, block.key.hash, block.checksum);
}

}  // namespace

std::optional<Commit> Commit::of(const Run& run, const Ring& ring, const OwnDisk& disk, const Replication& replication,
                                 const Replication::Plan& plan, const PutRequest& request) {
  Commit out;
  if (!request.has_blocks()) return out;
  if (!plan.sync || !votes(plan.quorums, run.config.self)) return std::nullopt;
  out.owners_ = plan.quorums.front().owners;
  out.blocks_ = PutRequest(request).take_blocks();
  // A disk that is too full for blocks may still take the rows.
  const auto is_full = [&](NodeId owner) {
    return owner == run.config.self ? disk.store.usage().full : ring.peers.is_full(owner);
  };
  if (!goes_to(plan, out.owners_) || out.blocks_.size() > kMaxBlocksOfCommit ||
      std::ranges::any_of(out.owners_, is_full))
    return std::nullopt;
  for (auto& block : out.blocks_) {
    const auto partition = partition_of(block.key.volume, block_partition_key(block.key));
    const auto own = replication.plan(plan.id, ItemKind::kBlock, partition, plan.sync);
    if (!goes_to(own, out.owners_) || !is_sound(disk.store, block)) return std::nullopt;
    if (block.patch) block.bytes = nullptr;
    for (const auto keeper : own.preference) {
      if (!contains(out.owners_, keeper)) out.hints_.emplace_back(keeper, block.key);
    }
  }
  return out;
}

void Commit::save(Run& run, Backlog& backlog, Effects& effects, std::uint64_t origin, Batch& batch) const {
  run.count(&Counters::blocks_put, blocks_.size());
  for (const auto& block : blocks_) effects.save_committed(origin, block);
  for (const auto& [keeper, key] : hints_) backlog.keep_hint(batch, keeper, key);
}

void Commit::hint_owner(Backlog& backlog, NodeId keeper, Batch& batch) const {
  if (!contains(owners_, keeper)) return;
  for (const auto& block : blocks_) backlog.keep_hint(batch, keeper, block.key);
}

std::vector<NewBlock> Commit::to_send(const Reader& store, bool are_whole) const {
  auto out = blocks_;
  for (auto& block : out) {
    if (!are_whole || !block.patch) continue;
    block.bytes = read_patched(store, block.key, *block.patch);
    if (block.bytes) block.patch = nullptr;
  }
  return out;
}

std::size_t Commit::bytes() const {
  std::size_t out = 0;
  for (const auto& block : blocks_) out += block.payload()->size();
  return out;
}

}  // namespace kinfs::cluster
