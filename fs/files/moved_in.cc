#include "fs/files/moved_in.h"

#include <sys/stat.h>

#include "fs/format/acl.h"
#include "fs/format/xattrs.h"

namespace kinfs::fs {

void MovedIn::made(const Attr& attr, const DirectoryAttributes& folder, const Caller& caller) {
  constexpr std::size_t kMostNewcomers = 1 << 14;
  newcomers_.erase(attr.node);
  const auto* acl = find_xattr(folder.xattrs, kDefaultAcl);
  if (caller.uid == 0 || (folder.mode & S_ISGID) == 0 || acl == nullptr) return;
  const auto inherited = rights_of(*acl).value_or(Rights());
  if (permissions_of_group(inherited) != 07) return;
  // A directory gets its rights only after all that lies in it.
  if (newcomers_.size() >= kMostNewcomers) {
    std::erase_if(newcomers_, [](const auto& one) { return !one.second.is_directory || one.second.moved_in_ms; });
    if (newcomers_.size() >= kMostNewcomers / 2) newcomers_.clear();
  }
  newcomers_[attr.node] = {.thread = caller.thread,
                           .is_directory = attr.type == FileType::kDirectory,
                           .made_ns = attr.mtime_ns,
                           .folder_gid = folder.gid,
                           .most_for_others = inherited.mode & S_IRWXO,
                           .gid = attr.gid,
                           .mode = attr.mode};
}

bool MovedIn::Newcomer::is_ended_by(const Change& change, const Caller& caller, std::int64_t mono_ms) const {
  constexpr std::int64_t kAdjustMs = 2000;
  // mv sets a mode with special bits twice, the second time as an ACL.
  const bool is_second_mode =
      change.mode && has_mode && moved_in_ms && (!change.acl || ((*change.mode ^ mode) & ACCESSPERMS) != 0);
  return caller.thread != thread || is_second_mode || (change.acl && !change.acl->empty()) ||
         find_xattr(change.xattrs, kDefaultAcl) != nullptr || mono_ms - moved_in_ms.value_or(mono_ms) > kAdjustMs;
}

/// A new group would take over the set-group-id bit of a program.
bool MovedIn::Newcomer::is_for_group() const {
  return (mode & (gid == folder_gid ? S_IRGRP : S_IROTH)) != 0 && (is_directory || (mode & (S_ISUID | S_ISGID)) == 0);
}

Change MovedIn::adjusted(std::uint64_t node, Change change, const Caller& caller, std::int64_t mono_ms) {
  const auto found = newcomers_.find(node);
  if (found == newcomers_.end()) return change;
  auto& one = found->second;
  const bool was_adjusted = one.moved_in_ms && one.is_for_group();
  if (one.is_ended_by(change, caller, mono_ms)) {
    // The thread has set a group before, and these rights are meant for that one.
    if (was_adjusted && caller.thread == one.thread && change.acl && !change.acl->empty()) change.gid = one.gid;
    newcomers_.erase(found);
    return change;
  }
  one.gid = change.gid.value_or(one.gid);
  one.mode = change.mode.value_or(one.mode);
  one.has_mode |= change.mode.has_value();
  if (change.mtime_ns && *change.mtime_ns < one.made_ns && !one.moved_in_ms) one.moved_in_ms = mono_ms;
  if (!one.moved_in_ms) return change;
  if (one.is_for_group()) {
    change.gid = one.folder_gid;
    change.mode = (one.mode & (S_ISVTX | S_IRWXU | one.most_for_others)) | (one.mode & S_IRWXU) >> 3 |
                  (one.is_directory ? S_ISGID : 0);
    change.xattrs.erase(kDefaultAcl);  // mv removes the one that the directory has inherited
  } else if (was_adjusted) {
    change.gid = one.gid;
    change.mode = one.mode;
  }
  return change;
}

}  // namespace kinfs::fs
