// The writes to stored blocks of one file that are kept without the rest of these blocks. Private to fs/content.
//
// Threading: the owner's strand.
#pragma once

#include <cstdint>
#include <map>
#include <span>
#include <vector>

#include "storage/base/bytes.h"

namespace kinfs::fs {

class BlockEdits {
 public:
  /// The memory that an edit takes beside its bytes.
  static constexpr std::size_t kOverheadBytes = 64;

  struct Edit {
    std::size_t offset = 0;  // within its block
    Bytes bytes;
  };
  struct OfBlock {
    std::vector<Edit> edits;  // the oldest first
    std::size_t bytes = 0;    // of memory
  };

  void add(std::uint64_t block, std::size_t offset, ByteView bytes);
  /// Removes the edits of `block`, and returns them.
  std::vector<Edit> take(std::uint64_t block);
  /// Removes the edits of all blocks from `block` on.
  void erase_from(std::uint64_t block);
  /// Lays the edits of `block` over `out`, which holds its bytes from `from` on.
  void overlay(std::uint64_t block, std::size_t from, std::span<char> out) const;

  const std::map<std::uint64_t, OfBlock>& blocks() const { return blocks_; }
  /// These two return the memory that the edits take.
  std::size_t bytes() const { return bytes_; }
  std::size_t bytes_of(std::uint64_t block) const;

 private:
  std::map<std::uint64_t, OfBlock> blocks_;
  std::size_t bytes_ = 0;
};

}  // namespace kinfs::fs
