// Stands between RocksDB and the disk. It ends a compaction that would take the reserve, and RocksDB goes on as if that
// had not begun. Flushes and the manifest may use the reserve, and then the ballast.
//
// RocksDB's own limit (SstFileManager) goes by the size of the inputs, so it refuses just those compactions that would
// free the most. It also misses what other programs write meanwhile.
//
// Threading: any.
#pragma once

#include <rocksdb/env.h>
#include <rocksdb/listener.h>

#include <atomic>
#include <mutex>
#include <set>

#include "storage/disk/ballast.h"

namespace kinfs {

class RocksGuard : public rocksdb::EventListener {
 public:
  /// `ballast` must outlive the database of the data directory `path`. The database needs env() and this listener.
  RocksGuard(std::string path, Ballast& ballast);
  rocksdb::Env* env() const { return env_.get(); }

  /// Lets the compactions on the calling thread borrow the ballast, and ends them when `stops` is set. Holds until it
  /// is called with null.
  static void allow(const std::atomic<bool>* stops);
  /// Whether a compaction has failed because of the guard.
  static bool is_refusal(const rocksdb::Status& status);
  /// Whether a compaction of that family without allow() was refused since the last call. RocksDB repeats such a
  /// compaction each second.
  bool take_refusal(const std::string& family);

  void OnTableFileCreationStarted(const rocksdb::TableFileCreationBriefInfo& table) override;
  void OnBackgroundError(rocksdb::BackgroundErrorReason reason, rocksdb::Status* status) override;

 private:
  class File;
  class Files;
  /// `compacted`: the family, if a compaction writes the bytes.
  bool admits(std::uint64_t bytes, const std::string& compacted);

  const std::string path_;
  Ballast& ballast_;
  const std::unique_ptr<rocksdb::Env> env_;
  std::mutex mutex_;
  std::set<std::string> refused_;
};

}  // namespace kinfs
