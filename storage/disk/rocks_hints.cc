#include "storage/disk/rocks_hints.h"

#include <algorithm>
#include <memory>

#include "storage/disk/damage.h"
#include "storage/disk/rocks_errors.h"
#include "storage/disk/rocks_options.h"

namespace kinfs {

template <class AnyHint, class Key>
Result<std::vector<AnyHint>> RocksHints::list(HintKind kind, Result<Key> (*parse)(ByteView), NodeId target,
                                              std::uint64_t after, std::size_t limit) const {
  std::vector<AnyHint> out;
  if (limit == 0 || after == UINT64_MAX) return out;
  std::uint64_t floor = 0, lowered = 0;
  {
    const std::lock_guard lock(mutex_);
    lowered = floors_lowered_;
    if (const auto at = floors_.find({kind, target}); at != floors_.end()) floor = at->second;
  }
  if (floor == UINT64_MAX) return out;  // a journal asks for its blocks in each tick
  const Bytes end = hint_order_key(kind, target, UINT64_MAX) + '\0';
  const rocksdb::Slice upper = slice(end);
  auto options = iteration();
  options.iterate_upper_bound = &upper;
  const std::unique_ptr<rocksdb::Iterator> it(db_.NewIterator(options, family_));
  const std::uint64_t from = std::max(after + 1, floor);
  std::uint64_t first = UINT64_MAX;
  for (it->Seek(hint_order_key(kind, target, from)); it->Valid() && limit > 0; it->Next(), --limit) {
    const auto at = parse_hint_order_key(kind, view(it->key()));
    if (!at) return tl::unexpected<Error>(at.error());
    first = std::min(first, at->sequence);
    auto key = parse(view(it->value()));
    if (!key) return pass(std::move(key));
    out.push_back({at->target, at->sequence, std::move(*key)});
  }
  if (!it->status().ok()) return rocks_fail(it->status(), path_);
  // If no hint was added meanwhile, the first one found from the floor on is the new floor.
  const std::lock_guard lock(mutex_);
  if (floors_lowered_ == lowered && after < std::max<std::uint64_t>(floor, 1)) floors_[{kind, target}] = first;
  return out;
}

Result<std::vector<Hint>> RocksHints::hints(NodeId target, std::uint64_t after, std::size_t limit) const {
  return list<Hint>(HintKind::kRow, parse_row_key, target, after, limit);
}

Result<std::vector<BlockHint>> RocksHints::block_hints(NodeId target, std::uint64_t after, std::size_t limit) const {
  return list<BlockHint>(HintKind::kBlock, parse_block_key, target, after, limit);
}

/// Counts the hints. Unreadable ones are left out, so that everything else can be served.
void RocksHints::count_hints() {
  const std::unique_ptr<rocksdb::Iterator> it(db_.NewIterator(iteration(), family_));
  for (const HintKind kind : {HintKind::kRow, HintKind::kBlock}) {
    for (it->Seek(rocksdb::Slice(reinterpret_cast<const char*>(&kind), 1));
         it->Valid() && it->key()[0] == static_cast<char>(kind); it->Next()) {
      const auto at = parse_hint_order_key(kind, view(it->key()));
      if (at) ++counts_[at->target];
    }
    if (is_damage(it->status())) note_damage(path_, it->status().ToString());
  }
}

Result<std::uint64_t> RocksHints::hint_sequence(HintKind kind, NodeId target, ByteView key) const {
  Changes none;
  return sequence_of(hint_index_key(kind, target, key), none);
}

std::uint64_t RocksHints::hint_count(NodeId target) const {
  const std::lock_guard lock(mutex_);
  const auto it = counts_.find(target);
  return it == counts_.end() ? 0 : static_cast<std::uint64_t>(std::max<std::int64_t>(it->second, 0));
}

std::vector<NodeId> RocksHints::hint_targets() const {
  const std::lock_guard lock(mutex_);
  std::vector<NodeId> out;
  for (const auto& [target, count] : counts_) {
    if (count > 0) out.push_back(target);
  }
  return out;
}

Result<std::uint64_t> RocksHints::last_hint_sequence() const {
  const std::unique_ptr<rocksdb::Iterator> it(db_.NewIterator(iteration(), family_));
  std::uint64_t last = 0;
  for (const HintKind kind : {HintKind::kRow, HintKind::kBlock}) {
    // Jump from target to target: the last hint of each has its greatest sequence.
    it->Seek(hint_order_key(kind, NodeId{0}, 0));
    while (it->Valid() && !it->key().empty() && it->key()[0] == static_cast<char>(kind)) {
      const auto first = parse_hint_order_key(kind, view(it->key()));
      if (!first) return tl::unexpected<Error>(first.error());
      it->SeekForPrev(hint_order_key(kind, first->target, UINT64_MAX));
      if (!it->Valid()) break;
      const auto at = parse_hint_order_key(kind, view(it->key()));
      if (!at) return tl::unexpected<Error>(at.error());
      last = std::max(last, at->sequence);
      it->Next();
    }
    if (!it->status().ok()) return rocks_fail(it->status(), path_);
  }
  return last;
}

Result<std::uint64_t> RocksHints::sequence_of(const Bytes& index_key, Changes& changes) const {
  if (const auto it = changes.sequences.find(index_key); it != changes.sequences.end()) return it->second;
  rocksdb::PinnableSlice value;
  const auto status = db_.Get(rocksdb::ReadOptions(), family_, slice(index_key), &value);
  if (status.IsNotFound()) return 0;
  if (!status.ok()) return rocks_fail(status, path_);
  if (value.size() != 8) return fail(Errc::kCorrupt, path_ + ": a hint's index entry does not have 8 bytes");
  return read_be64(view(value));
}

Result<void> RocksHints::add_hint(rocksdb::WriteBatch& out, HintKind kind, NodeId target, std::uint64_t sequence,
                                  const Bytes& key, Changes& changes) const {
  const Bytes index_key = hint_index_key(kind, target, key);
  auto before = sequence_of(index_key, changes);
  if (!before) return pass(std::move(before));
  if (*before == sequence) return {};
  if (*before == 0) ++changes.counts[target];
  if (*before != 0) out.Delete(family_, hint_order_key(kind, target, *before));
  out.Put(family_, hint_order_key(kind, target, sequence), key);
  Bytes value;
  append_be64(value, sequence);
  out.Put(family_, index_key, value);
  changes.sequences[index_key] = sequence;
  return {};
}

Result<void> RocksHints::drop_hint(rocksdb::WriteBatch& out, HintKind kind, NodeId target, std::uint64_t sequence,
                                   const Bytes& key, Changes& changes) const {
  const Bytes index_key = hint_index_key(kind, target, key);
  auto before = sequence_of(index_key, changes);
  if (!before) return pass(std::move(before));
  if (*before != sequence || sequence == 0) return {};
  out.Delete(family_, hint_order_key(kind, target, sequence));
  out.Delete(family_, index_key);
  --changes.counts[target];
  changes.sequences[index_key] = 0;
  return {};
}

Result<void> RocksHints::gather_hints(rocksdb::WriteBatch& out, const Batch& batch, Changes& changes) const {
  const auto row = HintKind::kRow;
  const auto block = HintKind::kBlock;
  for (const Hint& h : batch.add_hints) {
    if (auto ok = add_hint(out, row, h.target, h.sequence, row_key_bytes(h.key), changes); !ok) return ok;
  }
  for (const BlockHint& h : batch.add_block_hints) {
    if (auto ok = add_hint(out, block, h.target, h.sequence, block_key_bytes(h.key), changes); !ok) return ok;
  }
  for (const Hint& h : batch.drop_hints) {
    if (auto ok = drop_hint(out, row, h.target, h.sequence, row_key_bytes(h.key), changes); !ok) return ok;
  }
  for (const BlockHint& h : batch.drop_block_hints) {
    if (auto ok = drop_hint(out, block, h.target, h.sequence, block_key_bytes(h.key), changes); !ok) return ok;
  }
  return {};
}

void RocksHints::note_hints(const Batch& batch, const Changes& changes) {
  if (changes.sequences.empty()) return;
  const std::lock_guard lock(mutex_);
  for (const auto& [target, more] : changes.counts) counts_[target] += more;
  if (batch.add_hints.empty() && batch.add_block_hints.empty()) return;
  ++floors_lowered_;
  const auto lower = [&](HintKind kind, NodeId target, std::uint64_t sequence) {
    const auto it = floors_.find({kind, target});
    if (it != floors_.end()) it->second = std::min(it->second, sequence);
  };
  for (const Hint& h : batch.add_hints) lower(HintKind::kRow, h.target, h.sequence);
  for (const BlockHint& h : batch.add_block_hints) lower(HintKind::kBlock, h.target, h.sequence);
}

}  // namespace kinfs
