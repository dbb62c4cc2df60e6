// Serves the lock calls of a roaming host. Such a host reads and writes its rows alone, so they must follow the lock.
//
// A call goes to one near host, the *gate*, which coordinates it (locks/lock_coordinator.h): a laptop may reach no
// other one. After a grant the gate reads the file's rows by quorum, and this host saves those that are newer than its
// own. Before a mount gives a range up, it has these rows *delivered*: the journal sends them before anything slow.
//
// If no near host says anything for about a second, the verdict is kNotShared. Later calls get that verdict at once,
// until one of these hosts is heard again. A gate that is busy for some seconds is not offline: the verdict is then
// kUndecided.
//
// Threading: none.
#pragma once

#include <cstdint>
#include <list>
#include <map>
#include <optional>
#include <vector>

#include "cluster/core/rows/journal.h"

namespace kinfs::cluster {

class LaptopLocks : Uses<Run, const Ring, OwnDisk, const Backlog, const GuardRows, Effects, Network> {
 public:
  LaptopLocks(Uses shared, Journal& journal) : Uses(shared), journal_(journal) {}
  /// Answers with a LockResult, or with kBusy if too many calls are under way.
  void ask(const Asker& asker, LockCall call);
  /// Answers a kDeliver. If its wish is exclusive, it also waits for the other rows of the journal, unless they are
  /// slow: scripts lock one file, and write another.
  void deliver(const Asker& asker, LockCall call);
  /// Call it after the tick of the journal.
  void tick();

 private:
  struct Errand {
    Asker asker;
    LockCall call;             // without its rows
    std::vector<RowKey> rows;  // that are to come with a grant
    OpenCalls asked = {};
    std::int64_t asked_ms = 0;  // Time::real_ms() of the last attempt
    int attempts = 0;
    LockResult result = {};
  };
  using Errands = std::list<Errand>;
  struct Delivery {
    Asker asker;
    std::vector<RowKey> rows;
    std::uint64_t last_entry = 0;  // of the other rows; 0: they do not count
    std::int64_t began_ms = 0;
  };

  /// Returns the near hosts that may answer. The one that did so last comes first.
  std::vector<NodeId> gates() const;
  void attempt(Errands::iterator errand);
  void answered(Errands::iterator errand, const Response<ForwardReply>& got);
  void compare_row(Errands::iterator errand, const RowKey& key, const Response<ForwardReply>& got);
  void save_row(Errands::iterator errand, const RowKey& key, const Response<ReadRowReply>& got);
  void finish(Errands::iterator errand);
  /// Answers the delivery if it is over, and returns whether it has done so.
  bool settle(const Delivery& delivery);

  Journal& journal_;
  Errands errands_;
  std::vector<Delivery> deliveries_;
  NodeId gate_{};
  std::int64_t last_busy_ms_ = 0;
  std::optional<std::int64_t> busy_since_ms_;  // the gates have answered nothing but kBusy since
  std::map<NodeId, std::int64_t> avoided_ms_;  // a host is no gate until it is heard after this Time::real_ms()
};

}  // namespace kinfs::cluster
