// Records for whom the daemons merge below a directory, so that they use the rights of these users and no more.
//
// Any writer of the directory can give kAutoMerge any value. So the mount
// records each user in an attribute of the name space "trusted", which only root can write. A record counts only beside
// the setting of kAutoMerge for which it was made: removing that attribute ends all requests. Pure functions.
#pragma once

#include "fs/files/calls.h"
#include "fs/settle/settle.pb.h"

namespace kinfs::fs {

/// Clean merges happen by themselves below a directory that has this extended attribute.
inline constexpr const char* kAutoMerge = "user.kinfs.auto-merge";
/// Setting this attribute with XATTR_REPLACE makes the mount record the caller instead. The kernel checks the
/// permissions.
inline constexpr const char* kAutoMergeForCaller = "user.kinfs.auto-merge.caller";

/// Returns the change that records `user`; nullopt if the directory lacks kAutoMerge.
std::optional<XattrChange> auto_merge_record(const DirectoryAttributes& directory, const settle::User& user);
/// Returns the users who have asked for merges. If kAutoMerge has no record, returns one with the least rights that
/// setting it takes.
std::vector<settle::User> auto_merge_users(const DirectoryAttributes& directory);

}  // namespace kinfs::fs
