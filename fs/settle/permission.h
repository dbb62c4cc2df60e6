// Decides what a user may do with a file, as the kernel does for system calls; see acl(5). Pure functions.
#pragma once

#include <unistd.h>

#include "fs/format/acl.h"
#include "fs/format/entry.h"
#include "fs/settle/settle.pb.h"

namespace kinfs::fs {

settle::User root_user();

class Permission {
 public:
  Permission(const settle::User& user, const Entry& file);
  Permission(const settle::User& user, const DirectoryId& id, const DirectoryAttributes& directory);

  bool acts_as_owner() const { return user_.is_root() || is_owner_; }
  /// `wanted` is made of R_OK, W_OK and X_OK.
  bool allows(unsigned wanted) const;

 private:
  const settle::User& user_;
  Rights rights_;
  std::uint32_t gid_;
  bool is_owner_;
};

}  // namespace kinfs::fs
