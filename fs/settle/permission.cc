#include "fs/settle/permission.h"

#include <endian.h>
#include <linux/posix_acl.h>
#include <linux/posix_acl_xattr.h>
#include <sys/stat.h>

#include <algorithm>
#include <cstring>

#include "fs/format/tops.h"

namespace kinfs::fs {
namespace {

bool has_uid(const settle::User& user, std::uint32_t uid) {
  return user.has_owns_all() ? user.owns_all() : user.uid() == uid;
}

bool has_group(const settle::User& user, std::uint32_t gid) {
  return std::find(user.groups().begin(), user.groups().end(), gid) != user.groups().end();
}

}  // namespace

settle::User root_user() {
  settle::User user;
  user.set_is_root(true);
  return user;
}

bool acts_as(const settle::User& user, std::uint32_t uid) { return user.is_root() || has_uid(user, uid); }

Permission::Permission(const settle::User& user, const Entry& file)
    : user_(user), rights_{file.mode, file.acl}, gid_(file.gid), is_owner_(has_uid(user, file.uid)) {}

Permission::Permission(const settle::User& user, const DirectoryId& id, const DirectoryAttributes& directory)
    : user_(user),
      rights_{directory.mode, directory.acl},
      gid_(directory.gid),
      is_owner_(directory.owner_set == Hlc{} && is_top(id) ? user.owns_top() : has_uid(user, directory.uid)) {}

bool Permission::allows(unsigned wanted) const {
  const auto gives = [wanted](unsigned bits) { return (bits & wanted) == wanted; };
  if (user_.is_root()) return true;
  if (is_owner_) return gives(rights_.mode >> 6);
  const bool is_in_group = user_.has_in_all_groups() ? user_.in_all_groups() : has_group(user_, gid_);
  const auto mask = rights_.mode >> 3 & 07;
  if (rights_.acl.empty() || mask == 0) return gives(is_in_group ? mask : rights_.mode);
  const auto acl = acl_of(rights_);
  bool is_named = false;
  posix_acl_xattr_entry entry{};
  // The entries of users come before those of groups.
  for (auto at = sizeof(posix_acl_xattr_header); at + sizeof entry <= acl.size(); at += sizeof entry) {
    std::memcpy(&entry, acl.data() + at, sizeof entry);
    const auto tag = le16toh(entry.e_tag);
    const auto id = le32toh(entry.e_id);
    const bool is_enough = gives(le16toh(entry.e_perm) & mask);
    if (tag == ACL_USER && id == user_.uid()) return is_enough;
    if ((tag == ACL_GROUP_OBJ && is_in_group) || (tag == ACL_GROUP && has_group(user_, id))) {
      if (is_enough) return true;
      is_named = true;
    }
  }
  return !is_named && gives(rights_.mode);
}

Result<void> Permission::check_decision(const View& view, bool writes) const {
  const bool must_own = (rights_.mode & S_ISVTX) != 0 && !acts_as_owner();
  for (const auto& shown : view.names) {
    const Permission file(user_, shown.entry);
    if (writes && shown.entry.type != FileType::kRegular) return fail(Errc::kRefused, "it is not a regular file");
    if (file.acts_as_owner()) continue;
    if (must_own) return fail(Errc::kAccess, "a version belongs to another user, and its folder has the sticky bit");
    if ((writes || view.link_count > 1) && !file.allows(R_OK | W_OK)) {
      return fail(Errc::kAccess, "you may not write to all of its versions; ask their owner");
    }
  }
  return {};
}

}  // namespace kinfs::fs
