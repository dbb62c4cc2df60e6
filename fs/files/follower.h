// Follows the daemon of a roaming host: asks for its changes, and makes the mount (fs/rows/row_cache.h) and the kernel
// forget what they outdate.
//
// The kernel keeps names and attributes of followed files for a minute. It is told to drop the attributes when the row
// changes, and the name when that leads elsewhere. Pages need no notice: each open says whether they are still right.
//
// Threading: inside the strand.
#pragma once

#include <cstdint>
#include <set>

#include "fs/files/node_numbers.h"
#include "fs/files/shared.h"

namespace kinfs::fs {

class Follower {
 public:
  Follower(Shared& shared, const NodeNumbers& numbers) : shared_(shared), numbers_(numbers) {}
  /// Sets the kernel that is told of changes; null: there is none.
  void tell(KernelCache* kernel) { kernel_ = kernel; }
  /// The kernel may keep names that a process gave it which has died since.
  void resumed() { is_resumed_ = true; }
  /// Makes the kernel ask for the attributes of `node` again.
  void drop_attributes(std::uint64_t node) {
    if (kernel_ != nullptr) kernel_->drop_attributes(node);
  }
  /// Begins to follow if that is possible. Call it several times a second.
  void tick();

 private:
  Task<Unit> follow();
  void begin_anew(bool follows);
  void heard_of(const RowId& at);
  Task<Unit> check_names();
  Task<Unit> drop_unknown_names();

  Shared& shared_;
  const NodeNumbers& numbers_;
  KernelCache* kernel_ = nullptr;
  bool is_asking_ = false;
  bool is_resumed_ = false;
  std::set<RowId> to_check_;  // changed rows with names that the kernel knows
  bool is_checking_ = false;
};

}  // namespace kinfs::fs
