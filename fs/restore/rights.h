// The rights that a restore needs, and the changes of rights that it makes. A user needs those of the same change by
// hand, but a file keeps its owner. Pure functions.
#pragma once

#include "fs/files/calls.h"
#include "fs/restore/archive.h"
#include "fs/settle/permission.h"

namespace kinfs::fs {

bool acts_for_group(const settle::User& user, std::uint32_t gid);
/// Whether the user may make or remove the name of a file that belongs to `uid`. The owner of a directory could give
/// itself that right.
bool may_change_name(const settle::User& user, const DirectoryId& id, const DirectoryAttributes& directory,
                     std::uint32_t uid);
/// Takes the set-id bits and capabilities from `entry` that the user could not set. Returns whether there were any.
bool drop_privileges(const settle::User& user, Entry* entry);
/// Whether two files have the same content and attributes. The facts of a gap tell its content.
bool is_in_same_state(const Thing& wanted, const Thing& now);

/// Returns what gives a directory the owner, mode, ACLs and extended attributes of `wanted`; nullopt if it has them.
/// Fails with kAccess.
Result<std::optional<Change>> change_to(const DirectoryAttributes& wanted, const DirectoryId& id,
                                        const DirectoryAttributes& now, const settle::User& user);
/// Whether `change` may let a further user in.
bool may_open(const Change& change, const DirectoryAttributes& now);

/// Returns the number that this host shows for a stored user, or group. If it is empty, the stored number is shown.
using OwnerWords = std::function<std::string(std::uint32_t stored, bool is_group)>;
/// Return words such as "mode 700 becomes 755"; none if the same users have the same rights.
std::string rights_words(const Entry& now, const Entry& wanted, const OwnerWords& owner = {});
std::string rights_words(const DirectoryAttributes& now, const DirectoryAttributes& wanted, const OwnerWords& owner);

}  // namespace kinfs::fs
