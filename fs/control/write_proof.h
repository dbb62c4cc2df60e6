// How a command proves that it has opened a directory through a mount that can be written to.
//
// The kernel checks no mount flag for an ioctl(2), and does not tell through which bind mount it came. It does check
// for fsetxattr(2). So the command gets a ticket for its descriptor by an ioctl, and hands it back as the value of an
// attribute that is never stored. The proof holds for this descriptor and this user.
#pragma once

#include <sys/ioctl.h>
#include <sys/xattr.h>

#include <cerrno>
#include <cstdint>

#include "storage/base/result.h"

namespace kinfs::fs {

inline constexpr unsigned kWriteTicketCommand = _IOR('k', 0xC8, std::uint64_t);
/// In this name space the kernel checks the mount, and no permission of the directory.
inline constexpr const char* kWriteProofXattr = "system.kinfs.write-proof";
/// The mount's refusal of a change without a proof.
inline constexpr const char* kNoWriteProof = "the mount is read-only; use a writable mount";

/// Call it before an ioctl that changes anything. Fails with kRefused on a read-only mount. Other failures are left to
/// that ioctl.
inline Result<void> prove_writable(int directory) {
  std::uint64_t ticket = 0;
  if (::ioctl(directory, kWriteTicketCommand, &ticket) == 0 &&
      ::fsetxattr(directory, kWriteProofXattr, &ticket, sizeof ticket, 0) != 0 && errno == EROFS) {
    return fail(Errc::kRefused, "the mount is read-only; run this in a mount that can be written to");
  }
  return {};
}

}  // namespace kinfs::fs
