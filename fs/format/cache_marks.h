// Tells a cache from a folder with somebody's work, by the marks that tools leave in it. Pure functions.
#pragma once

#include <algorithm>
#include <array>
#include <string>
#include <string_view>
#include <vector>

namespace kinfs::fs {

inline constexpr const char* kCacheTagName = "CACHEDIR.TAG";
/// The Cache Directory Tagging Specification counts only a regular file that begins like this.
inline constexpr std::string_view kCacheTagSignature = "Signature: 8a477f597d28d172789f06886806bc55";
/// Marks a virtual environment of Python. `python3 -m venv .` puts one at the top of a project.
inline constexpr const char* kVenvMarkName = "pyvenv.cfg";

/// Whether tools have made all that is in a folder. `names()` returns the names in a folder that `has_venv_mark`.
/// `tag` is the start of its file kCacheTagName, or empty.
template <class Names>
bool is_marked_cache(bool has_venv_mark, const Names& names, std::string_view tag) {
  // uv and virtualenv tag each environment, also one at the top of a project.
  if (!has_venv_mark) return tag.starts_with(kCacheTagSignature);
  static constexpr std::array kOfVenv{kVenvMarkName, kCacheTagName, ".gitignore", ".lock", "bin",     "etc", "include",
                                      "lib",         "lib64",       "man",        "share", "Include", "Lib", "Scripts"};
  const std::vector<std::string> all = names();
  return std::ranges::all_of(all, [](const std::string& name) { return std::ranges::count(kOfVenv, name) != 0; });
}

}  // namespace kinfs::fs
