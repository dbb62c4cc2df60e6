// Finds the few rows of files that services need to know, without reading the others. Its keys, in the table of the
// past (Store::past):
//
//   'i' 'd' directory row   the row leads to that directory
//   'i' list row            the row is on that List
//   'i' '!'                 the index is whole; the value names its version and the last start (NodeMeta::boot)
//
// Entries change in the batch of their row, so a crash leaves both in step. Old data and a repaired database have
// counted a start that kept no index. The index is then built anew from all rows, some at a time.
// It may name too many rows, because a damaged row cannot tell which entries it had.
//
// Threading: the thread of the node.
#pragma once

#include <cstdint>
#include <optional>
#include <vector>

#include "daemon/base/index_keys.h"
#include "fs/rows/row_state.h"
#include "storage/disk/store.h"

namespace kinfs::daemon {

class RowIndex {
 public:
  using List = IndexList;
  /// A pass over one list.
  struct Cursor {
    List list = List::kContested;
    Bytes from = {};
    bool is_done = false;
  };

  /// Make it before the node starts. `store` must outlive it.
  explicit RowIndex(Store& store);

  /// Adds the changes of the index to a batch of the node. `before` has the present state of each of Batch::rows.
  void add_to(Batch& batch, const std::vector<Row>& before) const;
  /// Returns the next rows of the list. Until is_built(), builds a part of the index instead, and returns none. Fails
  /// if the disk takes no writes; call it again later then.
  Result<std::vector<RowKey>> next(Cursor& cursor);
  /// Returns the rows that lead to a directory, or cannot be read now. The one that has changed last comes last.
  std::vector<fs::RowId> names_of(const fs::DirectoryId& directory) const;
  /// Returns the names of the rows of `directory` that lead to a directory.
  std::vector<std::string> folders_in(const fs::DirectoryId& directory) const;
  bool is_built() const { return !build_; }
  /// Whether an answer may have lacked rows, because a part of the store could not be read.
  bool has_gaps() const { return has_gaps_; }

 private:
  struct Build {
    bool is_cleared = false;  // the old entries are gone
    std::uint16_t partition = 0;
    Bytes after;  // the last key that is done
  };
  PastEntries read(ByteView prefix, ByteView from) const;
  Result<void> build_some();
  void clear_some(Build& build, Batch& batch) const;
  void index_some(Build& build, Batch& batch) const;

  Store& store_;
  std::optional<Build> build_;
  mutable bool has_gaps_ = false;
};

}  // namespace kinfs::daemon
