// Which rows this mount has put without fsync: those that fsync of a directory must put again.
//
// Bounded: of a directory with many such rows, all rows count. When there are too many directories, all are forgotten,
// and from then on any directory may have some.
//
// Threading: inside the strand.
#pragma once

#include <cstdint>
#include <set>
#include <string>
#include <unordered_map>
#include <unordered_set>

#include <deque>
#include <vector>
#include "fs/rows/row_state.h"
#include "storage/base/lru_map.h"

namespace kinfs::fs {

class UnsyncedRows {
 public:
  /// Rows of one directory.
  struct Rows {
    std::set<std::string> names;
    bool all = false;
    bool empty() const { return names.empty() && !all; }
  };

  /// Row `name` of directory `id` was put, and is on disk at W when `synced`.
  void put(const DirectoryId& id, const std::string& name, bool synced);
  /// Returns and forgets the rows that a sync of `id` has to put. The caller gives back those that it could not put.
  Rows take(const DirectoryId& id);
  void give_back(const DirectoryId& id, const Rows& rows);
  /// All rows of `id` were put again; `since`: losses() as of the beginning.
  void all_synced(const DirectoryId& id, std::uint64_t since);
  /// A name in directory `id` leads to the linked file in `body`, which must be synced first. Only the latest of these
  /// are kept: hosts sync unasked within seconds.
  void links(const DirectoryId& id, const DirectoryId& body);
  /// Returns and forgets them.
  std::vector<DirectoryId> take_bodies(const DirectoryId& id);
  /// How often all was forgotten.
  std::uint64_t losses() const { return losses_; }

  /// The rows by which a directory is reached, as this mount has put them. The hosts may have lost them since.
  struct Way {
    Row own;  // empty: not put here
    RowId at;
    RowPtr name;  // null: not put here
  };
  /// These two note such rows; `row` need not show a directory. As with links(), only the latest ones are kept.
  void made(const DirectoryId& id, Row own) { way_to(id).own = std::move(own); }
  void named(const RowId& at, const RowPtr& row);
  /// Returns those of `id` and of the directories above it, up to the first that has none.
  std::vector<std::pair<DirectoryId, Way>> ways_above(DirectoryId id) const;
  /// Forgets the entry, unless it has another name by now.
  void way_synced(const DirectoryId& id, const Way& way);

 private:
  Way& way_to(const DirectoryId& id);

  LruMap<DirectoryId, Way, DirectoryHash> ways_;
  std::unordered_map<DirectoryId, Rows, DirectoryHash> directories_;
  std::deque<std::pair<DirectoryId, DirectoryId>> links_;
  std::uint64_t losses_ = 0;
  std::unordered_set<DirectoryId, DirectoryHash> synced_since_;  // whole, since the last loss
};

}  // namespace kinfs::fs
