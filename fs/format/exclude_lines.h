// The lines that kinfs adds to info/exclude of a git repository. A rule for `.env` does not match `.env.+laptop-k3qz`,
// so without them `git add -A` would commit the sibling of a secret. No pattern can say "if the plain name is ignored".
// So one pattern hides all siblings, which fails safe, and each sibling of a tracked file gets an exception.
// Pure functions.
#pragma once

#include <cstddef>
#include <cstring>
#include <set>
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

/// Returns a pattern for `name` at any depth, so that it still holds after a move of the folder.
inline std::string exclude_pattern_for(const std::string& name) {
  std::string out;
  for (const char letter : name) {
    if (std::strchr("\\*?[]!#", letter) != nullptr) out += '\\';
    out += letter == '\n' || letter == '\r' ? '?' : letter;
  }
  if (out.ends_with(' ')) out.insert(out.size() - 1, "\\");
  return out;
}

/// The text of info/exclude, with the exceptions of kinfs taken out.
struct ExcludeText {
  static constexpr std::string_view kHeading = "# kinfs: siblings of tracked files\n";
  std::string rest;
  std::set<std::string> shown;  // the patterns of these siblings

  explicit ExcludeText(std::string text) : rest(std::move(text)) {
    for (auto at = rest.find(kHeading); at != std::string::npos; at = rest.find(kHeading)) {
      auto end = at + kHeading.size();
      for (std::size_t next = 0; (next = rest.find('\n', end)) != std::string::npos; end = next + 1) {
        if (rest[end] != '!' || rest.find(".+", end) > next) break;
        shown.insert(rest.substr(end + 1, next - end - 1));
      }
      rest.erase(at, end - at);
    }
  }
  /// The exceptions come last, since the last line that matches counts.
  std::string whole() const {
    if (shown.empty()) return rest;
    auto out = with_last_line_end(rest).append(kHeading);
    for (const auto& pattern : shown) out.append("!").append(pattern) += '\n';
    return out;
  }
};

}  // namespace kinfs::fs
