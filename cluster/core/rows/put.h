// Coordinates puts of rows: Dynamo's four steps (DeCandia et al. 2007, section 4.5).
#pragma once

#include <cstdint>
#include <functional>
#include <memory>
#include <utility>
#include <vector>

#include "cluster/core/rows/claims.h"
#include "cluster/core/rows/commit.h"
#include "cluster/core/rows/journal.h"
#include "cluster/core/rows/replication.h"
#include "cluster/core/rows/save_watch.h"
#include "cluster/core/rows/stream.h"
#include "cluster/core/upkeep/horizon.h"

namespace kinfs::cluster {

class PutCoordinator : Uses<Run, const Ring, OwnDisk, Backlog, const GuardRows, Effects, Network> {
 public:
  /// `hand_on` is called with the put of an own client when a row is damaged here, so that another owner does it.
  PutCoordinator(Uses shared, Replication& replication, Claims& claims, const Horizon& horizon, Journal& journal,
                 SaveWatch& saves, Stream& stream, std::function<void(const Asker&, PutRequest)> hand_on)
      : Uses(shared),
        replication_(replication),
        claims_(claims),
        horizon_(horizon),
        journal_(journal),
        saves_(saves),
        stream_(stream),
        hand_on_(std::move(hand_on)) {}
  /// `is_last`: no other owner is left to ask, so a damaged row fails the put.
  void put(const Asker& asker, PutRequest request, bool is_last = false);
  /// Begins again with exclusive puts that another one has kept out.
  void tick();
  /// Whether all puts that are undecided here are those of `writer`, and have their dots.
  bool are_all_of(ClientId writer) const { return again_.empty() && claims_.are_all_of(writer); }

 private:
  using States = std::vector<std::pair<Bytes, Row>>;
  /// The rows that are written, for the steps after the first.
  struct Target {
    std::uint64_t id = 0;
    VolumeId volume{};
    Bytes partition_key;
    bool sync = false;
    std::shared_ptr<const States> rows;
    std::optional<ClientId> writer;  // unknown if the put only discards
    Commit commit;
    RowKey key(const Bytes& sort_key) const { return {volume, partition_key, sort_key}; }
  };
  struct Made {
    States states;                               // all rows, for the replicas
    std::vector<std::pair<Bytes, Row>> changed;  // the rows that differ from the stored ones
    std::vector<Row> before;                     // the stored state of each of `states`
    PutResult result;
  };
  Result<Made> make_versions(const PutRequest& request);
  Result<PutRowResult> make_row(VolumeId volume, Shard shard, const RowPut& put, Row& row);
  std::optional<std::pair<Dot, std::uint64_t>> dot_for(Version& version, Shard shard, const Row& row);
  void describe(const Target& target, const std::vector<Row>& before, Replication::Plan& plan);
  void plan_answer(Replication::Plan& plan, const Asker& asker, PutResult result, bool is_unsure);
  void save(const Target& target, const Replication::Plan& plan, Batch batch, std::uint64_t origin);
  void hint(const Target& target, Batch& batch, const std::vector<NodeId>& keepers);
  void confirm(const Target& target, std::uint64_t origin);
  void contest(const Target& target, Replication::Plan& plan, const Asker& asker, PutRequest request);
  WriteRowsReply look(const PutRequest& request) const;
  void was_kept_out(Asker asker, PutRequest request, const std::vector<WriteRowsReply>& why, bool perhaps_put);

  Replication& replication_;
  Claims& claims_;
  const Horizon& horizon_;
  Journal& journal_;
  SaveWatch& saves_;
  Stream& stream_;
  const std::function<void(const Asker&, PutRequest)> hand_on_;
  std::vector<std::pair<Asker, PutRequest>> again_;  // at the next tick
};

}  // namespace kinfs::cluster
