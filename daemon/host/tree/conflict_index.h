// Knows which rows of this host's store have conflicts, and searches the tree for them.
//
// It lives in memory, and a start fills it from the RowIndex. It may name too many rows: each search reads them from
// the store.
//
// Threading: the thread of the node.
#pragma once

#include <set>

#include "daemon/host/tree/row_index.h"
#include "fs/settle/finder.h"

namespace kinfs::daemon {

class ConflictIndex {
 public:
  ConflictIndex(const Reader& store, RowIndex& rows, fs::ReadingHost self)
      : store_(store), rows_(rows), self_(std::move(self)) {}

  /// The store has taken `batch`.
  void saved(const Batch& batch);
  /// Reads some hundred rows. Call it until is_built(). Returns false if it cannot go on now.
  bool build_some();
  bool is_built() const { return cursor_.is_done; }
  /// Fails with kUnsupported until is_built(), if rows could not be read, and if there are so many conflicts that the
  /// search would hold the daemon up.
  Result<settle::Findings> find(const settle::Search& search) const;
  /// Returns the rows with siblings; for a linked file, its body.
  const std::set<fs::RowId>& contested() const { return contested_; }
  /// Grows when a conflict changes or ends, and when it may have come to lie below a directory with fs::kAutoMerge.
  std::uint64_t changes() const { return changes_; }

 private:
  void note(const RowKey& key, const Row& row);

  const Reader& store_;
  RowIndex& rows_;
  fs::ReadingHost self_;
  RowIndex::Cursor cursor_{RowIndex::List::kContested};
  std::set<fs::RowId> contested_;
  std::uint64_t changes_ = 0;
  std::set<RowKey> unreadable_;  // until they are saved anew
};

}  // namespace kinfs::daemon
