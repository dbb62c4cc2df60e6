// Learns of the rows of a damaged data directory from the history, the index of rows, and the references to blocks.
// These lie in other tables. See "Column families" in man/internals/storage.md for their keys.
//
// Threading: that of the store.
#pragma once

#include <map>
#include <optional>
#include <set>

#include "fs/format/keys.h"
#include "storage/disk/rocks_offline.h"

namespace kinfs::daemon {

/// Returns the directory and name of a row of the file layer; nullopt for other rows, and if the name is garbled.
std::optional<fs::NamePlace> place_of_row(const RowKey& key);

class Remains {
 public:
  explicit Remains(const OfflineStore& store) : store_(store) {}

  /// Turns kDoubtful into kOutdated if the history has seen each version of the row leave it.
  Trust trust_of(const RowKey& key, const Row& row, Trust said);
  /// Whether `kinfsd --salvage` keeps the row. A file that was removed or replaced does not come back. A folder does,
  /// since all that is in it would go with it.
  bool keeps(const RowKey& key, const Row& row, Trust said);
  /// Returns the names that a directory had for folders, with their ids, and for large files, without.
  using Names = std::map<std::string, std::optional<fs::DirectoryId>>;
  const Names& names_in(const fs::DirectoryId& directory);
  /// Visits those of all directories whose rows are damaged or lost.
  void each_lost_name(const std::function<void(const fs::NamePlace&)>& visit);
  /// Returns the last known name of each folder.
  const std::map<fs::DirectoryId, fs::NamePlace>& folders();
  /// Returns the rows that list the volumes.
  std::vector<RowKey> volume_rows() const;
  /// Whether the last change of a row may have been waiting for `target`. It may, if damage hides the hint.
  bool may_have_hint(NodeId target, const RowKey& key);
  /// Returns the stored keys of the rows with readable hints, and their targets.
  const std::map<Bytes, std::set<NodeId>>& hinted_rows();
  /// Returns the path of a name below its volume. It begins with "..." if the names above are unknown.
  std::string path_of(const fs::NamePlace& place);

 private:
  void read_names();

  const OfflineStore& store_;
  std::optional<std::set<std::pair<fs::NamePlace, EventId>>> departed_;
  std::optional<std::map<Bytes, std::set<NodeId>>> hinted_;
  bool has_read_names_ = false, has_all_hints_ = false;
  std::map<fs::DirectoryId, Names> names_;
  std::map<fs::DirectoryId, fs::NamePlace> places_;
};

}  // namespace kinfs::daemon
