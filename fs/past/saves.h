// Tells the saves of a file from the other versions that a history has: the states of a file that was still being
// written, and the copies under the temporary names of a save.
//
// Times and names only decide what a list shows first. A version leaves a listing of .kinfs only if another one there
// has its bytes. Pure functions.
#pragma once

#include "fs/past/folder.h"

namespace kinfs::fs {

/// Below .kinfs/versions/, the name of an unfinished version has this ending.
inline constexpr const char* kUnfinishedEnding = "-unfinished";

// In all calls, `one` is a version in `folder`, which has at least its row.

/// Whether a program was still writing the file, so that these bytes may be only a part of it.
bool is_unfinished(const PastFolder& folder, const PastVersion& one);

/// Whether the next version of its row has the same bytes, and only tells more about the open file, such as its close.
bool is_repeated(const PastFolder& folder, const PastVersion& one);

/// Whether a list of saves leaves the version out: its writer went on with it, the next version has its bytes, or it is
/// an editor's own file. False for a live version, and for the last state before a file was cut short or removed.
bool is_interim(const PastFolder& folder, const PastVersion& one);

/// If a program has made the file of `one`, written it once and renamed it at once, returns the version that was
/// renamed; else null. Its `from` says where it went. Whether that was a save, ends_save() tells.
const PastVersion* quick_rename(const PastFolder& folder, const PastVersion& one);

/// Whether the bytes of `renamed` have stayed under their new name. `folder` has the row of that name.
bool ends_save(const PastFolder& folder, const PastVersion& renamed);

/// Whether an editor has moved the version to a temporary name, and has put a new file in its place.
bool is_replaced_by_save(const PastFolder& folder, const PastVersion& one);

/// Whether the row `name` has only served the saves of other files in the directory `id`, which have all its bytes.
/// `folder` has all rows.
bool is_temporary_name(const PastFolder& folder, const DirectoryId& id, const std::string& name);

}  // namespace kinfs::fs
