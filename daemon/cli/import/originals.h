// Opens and removes the originals of an import, which other programs may still be changing.
#pragma once

#include "daemon/cli/tree/tree_copy.h"

namespace kinfs::daemon {

/// For a moment before its removal, an original lies in a subfolder with this name.
inline constexpr const char* kRemovalFolder = ".kinfs-removing";

/// Changes with each change of a file, also of its attributes and its names.
using OriginalStamp = std::pair<FileStamp, std::int64_t>;
OriginalStamp original_stamp_of(const FileStatus& st);

/// Opens the folder with the originals, unless it is a symbolic link.
Result<OpenPath> open_originals(const std::string& path);
/// Opens the folder in which `path` below `top` lies, and follows no symbolic link.
Result<OpenPath> open_folder_of(const OpenPath& top, const std::string& path);
/// Returns the part of `path` after its last slash.
std::string last_name_of(const std::string& path);
/// Opens a file for reading. Fails with kBusy if a program has it open for writing. See has_writer().
Result<OpenPath> open_unwritten(const OpenPath& folder, const std::string& name);

/// Removes the names of one file at `paths` below `top`, unless it has another stamp or is open for writing.
///
/// No call removes a name on condition. So the file goes to kRemovalFolder first, where no program opens or replaces
/// it, and is checked there.
Result<void> remove_original(const OpenPath& top, const std::vector<std::string>& paths, const OriginalStamp& stamp);
/// Takes back what an interrupt has left in the kRemovalFolder of `folder`, unless its name is taken by now.
void undo_removal(const OpenPath& folder);

}  // namespace kinfs::daemon
