// Answers the questions of mounts about the history (fs/past/records.h), and passes on those for other hosts. Hosts
// also tell each other how much room they give to the blocks of the past.
//
// Threading: the thread of the node.
#pragma once

#include "cluster/client/client.h"
#include "cluster/core/node.h"
#include "daemon/host/past/history.h"
#include "daemon/host/past/peers.h"
#include "daemon/host/past/space_requests.h"
#include "daemon/host/tree/row_index.h"
#include "fs/rows/env.h"

namespace kinfs::daemon {

/// Tells the node of the files whose blocks the history has given up since the last call.
void pass_on_released(History& history, cluster::Node& node);

class PastService : public Service {
 public:
  PastService(History& history, cluster::Node& node, Client& client, fs::Env& env, PeerCalls& calls,
              const RowIndex& index, const Store& store, cluster::PlantedBug bug);

  /// The calls of fs/past/calls.h, and fs::SpaceCall; see PastPeers::ask for a question to another host.
  std::vector<Command> commands() override;
  void report(Status& status) const override;
  void tick() override;
  void changing(const RowKey& key, const Row& before, const Row& after) override;
  void close() override { space_.close(), history_.save_calendar(); }
  bool idle() const override { return !is_trimming_ && space_.idle(); }

 private:
  /// See MassChanges::WayTo.
  std::vector<fs::DirectoryName> way_to(const fs::DirectoryId& id) const;
  void serve(const Call& call, const fs::PastQuestion& question, const Respond<fs::AnyPastCall>& respond);
  Result<Bytes> answer_peer(const Call& call, const fs::PastQuestion& question);
  Result<Bytes> answer(const fs::PastQuestion& question);
  Task<Result<Unit>> sweep_snapshots();
  /// Returns the bound of this history for one directory (PastSums::known_since_ns); 0: it has none.
  std::int64_t known_since_ns(const fs::DirectoryId& id) const;
  Result<std::vector<fs::PastVersion>> list(const fs::PastQuestion& question);
  Result<std::vector<std::vector<fs::DirectoryName>>> removals();
  Result<fs::PastVersion> read(const fs::PastQuestion& question);
  Result<fs::HistoryState> state(const fs::PastQuestion& question);
  void look_at_others();
  std::set<NodeId> look_at_members();
  /// Whether each near host has said last that it has all of its files whole.
  bool are_near_hosts_whole() const;
  void pass_on_duty();
  PastRoom room_for_others() const;
  std::int64_t term() const;

  History& history_;
  cluster::Node& node_;
  Client& client_;
  fs::Env& env_;
  const RowIndex& index_;
  const Store& store_;
  PastPeers peers_;
  SpaceRequests space_;
  const cluster::PlantedBug bug_;
  const std::int64_t started_ns_ = env_.wall_ns();
  std::optional<LayoutId> layout_;  // that the history knows
  std::int64_t next_ms_ = 0, next_sweep_ms_ = 0;
  bool is_trimming_ = false;
};

}  // namespace kinfs::daemon
