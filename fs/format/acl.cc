#include "fs/format/acl.h"

#include <linux/posix_acl.h>

#include <array>
#include <optional>

namespace kinfs::fs {
namespace {

constexpr ByteView kHeader("\2\0\0\0", 4);
constexpr std::size_t kEntryBytes = 8;  // little-endian: tag (2), permissions (2), user or group (4)
constexpr std::size_t kPermissionsAt = 2;

/// Returns where `acl` has the permissions that the mode mirrors: those of others, of the group, and of the owner.
std::optional<std::array<std::size_t, 3>> mirrored(ByteView acl) {
  if (!acl.starts_with(kHeader) || acl.size() % kEntryBytes != kHeader.size()) return std::nullopt;
  std::size_t others = 0, group = 0, owner = 0;
  for (auto at = kHeader.size(); at < acl.size(); at += kEntryBytes) {
    if (acl[at] == ACL_OTHER) others = at + kPermissionsAt;
    if (acl[at] == ACL_MASK || (acl[at] == ACL_GROUP_OBJ && group == 0)) group = at + kPermissionsAt;
    if (acl[at] == ACL_USER_OBJ) owner = at + kPermissionsAt;
  }
  if (others == 0 || group == 0 || owner == 0) return std::nullopt;
  return std::array{others, group, owner};
}

}  // namespace

Result<Rights> rights_of(ByteView acl) {
  const auto places = mirrored(acl);
  if (!places) return fail(Errc::kInvalid, "an ACL needs entries for the owner, the group and others");
  Rights out;
  for (std::size_t i = 0; i < places->size(); ++i) {
    out.mode |= (static_cast<std::uint8_t>(acl[(*places)[i]]) & 07U) << 3 * i;
  }
  if (acl.size() > kHeader.size() + places->size() * kEntryBytes) out.acl = acl;
  return out;
}

Bytes acl_of(const Rights& rights) {
  auto out = rights.acl;
  const auto places = mirrored(out);
  for (std::size_t i = 0; places && i < places->size(); ++i) {
    out[(*places)[i]] = static_cast<char>(rights.mode >> 3 * i & 07);
  }
  return out;
}

bool has_full_group(ByteView acl) {
  for (auto at = kHeader.size(); at + kEntryBytes <= acl.size(); at += kEntryBytes) {
    if ((acl[at] == ACL_GROUP_OBJ || acl[at] == ACL_GROUP) && acl[at + kPermissionsAt] == 07) return true;
  }
  return false;
}

Rights inherit(const Bytes* default_acl, std::uint32_t mode, std::uint32_t umask) {
  Rights out{~umask & 0777, {}};
  if (default_acl != nullptr) out = rights_of(*default_acl).value_or(out);
  out.mode = mode & (out.mode | 07000);
  return out;
}

}  // namespace kinfs::fs
