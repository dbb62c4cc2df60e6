#include "storage/disk/rocks_rows.h"

#include "storage/disk/rocks_errors.h"
#include "storage/disk/rocks_options.h"
#include "storage/model/record_codec.h"

namespace kinfs {
namespace {

/// Sees one family as it was when the cursor was made.
class RowCursor {
 public:
  RowCursor(const RocksRows::Tables& tables, rocksdb::ColumnFamilyHandle* family) : path_(tables.path) {
    auto options = iteration();
    options.iterate_upper_bound = &bound_;
    it_.reset(tables.db.NewIterator(options, family));
  }
  RowCursor(const RowCursor&) = delete;  // the iterator refers to its bound
  RowCursor& operator=(const RowCursor&) = delete;

  /// Returns the decoded value of a key; an empty one if there is none.
  template <class T>
  Result<T> read(const Bytes& key, Result<T> (*decode)(ByteView)) {
    seek(key, key + '\0');
    if (!it_->status().ok()) return rocks_fail(it_->status(), path_);
    return it_->Valid() ? decode(view(it_->value())) : T{};
  }

  Result<RowPage> page(const Bytes& prefix, ByteView from, ScanLimit limit) {
    Bytes end = prefix;
    end.back() = '\2';  // the prefix ends with 0 1
    RowPage out;
    std::size_t bytes = 0;
    for (seek(prefix + Bytes(from), std::move(end)); it_->Valid(); it_->Next()) {
      if (!out.rows.empty() && (bytes >= limit.bytes || out.rows.size() >= limit.rows)) {
        out.complete = false;
        break;
      }
      auto row = decode_row(view(it_->value()));
      if (!row) return pass(std::move(row));
      Bytes sort_key(view(it_->key()).substr(prefix.size()));
      bytes += scan_weight(sort_key, *row);
      out.rows.emplace_back(std::move(sort_key), std::move(*row));
    }
    if (!it_->status().ok()) return rocks_fail(it_->status(), path_);
    return out;
  }

 private:
  void seek(const Bytes& key, Bytes end) {
    end_ = std::move(end);
    bound_ = slice(end_);
    it_->Seek(key);
  }

  const std::string& path_;
  Bytes end_;
  rocksdb::Slice bound_;
  std::unique_ptr<rocksdb::Iterator> it_;
};

/// RocksDB makes no snapshots of a database that updates entries in place, as this one does with its sums. Iterators
/// serve as well, but they keep whole files from being deleted.
class FrozenRows final : public RowReader {
 public:
  explicit FrozenRows(std::shared_ptr<const RocksRows::Tables> tables) : tables_(std::move(tables)) {}

  Result<Row> get(const RowKey& key) const override { return rows_.read(row_key_bytes(key), decode_row); }
  Result<RowPage> scan(VolumeId volume, ByteView partition_key, ByteView from, ScanLimit limit) const override {
    return rows_.page(row_key_prefix(volume, partition_key), from, limit);
  }
  Result<PartitionStat> stat(VolumeId volume, ByteView partition_key) const override {
    return stats_.read(row_key_prefix(volume, partition_key), decode_stat);
  }

 private:
  const std::shared_ptr<const RocksRows::Tables> tables_;
  mutable RowCursor rows_{*tables_, tables_->rows}, stats_{*tables_, tables_->stats};
};

}  // namespace

Result<RowPage> RocksRows::scan(VolumeId volume, ByteView partition_key, ByteView from, ScanLimit limit) const {
  return RowCursor(*tables_, tables_->rows).page(row_key_prefix(volume, partition_key), from, limit);
}

std::unique_ptr<const RowReader> RocksRows::freeze() const { return std::make_unique<FrozenRows>(tables_); }

}  // namespace kinfs
