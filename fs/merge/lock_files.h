// Lock and swap files: a program makes one when it begins, and removes it when it ends. If two hosts made one apart,
// a program knows nothing of the sibling name that its file has got, and the sibling would stay for ever.
//
// So when a host removes such a name (is_lock_name), its own version goes, and another one takes the name. Each removal
// takes one version, and kinfs itself discards none. Pure functions.
#pragma once

#include <string_view>

#include "fs/format/program_files.h"
#include "fs/merge/siblings.h"

namespace kinfs::fs {

/// Returns the version of `host` among the siblings of a lock or swap file; null if `view` is not that of one.
const Shown* own_lock(const View& view, std::string_view name, std::string_view host);
/// Whether `entry` only says who has a document open. Office programs and Emacs neither save the document nor remove
/// such a file while it names somebody else. So each host shows its own version under the plain name. No other
/// version takes that name when it is removed: LibreOffice makes the file anew with each save.
bool is_owner_note(std::string_view name, const Entry& entry);

}  // namespace kinfs::fs
