#include "storage/disk/rocks_rows.h"

#include "storage/disk/rocks_errors.h"
#include "storage/disk/rocks_options.h"
#include "storage/model/record_codec.h"

namespace kinfs {

template <class T>
Result<T> RocksRows::read(rocksdb::ColumnFamilyHandle* family, ByteView key, Result<T> (*decode)(ByteView)) const {
  rocksdb::ReadOptions options;
  options.snapshot = snapshot_.get();
  rocksdb::PinnableSlice value;
  const auto status = tables_.db.Get(options, family, slice(key), &value);
  if (status.IsNotFound()) return T{};
  if (!status.ok()) return rocks_fail(status, tables_.path);
  return decode(view(value));
}

Result<Row> RocksRows::get(const RowKey& key) const { return read(tables_.rows, row_key_bytes(key), decode_row); }

Result<PartitionStat> RocksRows::stat(VolumeId volume, ByteView partition_key) const {
  return read(tables_.stats, row_key_prefix(volume, partition_key), decode_stat);
}

Result<RowPage> RocksRows::scan(VolumeId volume, ByteView partition_key, ByteView from, ScanLimit limit) const {
  const Bytes prefix = row_key_prefix(volume, partition_key);
  Bytes end = prefix;
  end.back() = '\2';  // the prefix ends with 0 1
  const auto upper = slice(end);
  auto options = iteration();
  options.iterate_upper_bound = &upper;
  options.snapshot = snapshot_.get();
  const std::unique_ptr<rocksdb::Iterator> it(tables_.db.NewIterator(options, tables_.rows));
  RowPage page;
  std::size_t bytes = 0;
  for (it->Seek(prefix + Bytes(from)); it->Valid(); it->Next()) {
    if (!page.rows.empty() && (bytes >= limit.bytes || page.rows.size() >= limit.rows)) {
      page.complete = false;
      break;
    }
    auto row = decode_row(view(it->value()));
    if (!row) return pass(std::move(row));
    Bytes sort_key(view(it->key()).substr(prefix.size()));
    bytes += scan_weight(sort_key, *row);
    page.rows.emplace_back(std::move(sort_key), std::move(*row));
  }
  if (!it->status().ok()) return rocks_fail(it->status(), tables_.path);
  return page;
}

std::unique_ptr<const RowReader> RocksRows::freeze() const {
  auto out = std::make_unique<RocksRows>(*this);
  out->snapshot_.reset(tables_.db.GetSnapshot(), std::bind_front(&rocksdb::DB::ReleaseSnapshot, &tables_.db));
  return out;
}

}  // namespace kinfs
