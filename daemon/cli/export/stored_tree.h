// The directories in a data directory, as an export reads them: the live ones, or those of one snapshot.
#pragma once

#include <memory>
#include <vector>

#include "daemon/base/remains.h"
#include "fs/mount/id_map.h"
#include "fs/past/snapshots.h"

namespace kinfs::daemon {

struct ExportSources {
  std::unique_ptr<OfflineStore> shared;
  std::unique_ptr<OfflineStore> local;                // of local folders; may be null
  std::vector<std::unique_ptr<OfflineStore>> others;  // of other hosts, for the blocks that `shared` lacks
  fs::IdMap ids = {};                                 // as in a mount of that host on this machine
  /// Returns the store with the names of a directory, or the blocks of a file.
  const OfflineStore& store_of(const fs::DirectoryId& id) const { return local && fs::is_local(id) ? *local : *shared; }
};

class StoredTree {
 public:
  /// `sources` must outlive the result. Without a root, the snapshot has all records of its pool.
  static std::unique_ptr<StoredTree> live(const ExportSources& sources);
  static std::unique_ptr<StoredTree> of_snapshot(const ExportSources& sources, const fs::Snapshot& snapshot);
  virtual ~StoredTree() = default;

  /// These answer as those of OfflineStore do. The directory's own row has the empty name.
  using Visit = std::function<void(const std::string& name, const Row&, Trust)>;
  virtual bool each_row(const fs::DirectoryId& directory, const Visit& visit) = 0;
  virtual std::pair<Row, Trust> get(const fs::DirectoryId& directory, std::string_view name) = 0;
  virtual PartitionStat stat(const fs::DirectoryId& directory) = 0;
  virtual bool has_local_folders() const = 0;
  /// Returns the names of which other records tell, although their rows are lost.
  virtual Remains::Names lost_names(const fs::DirectoryId& /*directory*/) { return {}; }
};

}  // namespace kinfs::daemon
