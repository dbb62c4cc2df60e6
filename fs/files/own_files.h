// Own files, as a mount treats them. Before its first change of a file under a file rule, a mount gives its host a
// layer in that row (fs/rows/own_rows.h). All later puts stay in that layer, since they stand on its view.
//
// Threading: inside the strand.
#pragma once

#include "fs/files/shared.h"

namespace kinfs::fs {

/// Whether the file at `at` is this host's own, or becomes so with its next change.
Task<Result<bool>> is_own_file(Shared& shared, RowId at);

struct OwnCopy {
  bool is_empty = false;  // the new layer shows none of the present names
  Hlc since = {};         // of an own file that comes back: it stays own unless its rule is known to have ended
};
/// Call it before a change of a file at `at`, with the lock of that row. Returns the row if the change belongs into
/// this host's layer, which is there then; else null. A name with a directory or a hard link stays shared.
Task<Result<RowPtr>> take_own_copy(Shared& shared, RowId at, OwnCopy how);

/// Call it before a program opens `file` at `at`, without the lock of a row. If that is an own file and may be a
/// database, it hides the shared logs of that name: SQLite would apply them to it.
Task<Result<Unit>> hide_shared_logs(Shared& shared, RowId at, const Entry& file);

/// Shares the own files of a directory whose rules have ended. Menders do that too, but only on near hosts that have
/// the rows of all directories above.
Task<Result<Unit>> end_own_files_in(Shared& shared, DirectoryId id);

}  // namespace kinfs::fs
