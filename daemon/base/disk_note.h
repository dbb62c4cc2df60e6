// Tells a missing data disk from an emptied one. A daemon that took the bare mount point for a new disk would fill the
// system's disk, and the real disk would later hide all that was saved meanwhile.
//
// A note outside of the data directory names that directory's file system. It lies beside the key, or, since the
// packaged service may not write there, in /var/lib/kinfsd. It holds for one key, one cluster and one path.
//
// Threading: none.
#pragma once

#include <string>

#include "daemon/base/config.h"

namespace kinfs::daemon {

/// Fails with kRefused if the data directory lies on another file system than the note says, and has no data, lies
/// below the bare mount point, or hides newer data. Without a note, it fails if a host has no data, and has joined or
/// lacks a disk of /etc/fstab. Call it before the directory is made.
Result<void> check_data_disk(const Config& config, ByteView public_key);
/// Writes the note, unless it is right already. Fails with kIo.
Result<void> note_data_disk(const Config& config, ByteView public_key);
/// Notes beside that note whether this host has files in local folders. It does not sync, since a build may change that
/// many times a second. Returns false if it has failed.
bool note_local_files(const Config& config, bool has_some);
bool has_noted_local_files(const Config& config);
/// Removes the note of the disk, so that the next start during a setup takes any disk.
Result<void> forget_data_disk(const Config& config);
/// Returns the words with which check_data_disk() has refused the last start of the daemon at `socket`; else nothing.
std::string missing_disk_words(const std::string& socket);

}  // namespace kinfs::daemon
