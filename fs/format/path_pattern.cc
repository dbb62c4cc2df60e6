#include "fs/format/path_pattern.h"

#include <fnmatch.h>

#include <algorithm>
#include <string>
#include <vector>

namespace kinfs::fs {
namespace {

std::vector<std::string> split_at_slashes(std::string_view text) {
  std::vector<std::string> out(1);
  for (const char c : text) {
    if (c == '/') out.emplace_back();
    if (c != '/') out.back() += c;
  }
  return out;
}

/// Returns the parts that the names of a whole path must match; "**" stands for any number of names.
std::vector<std::string> pattern_parts(std::string_view pattern) {
  if (pattern.starts_with('!')) pattern.remove_prefix(1);
  if (pattern.ends_with('/')) pattern.remove_suffix(1);
  auto parts = split_at_slashes(pattern);
  if (parts.size() == 1) parts.insert(parts.begin(), "**");
  if (parts.front().empty()) parts.erase(parts.begin());
  if (parts.back() == "**") parts.emplace_back("*");  // the contents of a folder, and not the folder
  return parts;
}

}  // namespace

bool matches_pattern(std::string_view pattern, std::string_view path) {
  if (pattern.find('/') >= pattern.size() - 1) path.remove_prefix(path.rfind('/') + 1);  // only the last name counts
  const auto names = split_at_slashes(path);
  // reached[i]: the parts so far match the first i names. Backtracking would let a user stall the mount.
  std::vector<bool> reached(names.size() + 1);
  reached[0] = true;
  for (const auto& part : pattern_parts(pattern)) {
    if (part == "**") {
      std::fill(std::find(reached.begin(), reached.end(), true), reached.end(), true);
      continue;
    }
    for (auto i = names.size(); i > 0; --i)
      reached[i] = reached[i - 1] && ::fnmatch(part.c_str(), names[i - 1].c_str(), 0) == 0;
    reached[0] = false;
  }
  return reached.back();
}

bool is_valid_pattern(std::string_view pattern) {
  return std::ranges::none_of(pattern_parts(pattern), [](const std::string& part) {
    const auto last_backslashes = part.size() - (part.find_last_not_of('\\') + 1);
    return part.empty() || part == "." || part == ".." || last_backslashes % 2 != 0 ||
           part.find('\0') != std::string::npos;
  });
}

bool is_catch_all(std::string_view pattern) {
  return !pattern.starts_with('!') && ::fnmatch(pattern_parts(pattern).back().c_str(), kAnyFolderName, 0) == 0;
}

bool is_trash_name(std::string_view name) {
  constexpr std::string_view kOfUser = ".Trash-";
  return name == ".Trash" || (name.starts_with(kOfUser) && name.size() > kOfUser.size() &&
                              name.find_first_not_of("0123456789", kOfUser.size()) == std::string_view::npos);
}

}  // namespace kinfs::fs
