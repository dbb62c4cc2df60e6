// The callbacks that RocksDB gets.
//
// Threading: any; RocksDB calls them from its own threads too.
#pragma once

#include <rocksdb/listener.h>
#include <rocksdb/merge_operator.h>

#include <algorithm>
#include <cstring>
#include <memory>
#include <string>
#include <utility>

#include "storage/disk/damage.h"
#include "storage/disk/manifest_mark.h"
#include "storage/model/record_codec.h"

namespace kinfs {

/// Whether bytes have changed, or the disk no longer returns them. A full disk, or too many open files, is no
/// damage.
inline bool is_damage(const rocksdb::Status& status) {
  return status.IsCorruption() ||
         (status.IsIOError() && status.ToString().find(std::strerror(EIO)) != std::string::npos);
}

/// Merges two encoded PartitionStats into the greater one.
class LatestChange : public rocksdb::AssociativeMergeOperator {
 public:
  bool Merge(const rocksdb::Slice&, const rocksdb::Slice* existing, const rocksdb::Slice& value, std::string* out,
             rocksdb::Logger*) const override {
    const auto a = existing != nullptr ? decode_stat(ByteView(existing->data(), existing->size())) : PartitionStat{};
    const auto b = decode_stat(ByteView(value.data(), value.size()));
    if (!a || !b) return false;  // becomes Status::Corruption
    *out = encode_stat(std::max(*a, *b));
    return true;
  }
  const char* Name() const override { return "kinfs.LatestChange"; }
};

/// Renews the mark after each change of the set of tables, and notes damage.
class MarkKeeper : public rocksdb::EventListener {
 public:
  MarkKeeper(std::shared_ptr<ManifestMark> mark, std::string path) : mark_(std::move(mark)), path_(std::move(path)) {}
  void OnFlushCompleted(rocksdb::DB*, const rocksdb::FlushJobInfo&) override { mark_->renew(); }
  void OnCompactionCompleted(rocksdb::DB*, const rocksdb::CompactionJobInfo&) override { mark_->renew(); }
  void OnBackgroundError(rocksdb::BackgroundErrorReason reason, rocksdb::Status* status) override {
    // Only compactions read; all other background jobs only write.
    const bool reads = reason == rocksdb::BackgroundErrorReason::kCompaction;
    if (status->IsCorruption() || (reads && is_damage(*status))) note_damage(path_, status->ToString());
  }

 private:
  const std::shared_ptr<ManifestMark> mark_;
  const std::string path_;
};

}  // namespace kinfs
