// Finds the rows that must wait for withheld ones (cluster/core/withholding.h), because other hosts would show them
// with more rights than this one does. These are:
//  - all rows below a closed folder whose rights stay here;
//  - all rows below a folder whose name is stolen or waits for its rights, if that name lies below a closed folder;
//  - the names and the place of a folder whose rights stay here: without them it would be open, and belong to root;
//  - rows that lead to a waiting one, such as the old name of a moved file, so that the file stays where it was.
// All other rows travel, and so get their copies. Rights leave the list first, so they are sent first.
//
// Threading: the thread of the host.
#pragma once

#include <map>
#include <vector>

#include "daemon/host/service.h"
#include "daemon/host/tree/row_index.h"

namespace kinfs::daemon {

class WaitingRows : public Service {
 public:
  /// Gives `node` its rule.
  WaitingRows(cluster::Node& node, const Reader& store, const RowIndex& index);
  void saved(const Batch& /*batch*/) override { folders_.clear(); }

 private:
  struct Name {
    fs::DirectoryId parent{};
    bool is_stolen = false, is_unsent = false;
  };
  struct Folder {
    bool is_closed = false;  // to some user
    bool do_rights_stay = false;
    std::vector<Name> names;
  };
  const Folder& folder(const fs::DirectoryId& id);
  /// Whether other hosts lack something that closes the way into the folder; without `is_inside`, the way up to it.
  bool is_exposed(const fs::DirectoryId& id, bool is_inside);
  /// Adds the rows that `row` leads to to `next`.
  bool waits_itself(const RowKey& key, const Row& row, std::vector<fs::NamePlace>* next);
  bool waits(const RowKey& key, const Row& row);

  const cluster::Node& node_;
  const Reader& store_;
  const RowIndex& index_;
  std::map<fs::DirectoryId, Folder> folders_;  // since the last save; a new ban is one too
};

}  // namespace kinfs::daemon
