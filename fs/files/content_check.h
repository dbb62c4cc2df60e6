// Finds out whether all blocks of a version can be read, before that version takes the place of another one. It passes
// the mount's cache by, which may have a block that all disks have lost.
//
// Threading: inside the strand.
#pragma once

#include "fs/content/block_cache.h"

namespace kinfs::fs {

class ContentCheck {
 public:
  /// kStored: leaves are not fetched if their owners say that they have them. That misses damage which nobody has
  /// found.
  enum class Proof : std::uint8_t { kRead, kStored };
  ContentCheck(Client& client, BlockCache& cache, VolumeId volume, const BlockTree& tree, Proof proof);

  bool is_done() const { return left_.empty(); }
  /// Checks the next few blocks, and returns about how many bytes of the file they hold. Needs !is_done(). Fails with
  /// unreadable_content().
  Task<Result<std::uint64_t>> step();

 private:
  struct Block {
    int level = 0;
    std::uint64_t first_leaf = 0;
    Digest256 hash{};
  };
  BlockKey key_of(const Block& block) const;
  Task<Result<std::uint64_t>> open_node();

  Client& client_;
  BlockCache& cache_;
  const VolumeId volume_;
  const Bytes file_id_;
  const Proof proof_;
  std::vector<Block> left_;
};

/// Returns the error of Client::get_block in words about its file.
tl::unexpected<Error> unreadable_content(const Error& of_block);

}  // namespace kinfs::fs
