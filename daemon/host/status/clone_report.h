// Names the hosts whose key two machines use (cluster/core/upkeep/clones.h), and lets an admin end that report.
//
// Threading: the thread of the node.
#pragma once

#include <vector>

#include "daemon/host/service.h"

namespace kinfs::daemon {

class CloneReport : public Service {
 public:
  explicit CloneReport(cluster::Node& node) : node_(node) {}

  /// "dismiss-clones" takes no arguments, and does not fail.
  std::vector<Command> commands() override;
  void report(Status& status) const override;

 private:
  cluster::Node& node_;
};

}  // namespace kinfs::daemon
