// Lets an import give this host blocks from plain files, so that they need not come over the line:
//
//   defer-blocks yes|no              for ten minutes, this host gets no blocks unasked; or from now on again
//   seed-block KEY PIECE...          stores a block; KEY is from block_key_bytes(), and the pieces are its bytes
//
// The store checks the hash, so a wrong seed does no harm. After an interrupt, the blocks come from other hosts.
//
// Threading: the thread of the host.
#pragma once

#include "daemon/host/service.h"

namespace kinfs::daemon {

class Seeding : public Service {
 public:
  Seeding(NodeAccess& access, cluster::Node& node) : access_(access), node_(node) {}
  std::vector<Command> commands() override;

 private:
  void seed(const Call& call, const Reply& reply);

  NodeAccess& access_;
  cluster::Node& node_;
};

}  // namespace kinfs::daemon
