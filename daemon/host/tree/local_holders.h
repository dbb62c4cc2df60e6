// Tells the cluster in which local folders this host has something.
//
// The top directory of a local folder has one shared row with the name kHoldersName, and each host with contents has a
// version in it. Mounts never show the row, but to the mender it is a name like any other. So a folder that one host
// has removed comes back, with the folders above it, for the hosts that have files in it (fs/format/audience.h), and
// goes once none has. No file is lost with its folder, and none takes up space where no path leads.
//
// Threading: the thread of the host.
#pragma once

#include <cstdint>
#include <functional>
#include <map>
#include <set>

#include "daemon/host/service.h"
#include "fs/rows/row_client.h"

namespace kinfs::daemon {

/// Returns the keys of such rows from the stored index (row_index.cc). Some are missing while that is being built.
std::vector<RowKey> indexed_holder_rows(const Store& store);

class LocalHolders : public Service {
 public:
  struct Host {
    NodeId self{};
    /// Returns the store of local folders; null if this host has never had one.
    std::function<Result<const Reader*>()> store;
    /// Whether a host is known to be no member any more. Its version is then dropped.
    std::function<bool(NodeId)> is_gone;
    /// Hears whether this host has something in any local folder, soon after a start and after each change.
    std::function<void(bool)> holds;
  };
  LocalHolders(Client& ring, fs::Env& env, Host host)
      : env_(env), host_(std::move(host)), rows_(ring, env, kVolumeHome) {}

  /// The shared store has taken `batch`.
  void saved(const Batch& batch) override;
  /// The store of local folders has taken `batch`. Host::holds hears of a first file at once, before its writer does.
  void saved_locally(const Batch& batch);
  /// Has the holders of the folder of this row checked soon, if that is a local top.
  void note(const RowKey& key);
  /// Does the same for the removed folders that are kept for a host that is gone. No program could remove them again.
  void note_gone_holders(const Store& shared);
  /// Goes through the local store, a page at each tick(). Call it after a start: the last run may have ended between a
  /// save and its report.
  void look_through() { next_partition_ = 0; }
  void tick() override;
  bool idle() const override;
  /// Whether this host has something in any local folder whose top is not among `apart_from`. Ends a look_through()
  /// first, which may take seconds.
  bool holds_any(const std::set<fs::DirectoryId>& apart_from);

 private:
  void look_through_page();
  Result<bool> has_contents(const fs::DirectoryId& top) const;
  /// Returns false if it must be tried again.
  Task<bool> report(fs::DirectoryId top);
  Task<Unit> report_due();

  fs::Env& env_;
  const Host host_;
  fs::RowClient rows_;
  std::map<fs::DirectoryId, std::int64_t> due_ms_;
  std::set<fs::DirectoryId> known_tops_;
  bool is_reporting_ = false;
  std::uint16_t next_partition_ = kPartitions;  // of look_through()
  Bytes after_;                                 // the last row of it that was looked at
  bool has_missed_ = false;                     // some rows could not be read
};

}  // namespace kinfs::daemon
