// Patterns for paths, as in gitignore(5). Pure functions.
#pragma once

#include <string_view>

namespace kinfs::fs {

/// Whether `pattern` matches `path`, which is relative to the pattern's folder and has no slash at its ends. A "!" at
/// the beginning of the pattern and a slash at its end are skipped: their meaning is the caller's.
bool matches_pattern(std::string_view pattern, std::string_view path);
/// Whether the text is a pattern that some path can match.
bool is_valid_pattern(std::string_view pattern);

}  // namespace kinfs::fs
