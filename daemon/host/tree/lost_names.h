// The names that directories have lost without a word in their own rows, until the mender has looked at them; see
// fs::MenderHost::remember_lost_name(). In the table of the past, "!name" and the directory are the key of an entry,
// and the parent and the name are its value.
//
// Threading: the thread of the node.
#pragma once

#include <map>
#include <set>

#include "fs/rows/row_state.h"
#include "storage/disk/store.h"

namespace kinfs::daemon {

class LostNames {
 public:
  /// Reads the entries, as far as the store can.
  explicit LostNames(const Store& store);
  const std::map<fs::DirectoryId, fs::RowId>& all() const { return names_; }
  /// These two are stored by the next add_to().
  void remember(const fs::DirectoryId& id, const fs::RowId& at);
  void forget(const fs::DirectoryId& id);
  void add_to(Batch& batch);

 private:
  std::map<fs::DirectoryId, fs::RowId> names_;
  std::set<fs::DirectoryId> changed_;
};

}  // namespace kinfs::daemon
