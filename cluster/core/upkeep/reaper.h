// Forgets removed rows: erases rows that have only tombstones left from all owners, once no host can bring back the
// removed versions.
//
// The first owner of a partition does this for all owners, in passes:
//   1. All horizons have passed the row (horizon.h), and after that all owners have the same digest of the partition.
//      So no host has, or will get, another version of the row.
//   2. All owners sync the partition. None may restart meanwhile, since it might lose something.
//   3. The first owner tells the others. Each erases the rows that are still as they were when they were compared.
//
// Keepers without a vote take part as owners do, but need not be present together. The first owner remembers up to
// which horizon each of them has *agreed*, that is, gone through steps 1 and 2, and reaps up to the least of these. A
// keeper that has missed step 3 erases its rows when it next compares (AntiEntropy::sort_out). It gets the floor
// with its next agreement.
//
// Each owner also keeps a *floor* of the partition: a clock up to which it has every living version there. A version
// with a clock up to the floor that comes later, and that the owner does not know, was removed: it is *dead*. So no
// removed version comes back with a disk that was away, with an old copy of a disk, with a late message, or from a file
// that was opened before.
//
// States are merged with the floors of both sides (version.h). A dead version leaves a tombstone, which reaches all
// owners as any change does, and is reaped in its turn. A host that gives up a partition loses its floor there. A new
// owner gets the floors of the hosts that give it all their data (AntiEntropy::give_all). A host whose disk was emptied
// has no floor until something is reaped.
//
// A tombstone with a value stays, since it tells more than that something was removed.
//
// Threading: none.
#pragma once

#include <cstdint>
#include <map>
#include <optional>
#include <set>
#include <vector>

#include "cluster/core/network/network.h"
#include "cluster/core/upkeep/horizon.h"
#include "cluster/core/upkeep/partition_sums.h"

namespace kinfs::cluster {

/// Whether the row is still as `item` names it, is removed, and `floor` applies to all versions that it has seen.
bool may_reap(const Run& run, OwnDisk& disk, const Item& item, Hlc floor);
/// Returns the keys of the rows of `reap` that are still as it names them, and are removed up to its floor.
std::vector<RowKey> rows_to_reap(const Run& run, OwnDisk& disk, const Reap& reap);

class Reaper : Uses<Run, const Ring, OwnDisk, Effects, Network> {
 public:
  Reaper(Uses shared, PartitionSums& sums, Horizon& horizon) : Uses(shared), sums_(sums), horizon_(horizon) {}
  void tick();
  /// A member has lost rows. All keepers must agree anew.
  void note_loss() { has_loss_ = true; }
  /// Another owner says what to erase.
  void reap(const Message& message, const Reap& reap);
  /// Another node has given this one all its data of some partitions: takes over the floors there.
  void given(const Message& message, const SyncStore& sync);

 private:
  enum class Step { kLook, kRuns, kCompare, kSync, kReap };
  struct Peer {
    std::vector<std::size_t> of;  // indexes of the chosen partitions that it owns too
    Bytes run;
    bool failed = false;
  };
  struct Chosen {
    PartitionSum sum;
    std::set<NodeId> left_out = {};  // keepers that have another sum, or have not answered
  };
  struct Agreement {
    Hlc until;
    bool lacks_floor = false;  // rows were reaped without that keeper
  };
  struct Pass {
    Step step = Step::kLook;
    LayoutId head;
    Hlc floor;
    std::size_t next = 0;  // next partition to look at; later the next of `chosen` to reap
    std::vector<Chosen> chosen;
    std::map<NodeId, Peer> peers;
    OpenCalls asked;               // in this step
    Bytes after;                   // rows up to this key of the present partition are done
  };
  bool may_begin() const;
  bool still_holds() const;
  bool is_first(std::uint16_t partition) const;
  bool may_be_absent(NodeId keeper, Shard shard) const;
  void follow_members();
  Agreement agreed(NodeId keeper, Shard shard) const;
  bool can_get_on(Shard shard, Hlc grave) const;
  bool waits_for_stand_in(Shard shard) const;
  void note_agreements();
  void look();
  void number_chosen();
  void ask_all(Step step);
  void compared(const Response<ComparePartitionsReply>& got);
  void synced(const Response<SyncStoreReply>& got);
  void next_step();
  void reap_page();
  void tell(const Chosen& chosen, const Reap& reap);
  void tell(NodeId keeper, Reap reap);
  void apply(const Reap& reap);

  PartitionSums& sums_;
  Horizon& horizon_;
  std::optional<Pass> pass_;
  /// Only of this start, since the disk may have lost rows before it. Each member has an entry.
  std::map<NodeId, std::map<Shard, Agreement>> agreed_;
  bool has_loss_ = false;  // since follow_members()
  std::int64_t next_ms_ = 0;
  std::size_t first_ = 0;  // partition that the next pass begins with
};

}  // namespace kinfs::cluster
