// Turns a status of RocksDB into an error in our words. `path` is the data directory.
//
// Threading: any.
#pragma once

#include <fmt/format.h>
#include <rocksdb/status.h>

#include <string>

#include "storage/base/result.h"
#include "storage/disk/damage.h"
#include "storage/disk/data_directory.h"
#include "storage/disk/rocks_hooks.h"

namespace kinfs {

inline Error error_of(const rocksdb::Status& status, const std::string& path) {
  const std::string said = status.ToString();
  if (status.IsNoSpace())
    return {Errc::kNoSpace, fmt::format("{}: the disk is full; free some space ({})", path, said)};
  if (status.IsCorruption()) {
    return {Errc::kCorrupt, fmt::format("{}: its database is damaged: {}. Nothing was deleted. {}. Otherwise {}", path,
                                        said, kBeginEmpty, kSalvageAdvice)};
  }
  if (status.IsIOError()) return {Errc::kIo, fmt::format("{}: {}", path, said)};
  return {Errc::kInternal, fmt::format("{}: {}", path, said)};
}

/// Returns the error of a write or sync. Only a corruption counts as damage on disk.
inline tl::unexpected<Error> write_fail(const rocksdb::Status& status, const std::string& path) {
  if (status.IsCorruption()) note_damage(path, status.ToString());
  return tl::unexpected<Error>(error_of(status, path));
}

/// Returns the error of a read, and notes damage on disk.
inline tl::unexpected<Error> rocks_fail(const rocksdb::Status& status, const std::string& path) {
  if (is_damage(status)) note_damage(path, status.ToString());
  return tl::unexpected<Error>(error_of(status, path));
}

}  // namespace kinfs
