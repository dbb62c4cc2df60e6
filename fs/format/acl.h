// POSIX access control lists, in the form that Linux gives to the attributes system.posix_acl_*; see acl(5). The
// kernel checks permissions. Three entries of an access ACL mirror the mode. Only the mode counts for these, so
// chmod(2) leaves the stored ACL alone. Pure functions.
#pragma once

#include <cstdint>

#include "storage/base/bytes.h"
#include "storage/base/result.h"

namespace kinfs::fs {

struct Rights {
  std::uint32_t mode = 0;
  Bytes acl;  // empty: the mode says everything
};

/// Returns the rights that `acl` gives, with the nine lowest bits of the mode. Fails with kInvalid if it is no ACL.
Result<Rights> rights_of(ByteView acl);
/// Returns the ACL as programs see it.
Bytes acl_of(const Rights& rights);
/// Returns the ACL of three entries that says the same as `mode`.
Bytes acl_of_mode(std::uint32_t mode);
/// Whether some group has all permissions in `acl`, before its mask.
bool has_full_group(ByteView acl);
/// Returns the permissions, from 0 to 7, of the file's own group.
std::uint32_t permissions_of_group(const Rights& rights);
/// Returns the permissions, from 0 to 7, that everybody but the owner has.
std::uint32_t permissions_of_all(const Rights& rights);
/// Returns the rights of a file that is made with `mode`. `default_acl` is that of its directory, or null.
Rights inherit(const Bytes* default_acl, std::uint32_t mode, std::uint32_t umask);
/// Returns `rights` with no more permissions for the file's group than others have. Named entries stay.
Rights without_group(const Rights& rights);
/// Merges two concurrent changes of rights. Returns `later`, but all except the owner whom `other` does not let read
/// get no more than it gives them. chmod(2) sets all bits at once, so `chmod +x` would else undo a `chmod 600`.
Rights keep_closed(const Rights& later, const Rights& other);
/// Does the same to the fields `mode` and `acl` of a file or a directory. Returns whether it has changed them.
template <class T>
bool keep_closed(T* later, const T& other) {
  auto [mode, acl] = keep_closed({later->mode, later->acl}, {other.mode, other.acl});
  std::swap(mode, later->mode);
  std::swap(acl, later->acl);
  return mode != later->mode || acl != later->acl;
}

}  // namespace kinfs::fs
