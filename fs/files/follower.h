// Follows the daemon: asks for its changes, and makes the mount (fs/rows/row_cache.h) and the kernel
// forget what they outdate.
//
// The kernel keeps names and attributes of followed files for as long as fs/rows/trust.h allows. It is told to drop the
// attributes when the row changes, and the name when that leads elsewhere. Pages need no notice: each open says whether
// they are still right.
//
// Threading: inside the strand.
#pragma once

#include <cstdint>

#include "fs/files/node_numbers.h"
#include "fs/files/shared.h"

namespace kinfs::fs {

class Follower {
 public:
  Follower(Shared& shared, const OpenFiles& files, const NodeNumbers& numbers)
      : shared_(shared), files_(files), numbers_(numbers) {}
  /// Sets the kernel that is told of changes; null: the mount ends, and gives its lease back.
  void tell(KernelCache* kernel);
  /// The kernel may keep names that a process gave it which has died since.
  void resumed() {
    is_resumed_ = true;
    shared_.rows.trust().want();
  }
  /// A program uses the mount: takes a lease, without waiting for it.
  void use();
  /// The row has changed, and the kernel has made no call for that.
  void tell_of(const RowId& at);
  /// Makes the kernel ask for the attributes of `node` again.
  void drop_attributes(std::uint64_t node) {
    if (kernel_ != nullptr) kernel_->drop_attributes(node);
  }
  /// The row of `node` shows it as `name`. The kernel may know it by another one.
  void doubt_name(std::uint64_t node, const std::string& name) {
    const auto* inode = shared_.inodes.find(node);
    if (inode != nullptr && inode->is_kept_long && inode->name != name) shared_.doubted_rows.insert(inode->at);
  }
  /// Begins to follow if that is needed, and notices the end of a lease. Call it several times a second.
  void tick();

 private:
  Task<Unit> follow();
  void begin_anew(bool follows, bool is_sole);
  void look_at_lease();
  void doubt_kernel();
  void begin_checks();
  void heard_of(const RowId& at);
  Task<Unit> check_names();
  Task<Unit> drop_unknown_names();
  void drop_unknown(const RowId& at, const RowState& row);

  Shared& shared_;
  const OpenFiles& files_;
  const NodeNumbers& numbers_;
  KernelCache* kernel_ = nullptr;
  std::uint64_t heard_ = 0;  // the number of the last change
  bool is_asking_ = false;
  bool is_resumed_ = false;
  bool is_checking_ = false;
};

}  // namespace kinfs::fs
