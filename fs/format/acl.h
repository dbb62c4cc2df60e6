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
/// Whether some group has all permissions in `acl`, before its mask.
bool has_full_group(ByteView acl);
/// Returns the rights of a file that is made with `mode`. `default_acl` is that of its directory, or null.
Rights inherit(const Bytes* default_acl, std::uint32_t mode, std::uint32_t umask);

}  // namespace kinfs::fs
