#include "fs/settle/auto_merge.h"

#include <sys/stat.h>

#include <algorithm>

namespace kinfs::fs {
namespace {

constexpr const char* kRecordPrefix = "trusted.kinfs.auto-merge.";  // and the user's number
constexpr std::uint32_t kNoUser = 0xffffffff;

settle::User least_writer(const DirectoryAttributes& directory, Hlc asked) {
  const bool has_team = directory.gid != directory.uid || !directory.acl.empty();
  // With the sticky bit, only the owner may set attributes.
  const auto writers = (directory.mode & S_ISVTX) != 0 ? 0 : directory.mode & (has_team ? 022 : 02);
  settle::User user;
  user.set_uid(writers == 0 ? directory.uid : kNoUser);
  user.set_is_root(user.uid() == 0 && std::max(directory.mode_set, directory.owner_set) < asked);
  if (writers == 0 || (writers == 020 && directory.acl.empty())) user.add_groups(directory.gid);
  return user;
}

}  // namespace

std::optional<XattrChange> auto_merge_record(const DirectoryAttributes& directory, const settle::User& user) {
  if (find_xattr(directory.xattrs, kAutoMerge) == nullptr) return std::nullopt;
  settle::AutoMergeRecord record;
  *record.mutable_user() = user;
  record.set_asked(directory.xattrs.at(kAutoMerge).set.value);
  return XattrChange{kRecordPrefix + std::to_string(user.uid()), record.SerializeAsString()};
}

std::vector<settle::User> auto_merge_users(const DirectoryAttributes& directory) {
  if (find_xattr(directory.xattrs, kAutoMerge) == nullptr) return {};
  const auto asked = directory.xattrs.at(kAutoMerge).set;
  std::vector<settle::User> out;
  for (const auto& [name, xattr] : directory.xattrs) {
    settle::AutoMergeRecord record;
    if (!name.starts_with(kRecordPrefix) || !xattr.value || !record.ParseFromString(*xattr.value)) continue;
    if (record.asked() == asked.value) out.push_back(record.user());
  }
  if (out.empty()) out.push_back(least_writer(directory, asked));
  return out;
}

}  // namespace kinfs::fs
