// How many subdirectories directories have, for st_nlink.
//
// No row stores the number, since two hosts that make one directory would both add to it. A mount counts while it reads
// the names, and adds its own changes. It reads at most one page for that alone. So a larger directory has no count
// until a program has listed it, and st_nlink is 1 meanwhile, which programs know as "not counted".
//
// Threading: inside the strand.
#pragma once

#include <unordered_map>

#include "fs/rows/row_state.h"

namespace kinfs::fs {

class Subdirectories {
 public:
  /// Returns st_nlink of a directory that is in `state`; nullopt if its first page must be read.
  std::optional<std::uint32_t> links(const DirectoryId& id, const DirectoryState& state, Moment now) const;
  /// Counts `page`, which begins at sort key `from`, and came with `stat`.
  void paged(const DirectoryId& id, const Bytes& from, const DirectoryPage& page, const PartitionStat& stat,
             Moment sent);
  /// This mount has put `change`, and the row is now `after`; null: unknown. `before`: the directory's stat until then.
  void put(const DirectoryId& id, const RowChange& change, const RowState* after, const PartitionStat& before);
  /// Others have changed the directory.
  void outdate(const DirectoryId& id);

 private:
  struct Count {
    std::optional<std::uint32_t> all;
    PartitionStat stat, first_stat;  // of `all`, and of the pass that is under way
    Moment counted;
    bool is_large = false;
    Bytes next;                // where the pass that is under way goes on
    std::uint32_t so_far = 0;  // of that pass
  };
  std::unordered_map<DirectoryId, Count, DirectoryHash> counts_;
};

}  // namespace kinfs::fs
