#include "storage/disk/rocks_past.h"

#include <algorithm>
#include <memory>
#include <utility>

#include "storage/disk/checkpoint.h"
#include "storage/disk/rocks_errors.h"
#include "storage/disk/rocks_options.h"

namespace kinfs {
namespace {

// Comes and goes with the checkpoint, and lies next to it: a compaction rewrites all keys between those of one table.
constexpr ByteView kEndOfBlocksKey = "l";

}  // namespace

RocksPast::RocksPast(rocksdb::DB& db, rocksdb::ColumnFamilyHandle* family, const BlockFiles& blocks, std::string path)
    : db_(db), family_(family), blocks_(blocks), path_(std::move(path)) {}

Result<PastEntries> RocksPast::read(ByteView prefix, ByteView from, ScanLimit limit) const {
  Bytes end(prefix.substr(0, prefix.find_last_not_of('\xff') + 1));
  if (!end.empty()) ++end.back();
  const rocksdb::Slice upper = slice(end);
  auto options = iteration();
  if (!end.empty()) options.iterate_upper_bound = &upper;  // or a seek would pass over all erased keys that follow
  const std::unique_ptr<rocksdb::Iterator> it(db_.NewIterator(options, family_));
  PastEntries out;
  std::size_t bytes = 0;
  for (it->Seek(slice(std::max(prefix, from))); it->Valid(); it->Next()) {
    out.emplace_back(view(it->key()), view(it->value()));
    bytes += it->value().size();
    if (out.size() >= limit.rows || bytes >= limit.bytes) break;
  }
  if (!it->status().ok()) return rocks_fail(it->status(), path_);
  return out;
}

Bytes RocksPast::end_of_blocks() const {
  const auto [segment, offset] = blocks_.end();
  Bytes out;
  append_be64(out, segment);
  append_be64(out, offset);
  return out;
}

void RocksPast::add(rocksdb::WriteBatch& out, const Batch& batch) {
  for (const auto& [key, value] : batch.put_past) {
    out.Put(family_, key, value);
    if (key != kCheckpointKey) continue;
    out.Put(family_, slice(kEndOfBlocksKey), end_of_blocks());
    may_have_checkpoint_ = true;
  }
  for (const auto& key : batch.drop_past) out.Delete(family_, key);
}

void RocksPast::drop_checkpoint(rocksdb::WriteBatch& out) const {
  if (!may_have_checkpoint_) return;
  out.Delete(family_, slice(kCheckpointKey));
  out.Delete(family_, slice(kEndOfBlocksKey));
}

bool RocksPast::has_checkpoint_of_blocks() const {
  Bytes then;
  return db_.Get(rocksdb::ReadOptions(), family_, slice(kEndOfBlocksKey), &then).ok() && then == end_of_blocks();
}

}  // namespace kinfs
