// Patterns for paths, as in gitignore(5). Pure functions.
#pragma once

#include <string_view>

namespace kinfs::fs {

/// Stands for every name: only wildcards match it.
inline constexpr char kAnyFolderName[] = "\1\1\1\1\1\1\1\1\1\1\1\1\1\1\1\1\1";

/// Whether `pattern` matches `path`, which is relative to the pattern's folder and has no slash at its ends. A "!" at
/// the beginning of the pattern and a slash at its end are skipped: their meaning is the caller's.
bool matches_pattern(std::string_view pattern, std::string_view path);
/// Whether the text is a pattern that some path can match.
bool is_valid_pattern(std::string_view pattern);
/// Whether a valid pattern matches every name in some folder, as "*" and "/photos/**" do. False for an exception.
bool is_catch_all(std::string_view pattern);
/// Whether desktops keep their trash under this name at the top of a mount: .Trash, or .Trash-UID (The FreeDesktop.org
/// Trash specification). They rename files into it, and no rename crosses the border of a local folder. So of a
/// directory's rules, only one for just that folder holds for its trash.
bool is_trash_name(std::string_view name);

}  // namespace kinfs::fs
