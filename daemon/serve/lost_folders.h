// Makes new rows for the folders whose rows a salvage has lost, so that mounts reach the sound files below them.
//
//  - A folder gets its name back if its place (fs/format/place.h) or the index of rows still tells that. The new
//    version is like a mender's, so it merges with the true one if another host has that.
//  - A folder with files and no known name goes into a closed folder, kinfs-found.
//  - A folder whose attributes are lost is closed. Without a row it would be open to all.
//
// The last two would override the rows of other hosts. So the second needs a host that is alone, and the third one
// whose rows have no copies.
//
// Threading: that of the store.
#pragma once

#include "daemon/base/remains.h"

namespace kinfs::daemon {

enum class SalvagedStore : std::uint8_t {
  kWithCopies,
  kOnlyCopyOfShare,  // other hosts have other rows
  kOfLoneHost,
  kOfLocalFolders,
};

/// Reads all rows, and prints a line for each folder that it renews. `host` is named as the writer.
std::map<RowKey, Row> renew_lost_folders(const OfflineStore& store, Remains& remains, SalvagedStore kind,
                                         const std::string& host);

}  // namespace kinfs::daemon
