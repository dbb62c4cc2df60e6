// Checks the order in which hosts see what a roaming host writes. A program there works as git does: it writes a new
// commit, then replaces the branch by the commit's number. A program on each host reads the branch.
//  - On a roaming host the branch never goes back.
//  - While the near hosts are well, it never goes back on any of them, and they have the commit that it names.
//
// Threading: none; everything happens in the events of the World.
#pragma once

#include <cstdint>
#include <memory>
#include <string>
#include <vector>

#include "sim/mount.h"

namespace kinfs::sim {

class BranchChecker {
 public:
  /// The last host roams. `near_are_well`: no fault touches the near hosts, or the messages between them.
  BranchChecker(World& world, const std::vector<std::unique_ptr<SimMount>>& mounts, bool near_are_well,
                std::vector<std::string>& violations)
      : world_(world), mounts_(mounts), near_are_well_(near_are_well), violations_(violations) {}
  void run_until(std::int64_t end_us);
  bool done() const { return running_ == 0; }

 private:
  Task<Unit> write();
  Task<Unit> read(std::size_t host);

  World& world_;
  const std::vector<std::unique_ptr<SimMount>>& mounts_;
  const bool near_are_well_;
  std::vector<std::string>& violations_;
  std::int64_t end_us_ = 0;
  std::size_t running_ = 0;
};

}  // namespace kinfs::sim
