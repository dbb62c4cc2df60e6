// The names of the directories that a mount follows (row_cache.h). They tell that a name is absent, and give the order
// of a listing.
//
// Invariant: the list of a whole directory has the name of each row that the daemon has. It may have more.
//
// Threading: inside the strand.
#pragma once

#include <cstddef>
#include <functional>
#include <set>
#include <unordered_map>

#include "fs/rows/row_state.h"

namespace kinfs::fs {

class NameIndex {
 public:
  using Keys = std::set<Bytes>;  // sort keys

  /// A pass over the directory begins `now`. From now on its names are noted.
  void begin(const DirectoryId& id, Moment now);
  /// The daemon has this row, or may have it.
  void add(const RowId& id);
  /// The row, which was added, is followed, and has only markers. That holds until the next add().
  void hide(const RowId& id);
  /// A page that was asked for at `sent` has added all names with sort keys from `from` up to `next`. An empty `next`
  /// is the end of the directory. The directory is whole once its pages have come without a gap.
  void covered(const DirectoryId& id, Moment sent, const Bytes& from, const Bytes& next);
  /// Removes the names in such a range for which `is_absent` holds.
  void prune(const DirectoryId& id, const Bytes& from, const Bytes& next,
             const std::function<bool(const RowId&)>& is_absent);
  /// Returns the names of a whole directory; else null.
  const Keys* whole(const DirectoryId& id) const;
  /// Does the same, but leaves out the hidden rows. So a listing does not pass the markers of removed files.
  const Keys* listed(const DirectoryId& id) const;
  /// Forgets directories while there are too many names.
  void make_room();

 private:
  struct Directory {
    Moment since;
    Keys keys, listed;
    Bytes known_below;  // all names with lower sort keys are in `keys`
    bool is_whole = false;
  };
  std::unordered_map<DirectoryId, Directory, DirectoryHash> directories_;
  std::size_t names_ = 0;
};

}  // namespace kinfs::fs
