// Decides what a user may do with a file, as the kernel does for system calls; see acl(5). Pure functions.
#pragma once

#include <unistd.h>

#include "fs/format/acl.h"
#include "fs/merge/siblings.h"
#include "fs/settle/settle.pb.h"

namespace kinfs::fs {

settle::User root_user();
/// Whether the user has the rights of the owner `uid`.
bool acts_as(const settle::User& user, std::uint32_t uid);

class Permission {
 public:
  Permission(const settle::User& user, const Entry& file);
  Permission(const settle::User& user, const DirectoryId& id, const DirectoryAttributes& directory);

  bool acts_as_owner() const { return user_.is_root() || is_owner_; }
  /// `wanted` is made of R_OK, W_OK and X_OK.
  bool allows(unsigned wanted) const;
  /// For a directory to which the user may write. A decision about the versions of one of its files needs the rights of
  /// unlink(2) and rename(2), and those of write(2) if it `writes`. Fails with kAccess or kRefused.
  Result<void> check_decision(const View& view, bool writes) const;

 private:
  const settle::User& user_;
  Rights rights_;
  std::uint32_t gid_;
  bool is_owner_;
};

}  // namespace kinfs::fs
