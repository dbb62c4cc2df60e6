// Limits the bytes of blocks that are under way to or from a roaming host, whose line may be thin.
//
// All other messages wait behind these blocks. So the window begins with one block, doubles with each quick round
// trip, and shrinks when blocks take long. Make a new one after a pause: the host may be on another line by then.
//
// Threading: none.
#pragma once

#include <algorithm>
#include <cstddef>
#include <cstdint>

#include "storage/model/version.h"

namespace kinfs::cluster {

class BlockWindow {
 public:
  static constexpr std::size_t kLeastBytes = BlockTree::kLeafBytes;
  static constexpr std::size_t kMostBytes = 4 << 20;

  /// Whether one more block may go.
  bool is_open(std::size_t bytes_under_way) const { return bytes_under_way < bytes_; }
  /// Whether blocks have gone quickly.
  bool has_grown() const { return bytes_ > kLeastBytes; }
  /// A block was confirmed `took_ms` after it was sent.
  void confirmed(std::size_t bytes, std::int64_t took_ms) {
    if (took_ms < kQuickMs) bytes_ = std::min(bytes_ + bytes, kMostBytes);
    if (took_ms > 2 * kQuickMs) bytes_ = std::max(bytes_ - std::min(bytes_, bytes), kLeastBytes);
  }

 private:
  static constexpr std::int64_t kQuickMs = 400;
  std::size_t bytes_ = kLeastBytes;
};

}  // namespace kinfs::cluster
