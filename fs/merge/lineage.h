// The lineage of a version tells its content and attributes before, and where its file went. The merge of two changes
// that did not know of each other goes by this.
//
// An ancestor's `root` has the digest of its content, and its attributes if the next version has others. The root of
// the newest ancestor is empty if a name changed: in a tombstone the file was removed, in a version it came from
// another name, and the ancestor follows once more, with its root. An ancestor with a root of "u" was undone: it had
// replaced what follows, and this version brings that back. An ancestor without an event is no version, but a
// note:
//   without a root        the file is a new one, made where the following ones had been removed
//   with a root of "p"    the file came under its name at that time, from another one
//   with a root of "w"    the file of this marker went at that time; it is the second one
//   with a root of "l"    the file is a database, and has commits in its log; it counts only as the second one
//   the last ones         these have the place where the file went, or from where the directory came
// Releases before these notes ignore them.
#pragma once

#include <cstdint>
#include <optional>
#include <string>
#include <utility>
#include <vector>

#include "fs/format/entry.h"

namespace kinfs::fs {

/// The attributes of a file that merge each on its own.
struct FileAttributes {
  std::uint32_t mode = 0, uid = 0, gid = 0;
  std::int64_t mtime_ns = 0, atime_ns = 0;
  bool operator==(const FileAttributes&) const = default;
};
FileAttributes attributes_of(const Entry& entry);

/// Returns the lineage of a version that is made from `before`, which has the root `root`.
std::vector<Ancestor> lineage_over(const Version& before, Bytes root);
/// Returns the root of an ancestor `before`, from which `next` was made; null: nothing was, it was removed or moved.
Bytes root_of(const Entry& before, const Entry* next);
std::optional<Digest256> content_in(const Ancestor& ancestor);
std::optional<FileAttributes> attributes_in(const Ancestor& ancestor);

/// Says in a version that its file comes from another name. The directory's time is then that of this version.
/// `is_placed`: nothing had this name before, so the file has a new place.
void say_moved_here(Version& version, bool is_placed);
/// Notes when the file came under its name.
void say_placed(Version& version, Hlc when);
/// Returns when the file came under its name; 0 if it was made there, or took the place of another.
Hlc placed_at(const Version& version);
/// Says in a version that its file is a new one, made where `marker` says that another one was removed.
void say_made_over(Version& version, const Version& marker);
/// Whether the version was made from no other one.
bool is_first(const Version& version);
/// Whether the version is a directory's name that a mender has put. Its lineage is one note: when the directory came.
bool is_name_by_mender(const Version& version);
/// Whether the version is a marker that removes nothing: see marker_to_keep_names().
inline bool only_keeps_names(const Version& version) { return version.tombstone && version.lineage.empty(); }

/// Says in a version of a database that commits lie in the write-ahead log beside it. They fit these bytes alone, so
/// the version counts as an edit, and has the first claim to the name. Call it last.
void say_logged(Version& version);
bool is_logged(const Version& version);

/// Says in a version that it brings back what `undone` had replaced.
void say_back(Version& version, const Version& undone);
/// Whether `newer` was made from one that was undone to bring `version` back. Then it has not replaced that.
bool is_from_undone(const Version& newer, const Version& version);

/// Says in a marker that the file was removed, and not moved to another name. Markers of older releases do not say
/// which.
void say_unlinked(Version& marker);
bool is_unlinked(const Version& marker);
/// Whether `marker` says that it removed the version of `event`, or one that was made from it.
bool says_unlinked(const Version& marker, const EventId& event);

/// A name, by the directory and the key of its row.
using NamePlace = std::pair<DirectoryId, std::string>;
/// Says in a marker where the file went, or in a new name of a directory from where it came.
void say_place(Version& version, const NamePlace& place);
std::optional<NamePlace> place_in(const Version& version);
/// Returns where the file of a marker went.
std::optional<NamePlace> moved_to(const Version& marker);
/// Says in a marker that the file went at a time before the marker was made. Call it before say_place().
void say_went(Version& marker, Hlc when);
/// Whether it says so. Only menders leave such markers.
bool has_gone_before(const Version& marker);
/// Returns when the file of a marker went.
Hlc went_at(const Version& marker);

/// Whether an ancestor is a note.
bool is_note(const Ancestor& ancestor);
/// Whether `version` was made from that of `event`, or in its place.
bool descends_from(const Version& version, const EventId& event);
/// Whether both are of one file: one was made from the other, or both from a third.
bool is_same_file(const Version& a, const Version& b);
/// Returns the events of `version` and those that it was made from, the newest first; without those of files that it
/// only took the place of, and those that were undone.
std::vector<EventId> own_events(const Version& version);

}  // namespace kinfs::fs
