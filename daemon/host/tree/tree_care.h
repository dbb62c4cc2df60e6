// Runs the mender (fs/mend/mender.h) beside the node of a host. It reads rows from the host's own store where the host
// owns them, so that looking at what is right costs no messages.
//
// A roaming host owns nothing. It mends from the moment that it meets another one away from the near hosts, until a
// near host answers again. No host mends while it carries rows of a stolen one: it would pass them on as its own.
//
// Threading: the thread of the node.
#pragma once

#include <cstdint>
#include <optional>
#include <set>
#include <string>

#include "cluster/core/requests/request_client.h"
#include "daemon/host/service.h"
#include "daemon/host/tree/lost_names.h"
#include "daemon/host/tree/row_index.h"
#include "fs/mend/mender.h"

namespace kinfs::daemon {

class TreeCare : public Service, public cluster::RequestClient, private fs::MenderHost {
 public:
  /// `id`: see RequestClient. `bug` may break a rule of the mender.
  TreeCare(NodeAccess& access, const Store& store, RowIndex& index, fs::Env& env, ClientId id, std::string host,
           cluster::PlantedBug bug);

  /// Looks at all rows that may need mending. Call it after a start, unless the last run ended with is_done().
  void look_through();
  void changing(const RowKey& key, const Row& before, const Row& after) override;
  void add_to(Batch& batch) override { lost_names_.add_to(batch); }
  void saved(const Batch& batch) override { mender_.saved(batch); }
  void tick() override;
  bool idle() const override { return is_done() || access_.node().carries_stolen_rows(); }
  bool is_done() const { return mender_.idle() && contested_.is_done && to_mend_.is_done; }

  Task<Result<GetResult>> get(VolumeId volume, Bytes partition_key, Bytes sort_key) override;
  Task<Result<ScanResult>> scan(VolumeId volume, Bytes partition_key, Bytes from, ScanLimit limit) override;

 private:
  Task<cluster::Answer> ask(cluster::Request request) override { return access_.ask(std::move(request)); }
  std::int64_t wall_ms() override { return env_.wall_ns() / 1'000'000; }
  const Reader& store() override { return access_.store(); }
  std::vector<fs::RowId> names_of(const fs::DirectoryId& directory) override { return index_.names_of(directory); }
  std::optional<std::size_t> turn(std::uint16_t partition) override;
  std::vector<fs::ReadingHost> members() override;
  void ask_others(bool on) override { asking_others_ += on ? 1 : -1; }
  bool may_renumber(const Version& version) override;
  bool has_made(const Version& version) override { return version.dot.node == access_.node().self(); }
  void remember_lost_name(const fs::DirectoryId& id, const fs::RowId& at) override { lost_names_.remember(id, at); }
  void forget_lost_name(const fs::DirectoryId& id) override { lost_names_.forget(id); }
  void look_at_peers();
  /// Whether this host has the rows of the partition.
  bool has(std::uint16_t partition);

  NodeAccess& access_;
  RowIndex& index_;
  RowIndex::Cursor contested_{RowIndex::List::kContested};
  RowIndex::Cursor to_mend_{.list = RowIndex::List::kToMend, .is_done = true};
  fs::Env& env_;
  std::set<NodeId> silent_;  // hosts that do not answer
  std::optional<std::size_t> turn_on_trip_;  // among the roaming hosts in reach
  std::int64_t looked_ms_ = 0;
  int asking_others_ = 0;
  LostNames lost_names_;
  fs::Mender mender_;
};

}  // namespace kinfs::daemon
