// The kernel checks a path with the names and rights of folders that it may have kept for a second, but it finds a new
// file at once. So a user could open a file that was made only after another host had closed or moved its folder.
// Before an open, the mount therefore looks whether the folders above are still as the kernel knows them.
//
// It refuses nothing itself: only the kernel knows where the path began.
//
// Threading: inside the strand.
#pragma once

#include <cstdint>

#include "fs/files/attributes.h"
#include "fs/files/follower.h"
#include "fs/files/shared.h"

namespace kinfs::fs {

class PathCheck {
 public:
  PathCheck(Shared& shared, const Attributes& attributes, Follower& follower)
      : shared_(shared), attributes_(attributes), follower_(follower) {}

  /// Fails with kNotFound if the kernel must walk the path to `node` again; that second try passes. Root and the owner
  /// of `node` always pass. A mount with trust (fs/rows/trust.h) answers from its memory.
  Task<Result<Unit>> before_open(std::uint64_t node, Caller caller);

 private:
  Task<bool> has_new_rights(Inode folder);
  Task<bool> has_moved(Inode folder);
  bool is_lately(std::int64_t then_ms) const;

  Shared& shared_;
  const Attributes& attributes_;
  Follower& follower_;
};

}  // namespace kinfs::fs
