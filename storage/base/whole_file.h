// Small files that are written whole: configurations, lists, keys.
#pragma once

#include <sys/types.h>

#include <string>
#include <string_view>

#include "storage/base/result.h"

namespace kinfs {

/// Replaces the file at `path` by one with `text` and `mode`, and returns once it is on disk. After a crash the
/// file has the old content or the new. Fails with kIo.
Result<void> write_whole_file(const std::string& path, std::string_view text, mode_t mode);
/// Does the same if `path` does not exist yet; else fails with kExists.
Result<void> create_whole_file(const std::string& path, std::string_view text, mode_t mode);
/// Returns once the entries of the folder of `path`, and removals from it, are on disk. Fails with kIo.
Result<void> sync_folder_of(const std::string& path);
/// Returns the content of a file. Fails with kNotFound if the file does not exist, with kIo if it cannot be read,
/// and with kTooLarge if it has more than `limit` bytes.
Result<std::string> read_whole_file(const std::string& path, std::size_t limit);
/// Follows symbolic links. False too if a folder above is closed to this user.
bool path_exists(const std::string& path);

}  // namespace kinfs
