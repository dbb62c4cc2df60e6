// Finds all blocks of a roaming host, and the order in which they make room (room.h).
//
// Threading: none.
#pragma once

#include <deque>
#include <map>

#include "cluster/core/disk/own_disk.h"

namespace kinfs::cluster {

/// Some or all blocks of one file in one span.
struct EvictedSpan {
  /// In the order in which they go.
  enum class Part : std::uint8_t {
    kUnwantedPast,  // both of the next two
    kUnwanted,      // see Node::evict()
    kPast,          // the old blocks that at most the history needs
    kSpare,         // of a file that is not in use
    kReplaced,      // of a file in use: the blocks that no present version needs
    kInUse,
  };
  BlockKey first;  // that has not had its turn
  std::uint16_t partition = 0;
  Part part = Part::kSpare;
  bool has(const BlockKey& key) const {
    return key.volume == first.volume && key.span == first.span && key.file_id == first.file_id;
  }
};

/// Returns nullopt if they cannot be read.
std::optional<std::vector<TreeRef>> refs_of_file(const Reader& store, const BlockKey& block);

class EvictionOrder {
 public:
  /// Reads for some milliseconds. Returns whether all blocks are found.
  bool survey_some(const Run& run, const OwnDisk& disk);
  /// Among the spare files, those go first of which only a part is here, then large before small, then old before new.
  /// The newest quarter of the room goes last, since programs may be reading it now.
  std::deque<EvictedSpan> take(const FileRanks& in_use, std::uint64_t room_bytes);

 private:
  struct File {
    std::uint64_t put_at = 0, bytes = 0;  // the latest of its blocks, and their sum
    bool has_past = false, is_fragment = false;
    std::tuple<int, std::int64_t, std::uint64_t> turn = {};
  };
  static File look_at(const Run& run, const OwnDisk& disk, const BlockKey& block);

  std::uint16_t partition_ = 0;
  Bytes after_;
  std::map<Bytes, File> files_;  // by id
  std::vector<std::pair<const File*, EvictedSpan>> spans_;
};

}  // namespace kinfs::cluster
