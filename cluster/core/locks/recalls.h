// Brings a recall from the owner of a lock to the mount that holds it.
//
// A mount with locks keeps one call waiting here. Each such mount hears of all recalls for this host, and ignores the
// holders that it does not know. A recall may be lost: the program that waits causes another one in half a second.
//
// Threading: none.
#pragma once

#include <cstdint>
#include <set>
#include <utility>
#include <vector>

#include "cluster/core/network/network.h"

namespace kinfs::cluster {

class Recalls : Uses<Run, Network> {
 public:
  explicit Recalls(Uses shared) : Uses(shared) {}
  /// Answers with the next recalls, or after some seconds with none.
  void listen(const Asker& asker);
  /// Sends the recall on its way. `via` has coordinated the last call of its holder, and may be this node.
  void pass(NodeId via, const LockRecall& recall);
  void tick();

 private:
  void answer();

  std::vector<std::pair<Asker, std::int64_t>> listeners_;  // each with the end of its wait
  std::set<std::uint64_t> recalled_;                       // holders, of which no mount has heard yet
};

}  // namespace kinfs::cluster
