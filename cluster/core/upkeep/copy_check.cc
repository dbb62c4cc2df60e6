#include "cluster/core/upkeep/copy_check.h"

#include <algorithm>

#include "storage/model/record_codec.h"

namespace kinfs::cluster {
namespace {

// An owner answers nobody else while it reads them.
constexpr std::size_t kRowsCheckedAtOnce = 128, kBlocksCheckedAtOnce = 32;
constexpr std::int64_t kCheckWaitsMs = 5000;

NodeId take_last(std::vector<NodeId>& nodes) {
  const auto last = nodes.back();
  nodes.pop_back();
  return last;
}

}  // namespace

CopyCheck::Owners CopyCheck::owners_in_reach(Shard shard) const {
  const auto all = ring_.placement.head().owners(shard);
  Owners out(all.rbegin(), all.rend());
  std::erase_if(out, [this](NodeId owner) { return !ring_.peers.healthy(owner); });
  return out;
}

bool CopyCheck::step() {
  run_.tick_soon();
  if (!asked_.empty()) return false;
  const auto end =
      std::min(items_.size(), next_ + (kind_ == ItemKind::kRow ? kRowsCheckedAtOnce : kBlocksCheckedAtOnce));
  std::vector<BlockSet> sets;
  for (; next_ < end; ++next_) {
    const auto& name = items_[next_].key;
    if (kind_ == ItemKind::kRow) {
      if (const auto key = parse_row_key(name)) ask(*key, owners_of(*key));
    } else if (const auto key = parse_block_key(name)) {
      if (sets.empty() || sets.back().key(key->hash) != *key)
        sets.push_back({key->volume, key->file_id, key->span, {}});
      sets.back().hashes.push_back(key->hash);
    }
  }
  for (const auto& blocks : sets) ask(blocks, owners_of(blocks.key({})));
  return asked_.empty() && next_ == items_.size();
}

template <class Write>
void CopyCheck::give(const Bytes& key, const Write& write, Owners left) {
  if (left.empty()) return unconfirmed_.push_back(key);
  const auto owner = take_last(left);
  net_.calls.ask(asked_, owner, write, {.least_wait_ms = kCheckWaitsMs}, [this, key, write, left](const Outcome& got) {
    if (!got) give(key, write, left);
  });
}

void CopyCheck::ask(const RowKey& key, Owners left) {
  const auto row = disk_.row(key);
  if (!row && !is_lost(row.error())) unconfirmed_.push_back(row_key_bytes(key));
  if (!row || !row->is_live() || backlog_.withholding.covers(key)) return;
  if (left.empty()) {
    auto owners = owners_of(key);
    std::erase_if(owners, [&](NodeId owner) { return backlog_.holds_back(key, owner); });
    const WriteRows write{key.volume, key.partition_key, {{key.sort_key, *row}}, /*sync=*/true};
    return give(row_key_bytes(key), write, std::move(owners));
  }
  const auto owner = take_last(left);
  const auto answered = [this, key, left, versions = row->versions](const Response<ReadRowReply>& got) {
    const auto is_seen = [&](const Version& version) { return got->row.context.has_seen(version); };
    if (!got || !(got->same || std::ranges::all_of(versions, is_seen))) ask(key, left);
  };
  net_.calls.ask(asked_, owner, ReadRow{key, row->fingerprint()}, {}, answered);
}

void CopyCheck::ask(const BlockSet& blocks, Owners left) {
  if (left.empty()) {
    if (blocks.hashes.size() == 1) return give(blocks.key(blocks.hashes.front()));
    // An owner denies the whole set for one block.
    for (const auto& hash : blocks.hashes)
      ask(BlockSet{blocks.volume, blocks.file_id, blocks.span, {hash}}, owners_of(blocks.key(hash)));
    return;
  }
  const auto owner = take_last(left);
  net_.calls.ask(asked_, owner, SyncBlocks{.blocks = blocks, .checks = true}, {.least_wait_ms = kCheckWaitsMs},
                 [this, blocks, left](const Response<SyncBlocksReply>& got) {
                   if (!got || !got->all) ask(blocks, left);
                 });
}

void CopyCheck::give(const BlockKey& key) {
  const auto bytes = disk_.store.get_block(key);
  if (!bytes && !is_lost(bytes.error())) unconfirmed_.push_back(block_key_bytes(key));
  if (!bytes) return;
  auto owners = owners_of(key);
  std::erase_if(owners, std::bind_front(&Ring::is_full, &ring_));
  give(block_key_bytes(key), WriteBlock{key, *bytes, /*sync=*/true, {}, disk_.age_of(key)}, std::move(owners));
}

}  // namespace kinfs::cluster
