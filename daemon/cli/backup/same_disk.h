// Tells whether the loss of one disk would hit two paths.
#pragma once

#include <string>

namespace kinfs::daemon {

/// Looks through symbolic links, bind mounts, subvolumes, datasets of ZFS, partitions, LVM, LUKS, RAID and loop
/// devices. A path that does not exist yet counts as the nearest folder above it. Both paths are absolute.
bool share_a_disk(const std::string& one, const std::string& other);

}  // namespace kinfs::daemon
