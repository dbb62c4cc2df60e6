// Knows which rows of this host's store have conflicts, and which rows lead to them.
//
// The index lives in memory, and is made anew at each start. So it adds nothing to a write on the disk, and an older
// release cannot leave it out of date. It may name too many rows: each search reads them from the store.
//
// Threading: the thread of the node.
#pragma once

#include <map>
#include <set>

#include "fs/settle/finder.h"
#include "storage/disk/store.h"

namespace kinfs::daemon {

class ConflictIndex {
 public:
  explicit ConflictIndex(const Reader& store) : store_(store) {}

  /// The store has taken `batch`.
  void saved(const Batch& batch);
  /// Reads some hundred of the rows that the store had at the start. Call it until is_built().
  void build_some();
  bool is_built() const { return next_partition_ == kPartitions; }
  /// Fails with kUnsupported until is_built(), if rows could not be read, and if there are so many conflicts that the
  /// search would hold the daemon up.
  Result<settle::Findings> find(const settle::Search& search) const;
  /// Returns the rows that point to a directory, as far as the index has them.
  std::vector<fs::NamePlace> names_of(const fs::DirectoryId& directory) const;
  /// Whether there are conflicts, and any directory has fs::kAutoMerge.
  bool may_have_merges() const { return !contested_.empty() && !merging_.empty(); }
  std::size_t contested_rows() const { return contested_.size(); }
  /// Grows when a conflict may have come to lie below such a directory.
  std::uint64_t changes() const { return changes_; }

 private:
  void note(const RowKey& key, const Row& row);
  void note_subdirectories(const fs::RowId& at, const Row& row);

  const Reader& store_;
  std::set<fs::RowId> contested_;
  std::multimap<fs::RowId, fs::DirectoryId> children_;
  std::multimap<fs::DirectoryId, const fs::RowId*> parents_;  // the reverse; points to the keys of children_
  std::set<fs::DirectoryId> merging_;
  std::uint64_t changes_ = 0;
  std::uint16_t next_partition_ = 0;
  Bytes after_;                  // the last row of that partition that was read
  std::set<RowKey> unreadable_;  // until they are saved anew
  bool has_missed_pages_ = false;
};

}  // namespace kinfs::daemon
