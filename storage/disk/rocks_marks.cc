#include "storage/disk/rocks_marks.h"

#include <limits>
#include <memory>
#include <set>

#include "storage/disk/rocks_errors.h"
#include "storage/disk/rocks_options.h"

namespace kinfs {
namespace {

constexpr std::uint64_t kAnyTime = std::numeric_limits<std::uint64_t>::max();
constexpr std::size_t kMarkKeyBytes = 9, kMarkHeadBytes = kMarkKeyBytes + 8;

Bytes mark_key(BlockMark mark) {
  Bytes out = "h";
  append_be64(out, static_cast<std::uint64_t>(mark));
  return out;
}

/// The latest block comes first.
Bytes mark_head(BlockMark mark, std::uint64_t first_put_at) {
  auto out = mark_key(mark);
  append_be64(out, ~first_put_at);
  return out;
}

std::vector<BlockMark> marks_in(const BlockKey& key, const BlockLocation& at) {
  if (at.first_put_at == 0) return {};
  auto out = at.anchors;
  out.push_back(mark_of(key.hash));
  return out;
}

}  // namespace

void RocksMarks::add(rocksdb::WriteBatch& out, rocksdb::ColumnFamilyHandle* family, const BlockKey& key,
                     const BlockLocation& at) {
  for (const auto mark : marks_in(key, at)) {
    out.Put(family, mark_key(mark), {});
    out.Put(family, mark_head(mark, at.first_put_at) + block_key_bytes(key), {});
  }
}

void RocksMarks::add(rocksdb::WriteBatch& out, rocksdb::ColumnFamilyHandle* family, ByteView key, ByteView entry) {
  const auto block = parse_block_key(key);
  const auto at = decode_location(entry);
  if (block && at) add(out, family, *block, *at);
}

void RocksMarks::drop(rocksdb::WriteBatch& out, const Entries& gone) const {
  std::set<BlockMark> marks;
  for (const auto& [key, at] : gone) {
    for (const auto mark : marks_in(key, at)) {
      out.Delete(family_, mark_head(mark, at.first_put_at) + block_key_bytes(key));
      marks.insert(mark);
    }
  }
  for (const auto mark : marks) {
    bool is_last = true;
    const bool is_read = scan(mark, kAnyTime, [&](const MarkedBlock& one) { return is_last = gone.contains(one.key); });
    if (is_read && is_last) out.Delete(family_, mark_key(mark));
  }
}

bool RocksMarks::scan(BlockMark mark, std::uint64_t before_at, const std::function<bool(MarkedBlock)>& goes_on) const {
  const auto end = mark_head(mark, 0);
  const rocksdb::Slice upper(end);
  auto options = iteration();
  options.iterate_upper_bound = &upper;
  const std::unique_ptr<rocksdb::Iterator> it(db_.NewIterator(options, family_));
  for (it->Seek(mark_head(mark, before_at - 1)); it->Valid(); it->Next()) {
    const auto entry = view(it->key());
    if (entry.size() < kMarkHeadBytes) return false;
    auto key = parse_block_key(entry.substr(kMarkHeadBytes));
    if (!key) return false;
    if (!goes_on({std::move(*key), ~read_be64(entry, kMarkKeyBytes)})) break;
  }
  return it->status().ok();
}

std::vector<MarkedBlock> RocksMarks::marked(BlockMark mark, std::uint64_t before_at) const {
  std::vector<MarkedBlock> out;
  rocksdb::PinnableSlice empty;
  if (before_at == 0 || !db_.Get(rocksdb::ReadOptions(), family_, mark_key(mark), &empty).ok()) return out;
  (void)scan(mark, before_at, [&out](MarkedBlock one) {
    out.push_back(std::move(one));
    return out.size() < Reader::kMostMarked;
  });
  return out;
}

bool RocksMarks::is_place_used(const RocksPatches::Stem& stem, const Entries& gone) const {
  bool is_used = false;
  const bool is_read = scan(mark_of(stem.hash), kAnyTime, [&](const MarkedBlock& one) {
    if (gone.contains(one.key)) return true;
    const auto at = index_(one.key);
    is_used = !at || (*at && (*at)->has_place_of(stem.at));
    return !is_used;
  });
  return is_used || !is_read;
}

}  // namespace kinfs
