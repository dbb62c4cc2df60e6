// The planted bugs of mounts. They spoil puts on the way to the daemon, so the file layer needs no switches.
//
// Threading: none.
#pragma once

#include <map>
#include <optional>
#include <utility>
#include <vector>

#include "cluster/core/node.h"

namespace kinfs::sim {

/// The history leaves all checks of rights to the kernel. Only the simulator knows this bug, so the core has no name
/// for it.
inline constexpr auto kTrustPastRights = cluster::PlantedBug{1000};

class MountBugs {
 public:
  /// A row to put afterwards, with its partition key. Its versions need new events.
  using Extra = std::pair<Bytes, RowPut>;

  explicit MountBugs(cluster::PlantedBug bug) : bug_(bug) {}
  std::optional<Extra> spoil(const Bytes& partition_key, std::vector<RowPut>* rows);
  /// Whether this put is reported as refused, although it was done.
  bool denies(const std::vector<RowPut>& rows) const;

 private:
  void spoil_file(Version* version) const;

  const cluster::PlantedBug bug_;
  std::map<Bytes, Version> last_;  // by sort key: the last version of a file that this mount has put
  std::map<Bytes, Extra> moved_;   // by the sort key of the old name: the put that discards the moved file
};

}  // namespace kinfs::sim
