// Hard links. A file with one name lies whole in the row of that name. Its second name moves it, by an ordinary move,
// to a row in a hidden directory of its own: the *body*. Each name is a *pointer* to the body from then on.
//
// Each pointer has a *link* in the body's row: a marker that only the removal of that pointer supersedes. So the row's
// context merges the names of hosts that were apart, and no host can have the bytes of a file without its links. Links
// in rows of their own could arrive later, and a host would take a name for the last one and remove the bytes.
//
// Invariants:
//  - a program puts a link before its pointer, and removes it after its pointer;
//  - a pointer never moves: a rename makes a new one;
//  - a call that tries again makes a new pointer too, since others may have ended the first one and drop its link;
//  - each new link comes with a new version of the body, which survives the removal of all other names.
#pragma once

#include "fs/format/entry.h"

namespace kinfs::fs {

inline constexpr const char* kBodyName = "/file";  // of the body's row; no program can make this name
inline constexpr std::size_t kMostLinks = 8192;    // of one file: with the longest names they fill most of a row

/// Returns the directory for the body of `file`, which has the name `at`. Hosts that link it apart get the same one.
DirectoryId body_directory(const FileId& file, const NamePlace& at);
/// Decodes no value that is too large for a pointer.
bool is_pointer(const Version& version);
/// Returns the entry of a pointer. `link` tells it from all others.
Entry pointer_to(const DirectoryId& body, FileType type, const FileId& link);

}  // namespace kinfs::fs
