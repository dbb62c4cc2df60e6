// The volumes of kind fs. All of them keep their rows and blocks in kVolumeHome, each below a top directory of its own.
// The top follows from the volume's name, so a volume that is made on two sides of a cut is one volume.
#pragma once

#include <string>
#include <string_view>
#include <vector>

#include "fs/format/keys.h"
#include "storage/model/key.h"
#include "storage/model/version.h"

namespace kinfs::fs {

inline constexpr const char* kHomeName = "home";
/// Each sort key below this partition key of kVolumeHome is the name of a further volume.
inline constexpr const char* kTopsPartition = "volumes";
/// The value of that row after `kinfs volume remove`. Commands hide such a volume for as long as its top is empty.
inline constexpr std::string_view kRemovedVolume = "removed";
/// One scan with the usual limits returns many more.
inline constexpr std::size_t kMostFileVolumes = 100;

/// Returns root_directory() for home.
DirectoryId top_of(std::string_view volume);
bool is_top(const DirectoryId& id);
/// Returns the attributes in the own row of a folder. Only a top begins without that row. Any other folder has lost it,
/// or is still waiting for it, and is closed to all but root.
DirectoryAttributes attributes_of_folder(const DirectoryId& id, const Row& own);
/// Returns the names of all volumes, removed ones too, home first, from the rows of kTopsPartition.
std::vector<std::string> volumes_in(const std::vector<std::pair<Bytes, Row>>& rows);

/// A path that needs no mount is "/a/b" in home, and "photos:/a/b" in another volume. Returns the part before "/".
std::string path_prefix_of(const std::string& volume);
struct VolumePath {
  std::string volume;
  std::string below;  // from the first "/" on
};
VolumePath split_volume(const std::string& path);

}  // namespace kinfs::fs
