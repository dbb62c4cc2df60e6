// The reads of one process for which ReadHistory has no room. Each shrinks to a few numbers, which still tell whether
// another mount has saved the file since. If these take too much room as well, one bit stays for each name, and all
// that other mounts have written under it counts as unseen. So a lack of memory may make a sibling, and never lets a
// save overwrite what its program has not seen.
//
// Threading: inside the strand.
#pragma once

#include <cstdint>
#include <optional>
#include <unordered_map>
#include <vector>

#include "fs/rows/row_state.h"

namespace kinfs::fs {

class OlderReads {
 public:
  /// The process has read the version with `facts` under `name`. `saved` has made the last bytes that this mount,
  /// `own`, has written upon it.
  void add(const RowId& name, const Facts& facts, const std::optional<EventId>& saved, const ClientBoot& own);
  /// Returns the version on which a save of `name`, which shows `now`, is to stand: one of `view` that the process
  /// knows, or else a stand-in without content. Returns nullopt if the process has surely not read the name.
  std::optional<Shown> base_for(const RowId& name, const View& view, const Shown& now, const ClientBoot& own) const;
  /// The process may have read any name.
  void mark_all() { marks_.assign(1, true); }
  /// Returns the memory in use.
  std::size_t bytes() const;
  /// Frees some memory. Returns false if there is none to free.
  bool shrink();

 private:
  struct Read {
    Save version;
    std::uint64_t content = 0, others = 0;  // digests: of the save that made the bytes; of the saves of other mounts
    std::uint64_t file = 0;                 // a digest of the identity; 0: unknown
  };
  std::unordered_map<std::uint64_t, Read> reads_;  // by RowHash
  std::vector<bool> marks_;                        // likewise; its size is a power of two, or zero
};

}  // namespace kinfs::fs
