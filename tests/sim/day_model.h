// A naive twin of the merge: says exactly which files there must be after two sides of a cut have worked apart.
#pragma once

#include <array>
#include <cstdint>
#include <map>
#include <set>
#include <string>
#include <vector>

namespace kinfs::sim {

struct FileSeen {
  std::string text;
  std::uint32_t mode = 0;
  bool operator==(const FileSeen&) const = default;
};
using Listing = std::map<std::string, FileSeen>;  // by path

/// One file, as one side knows it. The moments count the calls of both sides; 0: not during this cut.
struct ModelFile {
  std::string path;
  FileSeen seen;
  int edited = 0, moved = 0, chmodded = 0;
  bool is_removed = false;
  std::set<std::string> former_paths;
};
using ModelSide = std::map<int, ModelFile>;  // by a number that a file keeps for good

/// Returns `path` without the label of a sibling.
std::string plain_path(const std::string& path);
/// Returns all that is wrong with `shown`, in words. No two files have ever had one text.
std::vector<std::string> judge_merge(const std::array<ModelSide, 2>& sides, const Listing& shown);
/// Returns the differences, in words.
std::vector<std::string> judge_listing(const Listing& expected, const Listing& shown);

}  // namespace kinfs::sim
