// Reads a data directory (rocks_store.h) that no daemon uses. It opens no file for writing, so the directory may lie
// on a read-only or failing disk. A damaged database is read as far as possible (raw_files.h).
//
// Threading: one thread at a time.
#pragma once

#include <functional>
#include <memory>
#include <string>
#include <vector>

#include "storage/base/result.h"
#include "storage/model/records.h"

namespace kinfs {

class RawFiles;
struct BlockLocation;

/// The state of an entry of the database after damage.
enum class Trust : std::uint8_t {
  kSound,
  kDoubtful,  // its bytes are right, but a lost entry may have replaced or removed it
  kOutdated,  // a lost entry has done that
  kDamaged,   // each of its bytes may be wrong, those of the key too
};

/// How far the logs count. A power cut leaves unsynced writes in any order, so a version may be there without its
/// blocks.
enum class LogEnd : std::uint8_t {
  kLastRecord,
  kLostBlock,  // before the first unsynced block that is gone (rocks_order.h)
  kPowerCut,   // also at the first gap behind the last known sync (log_mark.h), which may hide such a block
};

class OfflineStore {
 public:
  /// No daemon can open the directory while the object lives. Fails with kFormat for a foreign directory or an unknown
  /// format, with kAccess, with kBusy if a daemon uses it, and with kCorrupt if no file of the database is left.
  static Result<std::unique_ptr<OfflineStore>> open(const std::string& path, LogEnd end = LogEnd::kLastRecord);
  /// The same for a caller that has claimed the directory (data_directory.h).
  static Result<std::unique_ptr<OfflineStore>> open_claimed(const std::string& path, LogEnd end);
  virtual ~OfflineStore() = default;

  virtual const RawFiles& files() const = 0;
  /// Fails with kNotFound if no node has run on the directory.
  virtual Result<NodeMeta> meta() const = 0;
  /// False if meta() may return an earlier state of the record, because a later one is damaged or lost.
  virtual bool has_latest_meta() const = 0;
  /// A row that is damaged, or may be lost, is empty.
  virtual std::pair<Row, Trust> get(const RowKey& key) const = 0;
  /// These two answer as those of Reader (store.h).
  virtual Result<PartitionStat> stat(VolumeId volume, ByteView partition_key) const = 0;
  virtual Result<Bytes> get_block(const BlockKey& key) const = 0;
  /// Fails with kCorrupt unless that entry of the index leads to bytes with this hash.
  virtual Result<Bytes> block_at(const BlockLocation& at, const Digest256& hash) const = 0;
  using Visit = std::function<void(const RowKey&, const Row&, Trust)>;
  /// Visits the rows whose stored keys (record_codec.h) begin with `prefix`, which names at least the partition. A
  /// damaged row is empty. Returns false if rows are damaged or may be missing.
  virtual bool each_row(ByteView prefix, const Visit& visit) const = 0;
  /// The same with keys and rows as they are stored.
  virtual bool each_stored_row(ByteView prefix, const std::function<void(ByteView, ByteView, Trust)>& visit) const = 0;
};

}  // namespace kinfs
