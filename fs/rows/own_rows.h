// The puts by which a row gets and loses its layers of own files (Entry::own_file).
//
// All of them are exclusive, and return false if others have changed the row. What it is now is in memory then.
//
// Threading: inside the strand.
#pragma once

#include <functional>

#include "fs/rows/row_client.h"

namespace kinfs::fs {

/// Gives this host a layer that shows `names`, which are those of `row` or none. The copies keep their file ids, and so
/// their blocks and inode numbers. They have no ancestors: else they would replace the shared version in the end.
Task<Result<bool>> begin_own_files(RowClient& rows, RowId at, const RowPtr& row, const std::vector<Shown>& names,
                                   Hlc since);

/// Returns what the rules say about the file of one host.
using RulingFor = std::function<FileRuling(NodeId host)>;
/// Moves the own files whose rules have ended into the shared layer, where they are siblings.
Task<Result<bool>> end_own_files(RowClient& rows, RowId at, RowPtr row, RulingFor ruling_for);

/// Removes the layers of own files, which must show no name, and the shared files that they hide.
Task<Result<bool>> remove_own_files(RowClient& rows, RowId at, const RowPtr& row);

}  // namespace kinfs::fs
