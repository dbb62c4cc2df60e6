// See mem_store.h. Every change to a table goes through one of the few functions that also note how to take it
// back; apply() and put_block() then close the group.
#include "sim/mem_store.h"

#include <algorithm>
#include <set>

#include "storage/disk/checkpoint.h"
#include "storage/disk/damage.h"
#include "storage/model/record_codec.h"

namespace kinfs {
namespace {

std::string block_name(const BlockKey& key) { return "block " + to_hex(bytes_view(key.hash)); }

const Row& damaged_row() {
  static const Row row{{}, {Version{}}, {}};  // invalid: no context covers its version
  return row;
}
bool is_damaged(const Row& row) { return row.context.empty() && !row.versions.empty(); }
Row readable(const Row& row) { return is_damaged(row) ? Row{} : row; }
tl::unexpected<Error> damaged() { return fail(Errc::kCorrupt, "a stored row is damaged"); }
/// Returns the item of a stored row, as items() gives it.
Digest128 digest_of(ByteView name, const Row& row) {
  return is_damaged(row) ? item_digest(name) : item_digest(name, row);
}

}  // namespace

template <class Key>
std::uint64_t MemStore::HintTable<Key>::sequence_of(NodeId target, const Key& key) const {
  const auto it = by_key.find({target, key});
  return it == by_key.end() ? 0 : it->second;
}

template <class Key>
void MemStore::HintTable<Key>::move(NodeId target, const Key& key, std::uint64_t from, std::uint64_t to) {
  if (from != 0) --count[target];
  if (to != 0) ++count[target];
  if (from != 0) by_order.erase({target, from});
  if (to == 0) {
    by_key.erase({target, key});
  } else {
    by_order[{target, to}] = key;
    by_key[{target, key}] = to;
  }
}

// --- Reading ---

Result<Row> MemStore::get(const RowKey& key) const {
  const std::lock_guard lock(mutex_);
  const auto it = rows_.find(key);
  if (it != rows_.end() && is_damaged(it->second)) return damaged();
  return it == rows_.end() ? Row{} : it->second;
}

Result<RowPage> MemStore::scan(VolumeId volume, ByteView partition_key, ByteView from, ScanLimit limit) const {
  const std::lock_guard lock(mutex_);
  RowPage page;
  std::size_t bytes = 0;
  const auto inside = [&](const RowKey& k) { return k.volume == volume && k.partition_key == partition_key; };
  for (auto it = rows_.lower_bound(RowKey{volume, Bytes(partition_key), Bytes(from)});
       it != rows_.end() && inside(it->first); ++it) {
    if (!page.rows.empty() && (bytes >= limit.bytes || page.rows.size() >= limit.rows)) {
      page.complete = false;
      break;
    }
    if (is_damaged(it->second)) return damaged();
    bytes += scan_weight(it->first.sort_key, it->second);
    page.rows.emplace_back(it->first.sort_key, it->second);
  }
  return page;
}

Result<PartitionStat> MemStore::stat(VolumeId volume, ByteView partition_key) const {
  const std::lock_guard lock(mutex_);
  const auto it = stats_.find({volume, Bytes(partition_key)});
  return it == stats_.end() ? PartitionStat{} : it->second;
}

Result<std::vector<Hint>> MemStore::hints(NodeId target, std::uint64_t after, std::size_t limit) const {
  const std::lock_guard lock(mutex_);
  std::vector<Hint> out;
  for (auto it = hints_.by_order.upper_bound({target, after});
       it != hints_.by_order.end() && it->first.first == target && out.size() < limit; ++it) {
    out.push_back({target, it->first.second, it->second});
  }
  return out;
}

Result<std::vector<BlockHint>> MemStore::block_hints(NodeId target, std::uint64_t after, std::size_t limit) const {
  const std::lock_guard lock(mutex_);
  std::vector<BlockHint> out;
  for (auto it = block_hints_.by_order.upper_bound({target, after});
       it != block_hints_.by_order.end() && it->first.first == target && out.size() < limit; ++it) {
    out.push_back({target, it->first.second, it->second});
  }
  return out;
}

std::uint64_t MemStore::hint_count(NodeId target) const {
  const std::lock_guard lock(mutex_);
  const auto of = [&](const auto& table) {
    const auto it = table.count.find(target);
    return it == table.count.end() ? 0 : it->second;
  };
  return of(hints_) + of(block_hints_);
}

std::vector<NodeId> MemStore::hint_targets() const {
  const std::lock_guard lock(mutex_);
  std::set<NodeId> out;
  const auto add = [&](const auto& table) {
    for (const auto& [target, count] : table.count) {
      if (count > 0) out.insert(target);
    }
  };
  add(hints_);
  add(block_hints_);
  return {out.begin(), out.end()};
}

Result<std::uint64_t> MemStore::last_hint_sequence() const {
  const std::lock_guard lock(mutex_);
  std::uint64_t last = 0;
  for (const auto& [at, key] : hints_.by_order) last = std::max(last, at.second);
  for (const auto& [at, key] : block_hints_.by_order) last = std::max(last, at.second);
  return last;
}

Result<std::optional<NodeMeta>> MemStore::meta() const {
  const std::lock_guard lock(mutex_);
  return meta_;
}

Result<SharedBytes> MemStore::get_block(const BlockKey& key) const {
  SharedBytes bytes;
  {
    const std::lock_guard lock(mutex_);
    const auto it = blocks_.find(key);
    if (it == blocks_.end()) return fail(Errc::kNotFound, block_name(key) + " is not here");
    bytes = it->second.bytes;
  }
  if (sha256(*bytes) != key.hash) return fail(Errc::kCorrupt, block_name(key) + " does not match its hash");
  return bytes;
}

std::vector<MarkedBlock> MemStore::marked(BlockMark mark, std::uint64_t before_at) const {
  const std::lock_guard lock(mutex_);
  std::vector<MarkedBlock> out;
  for (auto it = marks_.lower_bound({mark, ~(before_at - 1), {}}); before_at != 0 && it != marks_.end(); ++it) {
    if (std::get<BlockMark>(*it) != mark || out.size() == kMostMarked) break;
    out.push_back({std::get<BlockKey>(*it), ~std::get<std::uint64_t>(*it)});
  }
  return out;
}

void MemStore::set_marks(const BlockKey& key, const Block& block, bool is_here) {
  for (const auto mark : block.marks) {
    if (is_here) marks_.emplace(mark, ~block.first_put_at, key);
    if (!is_here) marks_.erase({mark, ~block.first_put_at, key});
  }
}

Result<bool> MemStore::has_block(const BlockKey& key) const {
  const std::lock_guard lock(mutex_);
  return blocks_.contains(key);
}

ItemSum MemStore::sum(ItemKind kind, std::uint16_t partition) const {
  const std::lock_guard lock(mutex_);
  return sums_.root(kind, partition);
}

LeafSums MemStore::leaf_sums(ItemKind kind, std::uint16_t partition) const {
  const std::lock_guard lock(mutex_);
  return sums_.leaves(kind, partition);
}

Result<ItemPage> MemStore::items(ItemKind kind, std::uint16_t partition, ByteView after, std::size_t limit,
                                 const LeafSet& leaves) const {
  const std::lock_guard lock(mutex_);
  ItemPage page;
  std::size_t bytes = 0, looks = 0;
  const ShardRange range(partition);
  const auto collect = [&](const auto& keys, const auto& item_of) {
    for (auto it = keys.upper_bound(std::max(Bytes(after), range.begin)); it != keys.end() && it->first < range.end;
         ++it) {
      if (page.items.size() >= limit || bytes >= kItemPageBytes || looks >= kLooksPerItem * limit) {
        page.complete = false;
        return;
      }
      page.last = it->first;
      if (!leaves.test(leaf_of(it->first))) {
        ++looks;
        continue;
      }
      std::optional<Item> item = item_of(it->first, it->second);
      if (!item) continue;
      bytes += it->first.size();
      page.items.push_back(std::move(*item));
    }
  };
  if (kind == ItemKind::kRow) {
    collect(row_keys_, [&](const Bytes& bytes_of_key, const RowKey& key) -> std::optional<Item> {
      const auto found = rows_.find(key);
      if (found == rows_.end()) return std::nullopt;
      const auto& row = found->second;
      if (is_damaged(row)) return Item{.key = bytes_of_key, .digest = item_digest(bytes_of_key)};
      return Item{bytes_of_key, item_digest(bytes_of_key, row), row.is_grave() ? row.latest() : Hlc{}, row.oldest()};
    });
  } else {
    collect(block_keys_, [&](const Bytes& bytes_of_key, const BlockKey& key) -> std::optional<Item> {
      const auto found = blocks_.find(key);
      if (found == blocks_.end()) return std::nullopt;
      const auto size = static_cast<std::uint32_t>(found->second.bytes->size());
      return Item{bytes_of_key, item_digest(bytes_of_key), {}, {}, found->second.put_at, size};
    });
  }
  return page;
}

std::vector<RowKey> MemStore::row_keys() const {
  const std::lock_guard lock(mutex_);
  std::vector<RowKey> out;
  for (const auto& [key, row] : rows_) out.push_back(key);
  return out;
}

void MemStore::lose_rows(std::uint16_t partition) {
  const std::lock_guard lock(mutex_);
  std::erase_if(rows_, [&](const auto& entry) {
    return partition_of(entry.first.volume, entry.first.partition_key) == partition;
  });
  SumChanges left;
  for (const auto& [key, row] : rows_) {
    const Bytes name = row_key_bytes(key);
    left.add(leaf_id(ItemKind::kRow, name), {1, digest_of(name, row)});
  }
  for (const auto& [key, block] : blocks_) {
    const Bytes name = block_key_bytes(key);
    left.add(leaf_id(ItemKind::kBlock, name), {1, item_digest(name)});
  }
  sums_ = SumTrees();
  sums_.set(sums_.with(left));
  if (meta_) meta_ = after_damage(*meta_, {partition});
  undo_.clear();  // the remaining writes count as synced
  undo_ends_.clear();
}

bool MemStore::damage_row(const RowKey& key) {
  const std::lock_guard lock(mutex_);
  const auto it = rows_.find(key);
  if (it == rows_.end() || is_damaged(it->second)) return false;
  it->second = damaged_row();
  return true;
}

std::vector<BlockKey> MemStore::block_keys() const {
  const std::lock_guard lock(mutex_);
  std::vector<BlockKey> out;
  for (const auto& [key, bytes] : blocks_) out.push_back(key);
  return out;
}

Result<TreeRefPage> MemStore::tree_refs(ByteView prefix, ByteView after, std::size_t limit) const {
  const std::lock_guard lock(mutex_);
  TreeRefPage page;
  for (auto it = after.empty() ? refs_.lower_bound(Bytes(prefix)) : refs_.upper_bound(Bytes(after));
       it != refs_.end() && it->first.starts_with(prefix); ++it) {
    if (page.refs.size() >= limit) {
      page.complete = false;
      break;
    }
    page.refs.push_back(it->second);
  }
  return page;
}

Result<PastEntries> MemStore::past(ByteView prefix, ByteView from, ScanLimit limit) const {
  const std::lock_guard lock(mutex_);
  PastEntries out;
  std::size_t bytes = 0;
  for (auto it = past_.lower_bound(std::max(prefix, from)); it != past_.end() && it->first.starts_with(prefix); ++it) {
    out.emplace_back(*it);
    bytes += it->second.size();
    if (out.size() >= limit.rows || bytes >= limit.bytes) break;
  }
  return out;
}

std::optional<Bytes> MemStore::set_past(const Bytes& key, const std::optional<Bytes>& value) {
  auto before = past_.extract(key);
  if (value) past_.emplace(key, *value);
  return before ? std::optional(std::move(before.mapped())) : std::nullopt;
}

void MemStore::drop_checkpoint() {
  const Bytes key(kCheckpointKey);
  if (auto before = set_past(key, std::nullopt)) undo_.emplace_back(PastUndo{key, std::move(before)});
}

StoreUsage MemStore::usage() const {
  const std::lock_guard lock(mutex_);
  StoreUsage usage;
  usage.rows_estimate = rows_.size();
  usage.block_bytes = block_bytes_;
  usage.full = refusal_ && refusal_->code == Errc::kNoSpace;
  return usage;
}

// --- Writing ---

void MemStore::put_row(const RowKey& key, const Row& row, SumChanges& sums) {
  const auto [it, fresh] = rows_.try_emplace(key);
  Bytes name = row_key_bytes(key);
  const auto before = fresh ? std::nullopt : std::optional(digest_of(name, it->second));
  if (fresh) row_keys_.emplace(name, key);
  const auto after = item_digest(name, row);
  sums.note(ItemKind::kRow, std::move(name), before, after);
  undo_.emplace_back(RowUndo{key, fresh ? std::nullopt : std::optional<Row>(std::move(it->second))});
  it->second = row;
  if (key.sort_key.empty()) return;
  const PartitionStat stat = stat_of(row);
  const auto [at, first] = stats_.try_emplace({key.volume, key.partition_key});
  if (!first && stat <= at->second) return;
  undo_.emplace_back(StatUndo{at->first, first ? std::nullopt : std::optional(at->second)});
  at->second = stat;
}

void MemStore::erase_row(const RowKey& key, SumChanges& sums) {
  const auto it = rows_.find(key);
  if (it == rows_.end()) return;
  const Bytes name = row_key_bytes(key);
  sums.note(ItemKind::kRow, name, digest_of(name, it->second), std::nullopt);
  undo_.emplace_back(RowUndo{key, std::move(it->second)});
  rows_.erase(it);
  row_keys_.erase(name);
}

void MemStore::erase_block(const BlockKey& key, SumChanges& sums) {
  const auto it = blocks_.find(key);
  if (it == blocks_.end()) return;
  const Bytes name = block_key_bytes(key);
  sums.note(ItemKind::kBlock, name, item_digest(name), std::nullopt);
  block_bytes_ -= it->second.bytes->size();
  set_marks(key, it->second, false);
  undo_.emplace_back(BlockUndo{key, std::move(it->second)});
  blocks_.erase(it);
  block_keys_.erase(name);
}

void MemStore::set_sums(const SumChanges& changes) {
  if (auto before = sums_.set(sums_.with(changes)); !before.empty()) undo_.emplace_back(SumUndo{std::move(before)});
}

void MemStore::set_ref(const Bytes& key, const std::optional<TreeRef>& ref) {
  const auto it = refs_.find(key);
  undo_.emplace_back(RefUndo{key, it == refs_.end() ? std::nullopt : std::optional(it->second)});
  if (ref) {
    refs_.insert_or_assign(key, *ref);
  } else {
    refs_.erase(key);
  }
}

template <class Key>
void MemStore::set_hint(HintTable<Key>& table, NodeId target, const Key& key, std::uint64_t sequence) {
  const std::uint64_t before = table.sequence_of(target, key);
  if (before == sequence) return;
  table.move(target, key, before, sequence);
  undo_.emplace_back(HintUndo<Key>{target, key, before, sequence});
}

Result<void> MemStore::apply(const Batch& batch) {
  if (auto ok = check_batch(batch); !ok) return ok;
  const std::lock_guard lock(mutex_);
  if (refusal_) return tl::unexpected<Error>(*refusal_);
  SumChanges sums;
  for (const auto& [key, row] : batch.rows) put_row(key, row, sums);
  for (const RowKey& key : batch.erase_rows) erase_row(key, sums);
  for (const BlockKey& key : batch.erase_blocks) erase_block(key, sums);
  for (const auto& [leaf, more] : batch.sum_corrections) sums.add(leaf, more);
  set_sums(sums);
  for (const Hint& h : batch.add_hints) set_hint(hints_, h.target, h.key, h.sequence);
  for (const BlockHint& h : batch.add_block_hints) set_hint(block_hints_, h.target, h.key, h.sequence);
  for (const Hint& h : batch.drop_hints) {
    if (hints_.sequence_of(h.target, h.key) == h.sequence) set_hint(hints_, h.target, h.key, 0);
  }
  for (const BlockHint& h : batch.drop_block_hints) {
    if (block_hints_.sequence_of(h.target, h.key) == h.sequence) set_hint(block_hints_, h.target, h.key, 0);
  }
  for (const TreeRef& ref : batch.put_refs) set_ref(tree_ref_key(ref), ref);
  for (const TreeRef& ref : batch.drop_refs) set_ref(tree_ref_key(ref), std::nullopt);
  for (const auto& [key, value] : batch.put_past) undo_.emplace_back(PastUndo{key, set_past(key, value)});
  for (const auto& key : batch.drop_past) undo_.emplace_back(PastUndo{key, set_past(key, std::nullopt)});
  if (ends_checkpoint(batch)) drop_checkpoint();
  if (batch.meta) {
    undo_.emplace_back(MetaUndo{std::move(meta_)});
    meta_ = batch.meta;
  }
  undo_ends_.push_back(undo_.size());
  return {};
}

Result<void> MemStore::put_block(const BlockKey& key, const SharedBytes& bytes, std::uint64_t put_at, Checksum sum) {
  if (auto ok = check_block(key, bytes, sum); !ok) return ok;
  const std::lock_guard lock(mutex_);
  if (refusal_) return tl::unexpected<Error>(*refusal_);
  Block& place = blocks_[key];
  const bool same = place.bytes != nullptr && *place.bytes == *bytes;
  if (same && (place.put_at == 0 || place.put_at >= put_at)) return {};
  undo_.emplace_back(BlockUndo{key, place});
  if (place.bytes == nullptr) {
    block_bytes_ += bytes->size();
    const Bytes name = block_key_bytes(key);
    block_keys_.try_emplace(name, key);
    SumChanges sums;
    sums.note(ItemKind::kBlock, name, std::nullopt, item_digest(name));
    set_sums(sums);
    place.put_at = place.first_put_at = put_at;
    if (put_at != 0) {
      place.marks = outer_anchors(*bytes);
      place.marks.push_back(mark_of(key.hash));
      set_marks(key, place, true);
    }
  }
  if (place.put_at != 0) place.put_at = std::max(place.put_at, put_at);
  place.bytes = bytes;
  drop_checkpoint();
  undo_ends_.push_back(undo_.size());
  return {};
}

Result<void> MemStore::put_patch(const BlockKey& key, const SharedBytes& patch, std::uint64_t put_at, Checksum sum) {
  const bool is_new = !get_block(key);
  if (auto ok = Store::put_patch(key, patch, put_at, sum); !ok) return ok;
  const std::lock_guard lock(mutex_);
  if (!is_new) return {};
  auto& block = blocks_.at(key);
  block.patch = patch;
  set_marks(key, block, false);
  const bool is_marked = is_marked_as_patch(block.bytes->size());
  std::erase_if(block.marks, [&](BlockMark mark) { return !is_marked || mark != mark_of(key.hash); });
  set_marks(key, block, true);
  return {};
}

SharedBytes MemStore::patch_of(const BlockKey& key) const {
  const std::lock_guard lock(mutex_);
  const auto it = blocks_.find(key);
  return it == blocks_.end() ? nullptr : it->second.patch;
}

Result<void> MemStore::sync() {
  const std::lock_guard lock(mutex_);
  if (refusal_) return tl::unexpected<Error>(*refusal_);
  undo_.clear();
  undo_ends_.clear();
  return {};
}

// --- The disk ---

void MemStore::take_back(Undo& undo) {
  if (auto* row = std::get_if<RowUndo>(&undo)) {
    if (row->before) {
      rows_[row->key] = std::move(*row->before);
      row_keys_.try_emplace(row_key_bytes(row->key), row->key);
    } else {
      rows_.erase(row->key);
    }
  } else if (auto* stat = std::get_if<StatUndo>(&undo)) {
    if (stat->before) {
      stats_[stat->key] = *stat->before;
    } else {
      stats_.erase(stat->key);
    }
  } else if (auto* meta = std::get_if<MetaUndo>(&undo)) {
    meta_ = std::move(meta->before);
  } else if (auto* block = std::get_if<BlockUndo>(&undo)) {
    const auto it = blocks_.find(block->key);
    if (it != blocks_.end()) block_bytes_ -= it->second.bytes->size();
    if (it != blocks_.end()) set_marks(block->key, it->second, false);
    set_marks(block->key, block->before, true);
    if (block->before.bytes == nullptr) {
      blocks_.erase(it);
    } else {
      block_bytes_ += block->before.bytes->size();
      blocks_[block->key] = block->before;
      block_keys_.try_emplace(block_key_bytes(block->key), block->key);
    }
  } else if (auto* ref = std::get_if<RefUndo>(&undo)) {
    if (ref->before) {
      refs_.insert_or_assign(ref->key, *ref->before);
    } else {
      refs_.erase(ref->key);
    }
  } else if (auto* entry = std::get_if<PastUndo>(&undo)) {
    set_past(entry->key, entry->before);
  } else if (auto* sums = std::get_if<SumUndo>(&undo)) {
    sums_.set(sums->before);
  } else if (auto* hint = std::get_if<HintUndo<RowKey>>(&undo)) {
    hints_.move(hint->target, hint->key, hint->after, hint->before);
  } else if (auto* block_hint = std::get_if<HintUndo<BlockKey>>(&undo)) {
    block_hints_.move(block_hint->target, block_hint->key, block_hint->after, block_hint->before);
  }
}

void MemStore::lose_after(std::size_t keep) {
  if (keep >= undo_ends_.size()) return;
  const std::size_t floor = keep == 0 ? 0 : undo_ends_[keep - 1];
  while (undo_.size() > floor) {
    take_back(undo_.back());
    undo_.pop_back();
  }
  undo_ends_.resize(keep);
}

void MemStore::crash(bool lose_unsynced) {
  if (lose_unsynced) crash_keeping(0);
}

void MemStore::crash_keeping(std::size_t keep) {
  const std::lock_guard lock(mutex_);
  lose_after(keep);
  // The writes that the power cut spared are on disk now.
  undo_.clear();
  undo_ends_.clear();
}

std::size_t MemStore::unsynced() const {
  const std::lock_guard lock(mutex_);
  return undo_ends_.size();
}

std::vector<std::pair<std::size_t, BlockKey>> MemStore::unsynced_blocks() const {
  const std::lock_guard lock(mutex_);
  std::vector<std::pair<std::size_t, BlockKey>> out;
  for (std::size_t write = 0; write < undo_ends_.size(); ++write) {
    const std::size_t first = write == 0 ? 0 : undo_ends_[write - 1];
    const auto* block = first < undo_ends_[write] ? std::get_if<BlockUndo>(&undo_[first]) : nullptr;
    if (block != nullptr && block->before.bytes == nullptr) out.emplace_back(write, block->key);
  }
  return out;
}

Row MemStore::synced(const RowKey& key) const {
  const std::lock_guard lock(mutex_);
  for (const auto& undo : undo_) {
    const auto* change = std::get_if<RowUndo>(&undo);
    if (change != nullptr && change->key == key) return readable(change->before.value_or(Row{}));
  }
  const auto it = rows_.find(key);
  return it == rows_.end() ? Row{} : readable(it->second);
}

bool MemStore::synced(const BlockKey& key) const {
  const std::lock_guard lock(mutex_);
  for (const auto& undo : undo_) {
    const auto* change = std::get_if<BlockUndo>(&undo);
    if (change != nullptr && change->key == key) return change->before.bytes != nullptr;
  }
  return blocks_.contains(key);
}

template <class Key>
bool MemStore::hinted(const HintTable<Key>& table, const Key& key, bool synced) const {
  const auto certain = [&](NodeId target) {
    return std::none_of(undo_.begin(), undo_.end(), [&](const Undo& undo) {
      const auto* change = std::get_if<HintUndo<Key>>(&undo);
      return change != nullptr && change->target == target && change->key == key && change->before == 0;
    });
  };
  return std::any_of(table.by_key.begin(), table.by_key.end(), [&](const auto& entry) {
    const auto& [target, hinted_key] = entry.first;
    return hinted_key == key && (!synced || certain(target));
  });
}

bool MemStore::hinted(const RowKey& key, bool synced) const {
  const std::lock_guard lock(mutex_);
  return hinted(hints_, key, synced);
}

bool MemStore::hinted(const BlockKey& key, bool synced) const {
  const std::lock_guard lock(mutex_);
  return hinted(block_hints_, key, synced);
}

std::unique_ptr<MemStore> MemStore::copy() const {
  const std::lock_guard lock(mutex_);
  auto out = std::make_unique<MemStore>();
  out->rows_ = rows_;
  out->stats_ = stats_;
  out->blocks_ = blocks_;
  out->marks_ = marks_;
  out->refs_ = refs_;
  out->past_ = past_;
  out->sums_ = sums_;
  out->hints_ = hints_;
  out->block_hints_ = block_hints_;
  out->meta_ = meta_;
  out->block_bytes_ = block_bytes_;
  out->row_keys_ = row_keys_;
  out->block_keys_ = block_keys_;
  return out;
}

void MemStore::refuse_writes(std::optional<Error> error) {
  const std::lock_guard lock(mutex_);
  refusal_ = std::move(error);
}

bool MemStore::damage_block(const BlockKey& key) {
  const std::lock_guard lock(mutex_);
  const auto it = blocks_.find(key);
  if (it == blocks_.end() || it->second.bytes->empty()) return false;
  Bytes changed = *it->second.bytes;
  changed[changed.size() / 2] = static_cast<char>(changed[changed.size() / 2] ^ 1);
  it->second.bytes = share(std::move(changed));
  return true;
}

}  // namespace kinfs
