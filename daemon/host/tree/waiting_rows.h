// Tells the node which rows are guards, which ones wait after a theft (cluster/core/backlog/withholding.h), and which
// ones must not pass a large file (cluster/core/rows/journal_sender.h).
//
// A folder is *public* if this host knows that each user can read it and all folders above. The rights, the place and
// the names of any other folder are guards.
//
// Threading: the thread of the host.
#pragma once

#include <map>
#include <set>
#include <vector>

#include "cluster/core/backlog/withholding.h"
#include "daemon/host/service.h"
#include "daemon/host/tree/row_index.h"

namespace kinfs::daemon {

class WaitingRows : public Service, public cluster::WaitingRule {
 public:
  /// Gives `node` its rule.
  WaitingRows(cluster::Node& node, const Store& store, const RowIndex& index);
  void changing(const RowKey& key, const Row& before, const Row& after) override;
  bool guards(const RowKey& key, const Row& row) override;
  std::vector<RowKey> guards_of(const RowKey& key, const Row& row, bool with_names) override;
  std::vector<EventId> openings_in(const RowKey& key, const Row& row) const override;
  std::optional<std::vector<RowKey>> rows_above(const RowKey& key) override;
  std::uint64_t stamp() const override { return knows_all_folders() ? changes_ + 1 : 0; }
  bool waits(const RowKey& key, bool is_guard_stolen) const override;
  bool is_in_unit(const RowKey& key, const Row& row) override;
  bool shrinks(const RowKey& key, const Row& before, const Row& after) const override;
  std::vector<Bytes> stored_keys(ByteView prefix) const override;

  /// Returns this host for each row of `batch` above which all openings count here already; else NodeId{}. The store
  /// has all earlier removals by then, so the host is a witness (fs/past/access_check.h).
  /// `before` has the present states of the rows. Call it before changing().
  std::vector<NodeId> witnesses_for(const Batch& batch, const std::vector<Row>& before);

 private:
  struct Folder {
    bool is_closed = false;  // to some user
    std::vector<fs::DirectoryId> parents;
    bool was_moved = false;
    std::vector<fs::RowId> names = {};
    std::set<fs::RowId> left = {};  // its earlier names in other parents
    bool has_pending_opening = false;
  };
  bool knows_all_folders() const { return index_.is_built() && !index_.has_gaps(); }
  const Folder& folder(const fs::DirectoryId& id);
  void forget(const fs::DirectoryId& id) { changes_ += folders_.erase(id); }
  /// Returns these folders, and all known ones above them.
  std::set<fs::DirectoryId> with_all_above(std::vector<fs::DirectoryId> next);
  /// Returns the folders that have the row or its names, those to which it leads, and all known ones above.
  std::set<fs::DirectoryId> folders_around(const RowKey& key, const Row& row);
  /// Returns the rows without which an earlier name of one of `way` would lead around a closed folder. Adds the
  /// folders above the earlier names to `way`. The names of `spared` are left out.
  std::vector<RowKey> moves_into_closed(std::set<fs::DirectoryId>& way, const std::vector<fs::DirectoryId>& spared);
  /// Leaves the rights of the folder itself out.
  bool lies_in_public(const fs::DirectoryId& id);
  bool is_public(const fs::DirectoryId& id) { return !folder(id).is_closed && lies_in_public(id); }

  const cluster::Node& node_;
  const Store& store_;
  const RowIndex& index_;
  std::map<fs::DirectoryId, Folder>
      folders_;  // at least those on which the answers since the last change of stamp() depend
  std::uint64_t changes_ = 0;
};

}  // namespace kinfs::daemon
