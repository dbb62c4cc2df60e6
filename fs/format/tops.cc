#include "fs/format/tops.h"

#include <algorithm>

namespace kinfs::fs {
namespace {
constexpr std::string_view kTopMark = "\xFFvolume";  // ends the id, as the marks of local ids do (keys.cc)
}  // namespace

DirectoryId top_of(std::string_view volume) {
  if (volume == kHomeName) return root_directory();
  auto id = directory_id(root_directory(), "/" + std::string(volume), 0);
  std::copy_backward(kTopMark.begin(), kTopMark.end(), id.end());
  return id;
}

bool is_top(const DirectoryId& id) { return id == root_directory() || bytes_view(id).ends_with(kTopMark); }

DirectoryAttributes attributes_of_folder(const DirectoryId& id, const Row& own) {
  return own.is_live() || is_top(id) ? merge_attributes(own) : DirectoryAttributes{.mode = 0700};
}

std::vector<std::string> volumes_in(const std::vector<std::pair<Bytes, Row>>& rows) {
  std::vector<std::string> out{kHomeName};
  for (const auto& [name, row] : rows) {
    if (!row.versions.empty()) out.push_back(name);
  }
  return out;
}

std::string path_prefix_of(const std::string& volume) { return volume == kHomeName ? "" : volume + ":"; }

VolumePath split_volume(const std::string& path) {
  const auto colon = path.find_first_of(":/");
  if (colon == std::string::npos || path[colon] != ':') return {kHomeName, path};
  return {path.substr(0, colon), path.substr(colon + 1)};
}

}  // namespace kinfs::fs
