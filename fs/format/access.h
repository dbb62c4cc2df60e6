// Keeps what was put into a private directory private when another host makes a directory of the same name.
//
// The owner and the rights with which a directory is made are part of its id. So directories that differ in them are
// two, and their names become siblings.
//
// chmod(2) and chown(2) cannot change an id. Directories that were made alike are one, also if one of them was made
// private afterwards. The versions of its own row therefore say from which calls of mkdir(2) they stem, and a private
// version is never opened up by one that stems from other calls. Pure functions.
#pragma once

#include <cstdint>
#include <string_view>
#include <vector>

#include "fs/format/entry.h"

namespace kinfs::fs {

/// Whether both directories have one owner, and give all other users the same rights. The usual umasks 022 and 002 make
/// no difference if the group is the owner's own, which has the owner's number. Nor does the owner if the group has all
/// rights, and there is no sticky bit.
bool has_same_access(const DirectoryAttributes& a, const DirectoryAttributes& b);

/// A call of mkdir(2).
struct NewDirectory {
  DirectoryId parent{};
  std::uint32_t parent_uid = 0;
  std::string_view name;
  DirectoryAttributes attributes;
  bool is_local_top = false;
};

/// Returns the id of the directory. One that all may read, made by the owner of its parent, has the id that each
/// directory has in old data, so that the two merge.
DirectoryId id_of_new(const NewDirectory& made, std::uint64_t generation);
/// Returns the ids that an earlier directory of this name and owner may have, the most likely first.
std::vector<DirectoryId> ids_of_earlier(const NewDirectory& made, std::uint64_t generation);

/// Returns the calls of mkdir(2) from which a version stems that supersedes all of `row`, a directory's own row.
std::vector<EventId> makings_of(const Row& row);
/// Makes `version` name the versions of `row`, a directory's own row, as seen. The history then knows that the
/// directory had no other rights between them.
void note_replaced(const Row& row, Version* version);
/// Notes in `attributes` that their mode has seen the mode and ACL of `earlier`, and forgets the oldest such notes.
void note_earlier_mode(const DirectoryAttributes& earlier, DirectoryAttributes* attributes);
/// Returns the rights that a directory had between these two; nullopt if `later` does not tell all of them.
std::optional<std::vector<DirectoryAttributes>> rights_between(const DirectoryAttributes& earlier,
                                                               const DirectoryAttributes& later);
/// Returns the rights that a directory has had since it was made; nullopt if `last` does not tell all of them. Those
/// from before its last chown(2) have only what they gave to everybody.
std::optional<std::vector<DirectoryAttributes>> rights_until(const DirectoryAttributes& last);
/// Applies keep_closed() to `merged`, which has the latest mode of `row`, for each mode that this one had not seen. A
/// mode that it has forgotten counts as unseen.
void honour_closings(const Row& row, DirectoryAttributes* merged);
/// Gives `merged` the owner and mode of the private versions of `row`, if its versions stem from different calls of
/// mkdir(2). Of several private ones it gets the rights that all give; if their owners differ, it belongs to root.
void keep_private(const Row& row, DirectoryAttributes* merged);

}  // namespace kinfs::fs
