// Asks the own daemon whether it waits for its disk.
//
// A daemon whose disk stands still is as silent as one that is stopped or hangs. So a thread of its own answers this
// one question, on a second socket: one byte for each connection (daemon/serve/disk_watch.h).
//
// Threading: none.
#pragma once

#include <cstdint>
#include <string>

#include "storage/base/descriptor.h"

namespace kinfs::cluster {

/// The second socket has the path of the first one, and this ending.
inline constexpr const char* kDiskSocketEnding = ".disk";
inline constexpr char kDiskStalls = '1';
inline constexpr char kDiskWorks = '0';

class DiskQuestion {
 public:
  explicit DiskQuestion(const std::string& daemon_socket) : path_(daemon_socket + kDiskSocketEnding) {}

  /// Reads the answer to the last question, and asks again if `is_wanted` or the disk stalls. Never blocks. Call it
  /// a few times a second.
  void look(std::int64_t now_ms, bool is_wanted);
  /// Returns the last answer. False too if the daemon cannot be asked, or has not answered for a second.
  bool stalls() const { return stalls_; }

 private:
  const std::string path_;
  Descriptor asked_;  // while the answer is due
  std::int64_t asked_ms_ = 0;
  bool stalls_ = false;
};

}  // namespace kinfs::cluster
