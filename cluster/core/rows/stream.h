// Gives the other owners the puts of a mount's queue (cluster/queue/put_queue.h), many in one message.
//
// Such a put is saved here and answered at once. An owner takes all rows of a message or none, and the daemon asks for
// the next flush only when the last one has ended. So the owners get the puts in their order.
//
// Threading: none.
#pragma once

#include <optional>
#include <vector>

#include "cluster/core/rows/replication.h"

namespace kinfs::cluster {

class Stream : Uses<Run, const Ring, Backlog, Effects, Network> {
 public:
  Stream(Uses shared, Replication& replication) : Uses(shared), replication_(replication) {}
  /// Takes the other owners out of the plan of a queued put, and keeps its rows for them. Leaves the plan as it is
  /// unless all rows have the same owners.
  void divert(Replication::Plan& plan);
  /// Sends the rows that were kept. Answers with a PutResult without rows once W owners have them.
  void flush(const Asker& asker);

 private:
  Replication& replication_;
  std::optional<Replication::Plan> plan_;  // of the next message
  std::vector<Outbox::Entry> entries_;
};

}  // namespace kinfs::cluster
