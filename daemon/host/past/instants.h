// Keeps the instants of this host (fs/past/instant.h), and answers the questions about them.
//
// An instant is a frozen copy of the rows. When a row that it has gives up a tree of blocks, this service holds the
// tree, as a mount does for an open file.
//
// Threading: the thread of the host.
#pragma once

#include <bitset>
#include <map>
#include <set>

#include "daemon/host/service.h"
#include "fs/past/instant.h"
#include "fs/rows/env.h"

namespace kinfs::daemon {

class Instants : public Service {
 public:
  struct Hooks {
    /// Returns the names of the hosts whose changes up to that Env::mono_ms may be missing here, and asks for these.
    std::function<std::vector<std::string>(std::int64_t since_ms)> catch_up;
    std::function<bool(Shard)> has_rows;
    std::function<bool(NodeId)> roams;
    NodeId host{};
  };
  static Hooks hooks_for(cluster::Node& node);
  /// All references must outlive it. `first_number` must lie beyond the numbers of earlier runs.
  Instants(const Store& store, Client& client, fs::Env& env, Hooks hooks, std::uint64_t first_number)
      : store_(store), client_(client), env_(env), hooks_(std::move(hooks)), next_number_(first_number) {}
  /// `local` returns the service of the host for local folders, or null if there is none. Instants have its rows too.
  void include_local_folders(std::function<Result<Instants*>()> local) { local_ = std::move(local); }

  std::vector<Command> commands() override;
  void changing(const RowKey& key, const Row& before, const Row& after) override;
  void tick() override;
  bool idle() const override { return waiting_.empty() && (!has_new_trees_ || is_holding_); }
  void close() override { all_.clear(); }

  /// Returns a number that stays the same until an instant begins; nullopt while there is one.
  std::optional<std::uint64_t> quiet_spell() const { return all_.empty() ? std::optional(next_number_) : std::nullopt; }
  /// Runs `removal`, a task that has not begun. An instant that begins meanwhile waits for its end.
  Task<Result<Unit>> before_next(Task<Result<Unit>> removal);

 private:
  struct Frozen {
    std::unique_ptr<const RowReader> rows;
    std::bitset<kPartitions> is_whole;
    std::set<BlockTree> trees, unheld;  // that the live rows have given up
    std::int64_t hold_ms = 0;           // when all trees are due again
  };
  struct Kept {
    std::int64_t began_ms = 0, idle_ms = 0;
    std::shared_ptr<Frozen> shared;
    Result<std::shared_ptr<Frozen>> local;
  };
  struct Waiting {
    std::uint64_t number = 0;
    std::int64_t until_ms = 0;
    Reply reply;
  };
  void serve(const Call& call, const Reply& reply);
  Result<fs::InstantAnswer> answer(const fs::InstantQuestion& question, Kept& instant);
  static Result<fs::InstantAnswer> read(const fs::InstantQuestion& question, const Frozen& frozen);
  std::shared_ptr<Frozen> freeze();
  bool has_answered(const Waiting& one);
  Task<Unit> hold_trees();

  const Store& store_;
  Client& client_;
  fs::Env& env_;
  const Hooks hooks_;
  std::function<Result<Instants*>()> local_ = [] { return nullptr; };
  std::uint64_t next_number_;
  std::map<std::uint64_t, Kept> all_;
  std::vector<std::weak_ptr<Frozen>> frozen_;  // copies of this store; the instant may be that of another host
  std::vector<Waiting> waiting_;
  std::int64_t ticked_ms_ = 0;
  bool is_removing_ = false, is_holding_ = false, has_new_trees_ = false;
};

}  // namespace kinfs::daemon
