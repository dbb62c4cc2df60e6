// Reads the files of a store's database without RocksDB, for exports and salvages. It writes nothing.
//
// RocksDB itself needs the manifest and the end of each table, and its iterators stop at a damaged page in any table.
// A page of a small table spans a wide range of keys, so it would hide the sound entries of all other tables there.
// RocksDB's repair changes the files, and brings replaced entries back without a word.
//
// This reader joins all tables and logs by the sequences of their entries. The manifest only tells which files count,
// and what a lost table may have held. Without it, all files count.
//
// The indexes of all tables, and the entries of all logs, are in memory. Threading: one thread at a time.
#pragma once

#include "storage/disk/raw_log.h"
#include "storage/disk/rocks_offline.h"

namespace kinfs {

class RawFiles {
 public:
  /// `path` is the data directory. Fails as read_what_is_left() does, and with kCorrupt if there is no table or log.
  static Result<RawFiles> open(const std::string& path, LogEnd log_end);

  using Visit = std::function<void(ByteView key, ByteView value, Trust trust)>;
  /// Visits the newest entry of each key that begins with `prefix`, ascending, unless it is a deletion. Returns false
  /// if damage may hide such entries. Never says Trust::kOutdated. `visit` may call this object.
  bool scan(RawFamily family, ByteView prefix, const Visit& visit) const;
  /// Does the same for one key.
  bool find(RawFamily family, ByteView key, const Visit& visit) const;
  /// Whether the manifest or a part of a log is lost. Any entry may then be missing or outdated, whatever scan() says.
  bool has_lost_writes() const { return has_lost_writes_; }
  /// Whether a damaged record of a log still shows a put of a key that ends with `key`. No sum can tell that, since it
  /// was in the same record. Only for keys of less than 128 bytes, with `bytes_before` more in front.
  bool has_damaged_put(RawFamily family, ByteView key, std::size_t bytes_before = 0) const;
  /// Reads all tables.
  bool is_sound() const;
  /// Returns the last error of a read that was no damage, although scan() had to take it for that.
  const Result<void>& failure() const { return failure_; }

 private:
  class Merge;
  class LogCut;
  Result<void> read_logs(const std::map<std::uint64_t, std::string>& paths, RawManifest manifest, LogCut cut);

  std::vector<RawTable> tables_;
  std::map<RawFamily, std::shared_ptr<RawTable::Page>> logs_;
  Bytes damaged_records_;
  bool has_lost_writes_ = false;
  mutable Result<void> failure_;
};

}  // namespace kinfs
