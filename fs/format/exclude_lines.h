// The lines that kinfs adds to info/exclude of a git repository. A rule for `.env` does not match `.env.+laptop-k3qz`,
// so without them `git add -A` would commit the sibling of a secret. Pure functions.
#pragma once

#include <cstddef>
#include <string>
#include <string_view>
#include <utility>

namespace kinfs::fs {

/// Matches each result of sibling_name().
inline constexpr std::string_view kSiblingPattern = "*.+[a-z0-9]*-[a-z2-7][a-z2-7][a-z2-7][a-z2-7]*";
/// A larger file is left alone.
inline constexpr std::size_t kMostExcludeBytes = 1 << 20;

/// All hosts must write the same bytes, in later releases too: equal versions are no conflict.
inline std::string exclude_lines() {
  return "# kinfs keeps its siblings and copies out of commits; see kinfs-units(7).\n" + std::string(kSiblingPattern) +
         "\n*.kinfs-*\n";
}

/// Returns `text` with a line end after its last line, if it has any line.
inline std::string with_last_line_end(std::string text) {
  if (!text.empty() && !text.ends_with('\n')) text += '\n';
  return text;
}

/// Returns `text` with the lines at its end. Returns it unchanged if it has the pattern, even in a comment.
inline std::string with_exclude_lines(const std::string& text) {
  return text.find(kSiblingPattern) != std::string::npos ? text : with_last_line_end(text) + exclude_lines();
}

/// Returns the lines of `text` that kinfs has not added, each with a line end.
inline std::string without_exclude_lines(std::string text) {
  const auto lines = exclude_lines();
  if (const auto at = text.find(lines); at != std::string::npos) text.erase(at, lines.size());
  return with_last_line_end(std::move(text));
}

}  // namespace kinfs::fs
