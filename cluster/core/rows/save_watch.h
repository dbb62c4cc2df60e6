// Keeps temporary files off the line between a roaming host and the others.
//
// Programs save a file under a temporary name, and rename it a moment later. Rows cross that line in batches. A batch
// that ends between the two steps shows the temporary name on the other side until the next batch comes. So a batch
// waits a little while the newest name is young and still there. This changes when rows go, never which or in what
// order.
//
// Threading: none.
#pragma once

#include <cstdint>
#include <optional>

#include "storage/model/key.h"

namespace kinfs::cluster {

class SaveWatch {
 public:
  static constexpr std::int64_t kYoungMs = 30;
  static constexpr std::int64_t kMostWaitMs = 100;  // of one batch

  /// A client's put has changed that row. `was_live` and `is_live` are Row::is_live() before and after.
  void note(const RowKey& key, bool was_live, bool is_live, std::int64_t now_ms) {
    if (!was_live && is_live) {
      newest_ = key;
      young_until_ms_ = now_ms + kYoungMs;
    } else if (!is_live && key == newest_) {
      young_until_ms_ = 0;
    }
  }

  /// Whether a batch that is due now should wait. Each sender keeps its own `waits_since_ms`, at first empty.
  bool holds_back(std::optional<std::int64_t>& waits_since_ms, std::int64_t now_ms) const {
    if (!waits_since_ms) waits_since_ms = now_ms;
    if (now_ms < young_until_ms_ && now_ms - *waits_since_ms < kMostWaitMs) return true;
    waits_since_ms.reset();
    return false;
  }

 private:
  RowKey newest_;
  std::int64_t young_until_ms_ = 0;
};

}  // namespace kinfs::cluster
