// Detects that RocksDB's files went back in time.
//
// RocksDB accepts a manifest that ends early, also one whose last record claims to be longer than the rest of the
// file. It would open an older state without an error, and then delete the tables that this state does not name. So
// a line beside the database records the manifest's name, its known length, the SHA-256 of that part, and the
// newest log. The line is written after these files were synced, so it never claims too much. A mark that a power
// cut damaged is ignored.
//
// Threading: any.
#pragma once

#include <mutex>
#include <string>

#include "storage/base/result.h"

namespace kinfs {

class ManifestMark {
 public:
  /// A mark for the database in `database`, kept in the file `mark`.
  ManifestMark(std::string database, std::string mark) : database_(std::move(database)), mark_(std::move(mark)) {}

  /// Fails with kCorrupt if the files are older than the mark. Call it before opening the database.
  Result<void> check() const;
  /// Writes the mark anew. Call it after the database was opened, and whenever its files may have changed. After a
  /// failure the older mark remains valid, or there is none.
  void renew();

 private:
  const std::string database_;
  const std::string mark_;
  std::mutex mutex_;
};

}  // namespace kinfs
