#include "cluster/core/upkeep/shedding.h"

#include <algorithm>

#include "cluster/core/upkeep/tree_refs.h"
#include "storage/model/record_codec.h"

namespace kinfs::cluster {

bool Shedding::set_duty(PastDuty duty) {
  const auto before = std::exchange(duty_, std::move(duty));
  if (duty_.is_tight) return false;
  if (!duty_.kept_from) shed_in_doubt_.clear();
  const auto still_helps = [this](NodeId node) { return duty_.kept_from && contains(duty_.roomier, node); };
  return before.is_tight || (before.kept_from && !std::ranges::all_of(before.roomier, still_helps));
}

bool Shedding::sheds(std::uint16_t partition) const {
  const auto is_roomier = [this](NodeId node) { return contains(duty_.roomier, node); };
  return duty_.kept_from && std::ranges::any_of(ring_.placement.head().owners(partition), is_roomier);
}

bool Shedding::is_beyond_room(const TreeRef& ref) const {
  if (!is_of_past(ref)) return false;
  const auto stamp = read_be64(ref.holder, kPastHolder.size());
  return stamp < duty_.kept_from.value_or(0) && !duty_.kept.contains(stamp);
}

std::optional<bool> Shedding::is_in_use(const BlockKey& key) {
  if (key.volume != kVolumeHome) return true;
  if (disk_.dots.lacks_any()) return std::nullopt;
  const BlockKey span{key.volume, key.file_id, key.span, {}};
  if (in_use_.round != run_.round() || in_use_.span != span)
    in_use_ = {run_.round(), span, blocks_in_use(disk_.store, span)};
  return in_use_.hashes ? std::optional(in_use_.hashes->contains(key.hash)) : std::nullopt;
}

bool Shedding::takes(const BlockKey& key) {
  const auto noted = shed_in_doubt_.find(key.file_id);
  const bool was_shed = noted != shed_in_doubt_.end() && noted->second.contains(read_be64(bytes_view(key.hash)));
  return is_in_use(key).value_or(!was_shed);
}

bool Shedding::gives(const BlockKey& key) {
  const bool is_changing = ring_.placement.history().changing();
  return is_in_use(key).value_or(is_changing) || (is_changing && disk_.age_of(key) < run_.config.reclaim_after_ms);
}

void Shedding::shed(BlockSet blocks) {
  left_ = std::move(blocks);
  ask_next();
}

void Shedding::vouch_for(const BlockSet& blocks) {
  if (blocks.file_id != left_.file_id || run_.bug(PlantedBug::kShedTogether)) return;
  asked_.cancel();
  left_ = {};
}

void Shedding::ask_next() {
  constexpr std::size_t kMostAsked = 64;  // an owner may read each block that it is asked about
  constexpr std::int64_t kAnswerMs = 5000;
  if (left_.hashes.empty()) return;
  const auto partition = partition_of(left_.volume, block_partition_key(left_.key({})));
  BlockSet blocks{left_.volume, left_.file_id, left_.span, {}};
  for (; !left_.hashes.empty() && blocks.hashes.size() < kMostAsked; left_.hashes.pop_back())
    blocks.hashes.push_back(left_.hashes.back());
  const auto answered = [this, blocks, layout = ring_.placement.head().id()](const Response<SyncBlocksReply>& got) {
    if (got && got->all && layout == ring_.placement.head().id()) return erase(blocks);
    if (asked_.empty()) ask_next();
  };
  for (const auto owner : ring_.placement.head().owners(partition)) {
    if (!contains(duty_.roomier, owner) || !ring_.peers.healthy(owner) || ring_.placement.history().changing())
      continue;
    net_.calls.ask(asked_, owner, SyncBlocks{.blocks = blocks, .checks = true}, {.wait_ms = kAnswerMs}, answered);
  }
  if (asked_.empty()) left_ = {};  // the reclaimer comes back to this file
}

/// A restore or a put may have come since the reclaimer has looked.
void Shedding::erase(const BlockSet& blocks) {
  constexpr std::size_t kMostDoubts = 1 << 20;
  if (doubts_ > kMostDoubts) {
    shed_in_doubt_.clear();
    doubts_ = 0;
  }
  Batch batch;
  for (const auto& hash : blocks.hashes) {
    auto key = blocks.key(hash);
    const auto is_used = is_in_use(key);
    if (is_used.value_or(false) || disk_.age_of(key) < run_.config.reclaim_after_ms) continue;
    if (!is_used.has_value()) doubts_ += shed_in_doubt_[key.file_id].insert(read_be64(bytes_view(hash))).second ? 1 : 0;
    batch.erase_blocks.push_back(std::move(key));
  }
  run_.count(&Counters::blocks_surrendered, batch.erase_blocks.size());
  effects_.save(run_.new_id(), std::move(batch));
  syncs_ = true;
  effects_.after_sync(run_.new_id(), [this] {
    syncs_ = false;
    ask_next();
  });
  asked_.cancel();
}

}  // namespace kinfs::cluster
