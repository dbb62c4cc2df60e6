// The files in which git keeps its refs. Pure functions.
#pragma once

#include <algorithm>
#include <string>
#include <string_view>
#include <vector>

namespace kinfs::fs {

inline constexpr std::string_view kBranchRefs = "refs/heads/", kTagRefs = "refs/tags/", kRemoteRefs = "refs/remotes/";
inline constexpr const char* kStashRef = "refs/stash";

/// Whether `text` is a SHA-1 or a SHA-256 in hex.
inline bool is_git_hash(std::string_view text) {
  return (text.size() == 40 || text.size() == 64) && text.find_first_not_of("0123456789abcdef") == text.npos;
}

/// Returns the hash in the file of a ref, or in HEAD; for a symbolic ref, the name of its target.
inline std::string ref_value(std::string_view text) {
  if (text.starts_with("ref: ")) text.remove_prefix(text.find(' ') + 1);
  return std::string(text.substr(0, text.find('\n')));
}

struct PackedRef {
  std::string_view line, tip, name;

  /// Returns what must not be lost: the commit of a branch, and the name of a tag too.
  std::string_view worth() const { return name.starts_with(kTagRefs) ? line : tip; }
};

/// Returns the refs in the text of packed-refs whose names begin with `prefix`. Their lines have the form "HASH NAME".
inline std::vector<PackedRef> packed_refs_in(std::string_view text, std::string_view prefix) {
  std::vector<PackedRef> out;
  for (auto end = text.find('\n'); end != std::string_view::npos; text.remove_prefix(end + 1), end = text.find('\n')) {
    const auto line = text.substr(0, end);
    const auto space = line.find(' ');
    if (space == line.npos || !line.substr(space + 1).starts_with(prefix) || !is_git_hash(line.substr(0, space)))
      continue;
    if (line.find('\0') != std::string_view::npos) continue;
    out.push_back({line, line.substr(0, space), line.substr(space + 1)});
  }
  return out;
}

/// Returns the name of a branch, a tag or the stash without slashes: git gc has removed the folders of packed refs.
inline std::string flat_name_of(std::string_view ref) {
  std::string out(ref.substr(ref.find('/', ref == kStashRef ? 0 : ref.find('/') + 1) + 1));
  std::ranges::replace(out, '/', '+');
  return out;
}

}  // namespace kinfs::fs
