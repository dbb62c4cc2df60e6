// Zeros ahead of RocksDB's log. A sync of a file that has grown must write the journal of the file system too, which
// flushes the disk a second time. A sync of bytes that have replaced zeros need not.
//
// The zeros cost as many bytes again, so they are written only while small writes are synced often.
#pragma once

#include <atomic>
#include <chrono>
#include <cstdint>
#include <string>

#include "storage/base/descriptor.h"

namespace kinfs {

/// Threading: synced() on one thread at a time, and the other calls on the thread that writes the log.
class LogPadding {
 public:
  static constexpr std::uint64_t kBytes = 256 << 10;  // at most, behind the last record

  /// `path` is that of a new, empty log. Errors are ignored: the log works without zeros.
  explicit LogPadding(const std::string& path);
  /// Call it before so many bytes are appended.
  void before_append(std::uint64_t bytes);
  void synced();
  /// Cuts the zeros off. Call it before the log is closed, with the bytes that it has taken.
  void remove(std::uint64_t size);

 private:
  const Descriptor file_;
  std::atomic<std::uint64_t> size_ = 0;
  std::uint64_t zeros_end_ = 0;
  std::uint64_t synced_size_ = 0;
  std::chrono::steady_clock::time_point synced_at_;
  std::atomic<std::uint64_t> wanted_until_ = 0;  // a size
};

/// Cuts the zeros off the logs in the database's `folder`, which a crash has left. RocksDB would take a record that is
/// cut short before them for damage.
void remove_log_padding(const std::string& folder);

}  // namespace kinfs
