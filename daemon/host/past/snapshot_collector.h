// Removes the rows of a pool (fs/past/snapshot_index.h) that no snapshot has any more, and the ends that none needs.
//
// A row must not go while some host makes a snapshot that shares it. Only the host of a pool adds snapshots to it, so
// only that host collects there, and never while it has an instant. It first catches up with the near hosts: its disk
// may be new, or an older copy, and lack heads that it has put itself. A pool whose host is no member gets no further
// snapshot, so all near hosts collect there.
//
// The removal of a head leaves a note in the same batch, so a restart loses no duty.
//
// Threading: the thread of the node.
#pragma once

#include "daemon/host/past/instants.h"
#include "fs/past/snapshots.h"

namespace kinfs::daemon {

class SnapshotCollector : public Service {
 public:
  struct Hooks {
    std::function<bool(const Bytes& pool)> collects;
    /// Whether this host has all rows that it has put up to that Env::mono_ms. Asks other hosts for them.
    std::function<bool(std::int64_t since_ms)> has_caught_up;
  };
  static Hooks hooks_for(cluster::Node& node);
  /// All references must outlive it.
  SnapshotCollector(Store& store, Instants& instants, Client& client, fs::Env& env, Hooks hooks);

  void add_to(Batch& batch) override;
  void saved(const Batch& batch) override;
  void tick() override;
  bool idle() const override { return !is_working_; }
  void close() override { go_on(/*may=*/false); }

 private:
  /// The rows and files that the remaining snapshots of a pool need.
  struct Marks;
  using Choice = std::function<bool(const Bytes& sort_key, const Row& row)>;
  void note_due(const Bytes& pool);
  void go_on(bool may);
  Task<Result<RowPage>> scan(Bytes partition, Bytes from, ScanLimit limit);
  Task<Result<Unit>> remove_rows(Bytes partition, Choice is_garbage);
  Task<Result<Unit>> collect_ends(Bytes pool, Marks* marks);
  Task<Result<Unit>> collect(Bytes pool);

  Store& store_;
  Instants& instants_;
  fs::Env& env_;
  const Hooks hooks_;
  fs::Snapshots snapshots_;
  struct Due {
    std::int64_t since_ms = 0, next_ms = 0;
  };
  std::map<Bytes, Due> due_;
  std::uint64_t quiet_spell_ = 0;       // the last one
  std::size_t weight_ = 0;              // of the rows that were read in this tick
  std::optional<Promise<bool>> pause_;  // of the work, until the next tick
  bool is_working_ = false;
};

}  // namespace kinfs::daemon
