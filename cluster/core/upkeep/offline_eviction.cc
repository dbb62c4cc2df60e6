#include "cluster/core/upkeep/offline_eviction.h"

#include <algorithm>

#include "storage/model/record_codec.h"

namespace kinfs::cluster {
namespace {

/// Returns nullopt if the block is not in the store.
std::optional<std::uint32_t> size_of_block(const Reader& store, std::uint16_t partition, const BlockKey& key) {
  const auto bytes = block_key_bytes(key);
  const auto page = store.items(ItemKind::kBlock, partition, ByteView(bytes).substr(0, bytes.size() - 1), 1);
  if (!page || page->items.empty() || page->items.front().key != bytes) return std::nullopt;
  return page->items.front().bytes;
}

}  // namespace

/// While the members change, this host may be about to own blocks.
bool OfflineEviction::is_offline() const {
  const auto is_up = [this](NodeId node) { return !ring_.placement.head().roams(node) && ring_.peers.healthy(node); };
  return ring_.roams() && !ring_.placement.history().changing() && std::ranges::none_of(ring_.placement.hosts(), is_up);
}

void OfflineEviction::ask(std::optional<std::uint64_t> bytes) {
  wanted_bytes_ = bytes ? wanted_bytes_ + static_cast<std::int64_t>(*bytes) : 0;
  if (bytes) return;
  survey_.reset();
  spans_.clear();
}

void OfflineEviction::tick() {
  if (syncs_ || !is_busy() || !is_offline() || !room_.knows_files()) return;
  run_.tick_soon();
  if (spans_.empty()) {
    if (!survey_) survey_.emplace();
    if (!survey_->survey_some(run_, disk_)) return;
    spans_ = room_.order_of(*survey_);
    survey_.reset();
    using enum EvictedSpan::Part;
    std::erase_if(spans_, [](const EvictedSpan& one) { return one.part != kSpare && one.part != kInUse; });
  }
  if (!spans_.empty()) {
    // A file goes from its end, because the first span has the root that leads to the others.
    const auto is_of_other_file = [this](const EvictedSpan& one) {
      return one.first.file_id != spans_.front().first.file_id;
    };
    const auto last = std::prev(std::ranges::find_if(spans_, is_of_other_file));
    evict(last->first, last->partition);
    spans_.erase(last);
  }
  if (spans_.empty()) wanted_bytes_ = std::min<std::int64_t>(wanted_bytes_, 0);
}

std::set<BlockTree> OfflineEviction::sent_trees(const BlockKey& block) const {
  const auto& store = disk_.store;
  std::set<BlockTree> out;
  if (room_.is_pinned(block.file_id)) return out;
  for (const auto& ref : refs_of_file(store, block).value_or(std::vector<TreeRef>())) {
    if (is_of_past(ref) || ref.holder == kMemberHolder) continue;
    const bool is_open = !ref.holder.empty();
    if (is_open || store.has_hint(kJournal, ref.row) || store.has_hint(kWithheld, ref.row)) return {};
    if (ref.unused_since == 0 && refs_.in_use(ref)) out.insert(ref.tree);
  }
  return out;
}

void OfflineEviction::evict(const BlockKey& span, std::uint16_t partition) {
  const auto& store = disk_.store;
  Batch batch;
  std::int64_t bytes = 0;
  for (const auto& hash : blocks_of_trees(store, sent_trees(span), span).value_or(std::set<Digest256>())) {
    BlockKey key{span.volume, span.file_id, span.span, hash};
    if (store.has_hint(kJournal, key) || store.has_hint(kWithheld, key) || store.has_hint(kSpared, key)) return;
    const auto size = size_of_block(store, partition, key);
    if (!size) continue;
    bytes += *size;
    batch.erase_blocks.push_back(std::move(key));
  }
  if (batch.empty()) return;
  wanted_bytes_ -= bytes;
  effects_.save(run_.new_id(), std::move(batch));
  syncs_ = true;
  effects_.after_sync(run_.new_id(), [this] { syncs_ = false; });
}

}  // namespace kinfs::cluster
