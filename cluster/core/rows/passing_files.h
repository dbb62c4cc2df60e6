// The small files whose blocks go ahead of those of a large one in the journal, the smallest file first
// (journal_sender.h).
//
// Only the memory knows them. A file that is not in this list goes in the order of the journal.
//
// Threading: none.
#pragma once

#include <cstdint>
#include <functional>
#include <map>
#include <optional>
#include <vector>

#include "storage/disk/store.h"

namespace kinfs::cluster {

/// Returns the entries of the journal for the blocks of `row`, in their order. Returns nullopt for a file of more than
/// one span, and if the blocks cannot be listed. Adds the number of its lookups to `looks`.
std::optional<std::vector<BlockHint>> journal_entries_of(const Reader& store, VolumeId volume, const Row& row,
                                                         std::size_t& looks);

/// Returns how many blocks a file may have to pass `waiting`, the first entries for blocks in the journal.
std::size_t most_passing_blocks(const std::vector<BlockHint>& waiting);

class PassingFiles {
 public:
  /// most_passing_blocks() needs no more entries.
  static constexpr std::size_t kWaitingBlocks = 512;
  /// The numbers of the first and the last entry of one put.
  struct Put {
    std::uint64_t first = 0, last = 0;
  };

  /// Does nothing if the put is in the list. If the list is full, its largest file goes.
  void add(Put put, std::vector<BlockHint> blocks);
  /// Returns the next block to send. Returns nullopt if all have had their turn, and for each fourth call, so that the
  /// large file goes on while a small one is saved again and again.
  std::optional<BlockHint> take_block();
  /// Takes a put out of the list whose blocks have had their turn, and are not under way any more.
  std::optional<Put> take_put(const std::function<bool(const BlockHint&)>& is_under_way);
  /// A block has not arrived: all blocks get another turn.
  void rewind() {
    for (auto& [first, file] : files_) file.taken = 0;
  }
  void clear() { files_.clear(); }

 private:
  struct File {
    Put put;
    std::vector<BlockHint> blocks;
    std::size_t taken = 0;
  };
  std::map<std::uint64_t, File> files_;  // by Put::first
  std::uint32_t turns_ = 0;
};

}  // namespace kinfs::cluster
