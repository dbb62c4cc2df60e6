// The near host's half of a journal (journal.h): gives what a roaming host has written to all hosts that keep it.
//
// It goes in steps. A step is a row that replaces another one, or any number of new rows. The next step begins once W
// owners and the holders of read leases have the last one. So near hosts never see, for instance, a branch of git
// before its commits.
//
// In the end all owners sync. One that was started anew meanwhile may have lost what it had confirmed, and gets all
// once more. For those that do not answer this node keeps hints.
#pragma once

#include <cstdint>
#include <map>
#include <set>
#include <vector>

#include "cluster/core/leases/write_gate.h"
#include "cluster/core/network/network.h"
#include "cluster/core/rows/outbox.h"
#include "cluster/core/rows/replica.h"

namespace kinfs::cluster {

class Relay : Uses<Run, const Ring, OwnDisk, Backlog, Effects, Network> {
 public:
  Relay(Uses shared, Outbox& outbox, WriteGate& gate) : Uses(shared), outbox_(outbox), gate_(gate) {}
  /// Takes a part of the journal of `message.from`, and answers once the owners and this node have it on their disks.
  void take(const Message& message, HandOver part);

 private:
  struct Part {
    ReturnTo to;
    Receipts::Token receipts;
    std::vector<RowsOfKey> writes;
    std::vector<std::uint32_t> withheld;  // see WriteRowsReply
    std::size_t begin = 0, end = 0;  // of the present step
    std::vector<NodeId> have;        // the present step: this node, and owners
    std::set<NodeId> owners;         // that have confirmed a step, which they may not have synced
    std::map<NodeId, Bytes> runs;    // runs_ when the part came
    OpenCalls open;
    bool is_syncing = false;
    std::uint64_t origin = 0;  // that has saved the present step
    std::size_t gated = 0;     // writes that have come to the gate
    bool is_held = false;      // there
  };
  void go_on(std::uint64_t id);
  bool replaces(const RowsOfKey& write) const;
  bool is_step_done(const Part& part) const;
  bool is_held(std::uint64_t id, Part& part);
  bool begin_step(std::uint64_t id, Part& part);
  void ask(std::uint64_t id, Part& part, NodeId owner, std::size_t begin, std::size_t end, bool sync);
  void keep_hints(std::uint64_t id, NodeId owner, std::size_t begin, std::size_t end);
  void sync(std::uint64_t id, Part& part);
  void fail(std::uint64_t id, const Error& error);
  void synced(std::uint64_t id, const Response<SyncStoreReply>& got);
  void go_on_without(std::uint64_t id, NodeId owner, std::size_t begin, std::size_t end);

  Outbox& outbox_;
  WriteGate& gate_;
  std::map<std::uint64_t, Part> parts_;
  std::map<NodeId, Bytes> runs_;        // the start in which each owner synced last
};

}  // namespace kinfs::cluster
