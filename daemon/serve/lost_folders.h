// Makes new rows for the folders whose rows a salvage has lost, so that mounts reach the sound files below them.
//
//  - A folder gets its name back if its place (fs/format/place.h) or the index of rows still tells that. The new
//    version is like a mender's, so it merges with the true one if another host has that.
//  - A folder with files and no known name goes into a closed folder, kinfs-found.
//  - A folder whose attributes are lost is closed. Else an earlier mode would hold again, and a top would be open.
//  - A hard link gets its name back from the file's own row, and a volume from the index of rows.
//
// Most of these would override the rows of other hosts. So kinfs-found needs a host that is alone. Attributes and links
// need a row whose last state may have reached no other host.
//
// Threading: that of the store.
#pragma once

#include "cluster/core/layout/layout.h"
#include "daemon/base/remains.h"
#include "fs/mount/id_map.h"

namespace kinfs::daemon {

struct SalvagedStore {
  std::string host;  // is named as the writer
  std::size_t other_hosts = 0;
  bool has_copies = false;  // else other hosts have other rows
  bool is_local = false;
  bool keeps_doubtful_rows = true;  // as Remains::keeps() decides; else the new database has only sound rows
  bool confirms_alone = false;      // W is 1, so a confirmed write may have neither a copy nor a hint
  NodeId self{};
  std::vector<cluster::Layout> layouts = {};  // the active ones

  fs::IdMap ids = {};  // of this host's mounts

  /// Whether the last change of a row may have reached none of its other owners.
  bool is_unsent(Remains& remains, const RowKey& key) const;
};

/// Reads all rows, and calls `goes_on` now and then. `says` gets a line for each thing that it renews.
std::map<RowKey, Row> renew_lost_folders(const OfflineStore& store, Remains& remains, const SalvagedStore& kind,
                                         const std::function<void(const std::string&)>& says,
                                         const std::function<void()>& goes_on);

}  // namespace kinfs::daemon
