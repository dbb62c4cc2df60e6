#include "fs/format/acl.h"

#include <linux/posix_acl.h>

#include <array>
#include <map>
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

/// The entries of an ACL by tag and number, which is their order.
using AclEntries = std::map<std::pair<char, std::uint32_t>, std::uint32_t>;
constexpr std::uint32_t kNoId = ~0U;

/// Returns what the file's group and the named users and groups may do, after the mask.
AclEntries group_class_of(const Rights& rights) {
  const auto mask = rights.mode >> 3 & 07;
  AclEntries out{{{ACL_GROUP_OBJ, kNoId}, mask}};
  for (auto at = kHeader.size(); at + kEntryBytes <= rights.acl.size(); at += kEntryBytes) {
    const auto byte = [&](std::size_t i) -> std::uint32_t { return static_cast<std::uint8_t>(rights.acl[at + i]); };
    const char tag = rights.acl[at];
    const auto id = tag == ACL_GROUP_OBJ ? kNoId : byte(4) | byte(5) << 8 | byte(6) << 16 | byte(7) << 24;
    if (tag == ACL_USER || tag == ACL_GROUP_OBJ || tag == ACL_GROUP) out[{tag, id}] = byte(kPermissionsAt) & mask;
  }
  return out;
}

Bytes acl_with(AclEntries group_class, std::uint32_t mode, bool has_mask = true) {
  for (const char tag : {ACL_USER_OBJ, ACL_OTHER}) group_class[{tag, kNoId}] = 0;
  if (has_mask) group_class[{ACL_MASK, kNoId}] = 0;
  Bytes out(kHeader);
  for (const auto& [who, permissions] : group_class) {
    out += {who.first, 0, static_cast<char>(permissions), 0};
    for (int shift = 0; shift < 32; shift += 8) out += static_cast<char>(who.second >> shift);
  }
  return acl_of({mode, out});
}

/// Returns the permissions that a concurrent change may give to those who have `permissions`.
std::uint32_t most_beside(std::uint32_t permissions) { return (permissions & ACL_READ) != 0 ? 07 : permissions & 07; }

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

Bytes acl_of_mode(std::uint32_t mode) { return acl_with(group_class_of({mode, {}}), mode, /*has_mask=*/false); }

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

std::uint32_t permissions_of_group(const Rights& rights) { return group_class_of(rights).at({ACL_GROUP_OBJ, kNoId}); }

std::uint32_t permissions_of_all(const Rights& rights) {
  auto out = rights.mode & 07;
  for (const auto& [who, permissions] : group_class_of(rights)) out &= permissions;
  return out;
}

Rights inherit(const Bytes* default_acl, std::uint32_t mode, std::uint32_t umask) {
  Rights out{~umask & 0777, {}};
  if (default_acl != nullptr) out = rights_of(*default_acl).value_or(out);
  out.mode = mode & (out.mode | 07000);
  return out;
}

Rights without_group(const Rights& rights) {
  if (rights.acl.empty()) return {rights.mode & (~070U | (rights.mode & 07) << 3), {}};
  auto entries = group_class_of(rights);
  entries[{ACL_GROUP_OBJ, kNoId}] &= rights.mode & 07;
  return {rights.mode, acl_with(std::move(entries), rights.mode)};
}

Rights keep_closed(const Rights& later, const Rights& other) {
  Rights out{later.mode & (07700 | most_beside(other.mode >> 3) << 3 | most_beside(other.mode)), later.acl};
  const auto before = group_class_of(out), limits = group_class_of(other);
  auto entries = before;
  // A user whom `other` does not name may count as one of the file's group there, or as one of the others.
  const bool is_public = (other.mode & limits.at({ACL_GROUP_OBJ, kNoId}) & ACL_READ) != 0;
  for (const auto& [who, permissions] : before) {
    if (is_public || limits.contains(who)) continue;
    entries[who] &= other.mode & limits.at({ACL_GROUP_OBJ, kNoId});
    // An entry that withholds nothing can go, so that a member of the group keeps the group's rights.
    if (((before.at({ACL_GROUP_OBJ, kNoId}) | out.mode) & 07 & ~permissions) == 0) entries.erase(who);
  }
  for (const auto& [who, permissions] : limits) {
    if ((permissions & ACL_READ) == 0) entries[who] &= permissions;
  }
  if (entries != before) out.acl = acl_with(std::move(entries), out.mode);
  return out;
}

}  // namespace kinfs::fs
