// Gives the rights of a group's folder to the files that a member moves into it.
//
// A *group's folder* has the set-group-id bit, and a default ACL that gives its group all permissions. Its new files
// get their rights from these. But mv(1) from another disk makes a file, and then gives it its old time, group and
// mode. A file counts as *moved in* once the thread that has made it sets an earlier time; no editor does that when it
// saves. The group and mode that this thread sets are then adjusted, if the folder's group could read the file with
// them: that group gets the owner's permissions, and others get no more than the default ACL gives.
//
// Any other change holds, and ends the adjusting: one by another thread, a second mode, an ACL, or a late one. Root is
// left alone, since it restores backups and imports folders.
//
// Threading: none.
#pragma once

#include <cstdint>
#include <optional>
#include <unordered_map>

#include "fs/files/calls.h"
#include "fs/format/entry.h"
#include "fs/rows/env.h"

namespace kinfs::fs {

class MovedIn {
 public:
  /// `caller` has just made the file or directory `attr` in `folder`.
  void made(const Attr& attr, const DirectoryAttributes& folder, const Caller& caller);
  /// Returns what is to happen in place of `change`.
  Change adjusted(std::uint64_t node, Change change, const Caller& caller, std::int64_t mono_ms);

 private:
  struct Newcomer {
    std::uint32_t thread = 0;
    bool is_directory = false;
    std::int64_t made_ns = 0;
    std::uint32_t folder_gid = 0, most_for_others = 0;
    std::uint32_t gid = 0, mode = 0;  // as the thread has set them
    bool has_mode = false;
    std::optional<std::int64_t> moved_in_ms = {};

    bool is_ended_by(const Change& change, const Caller& caller, std::int64_t mono_ms) const;
    bool is_for_group() const;
  };

  std::unordered_map<std::uint64_t, Newcomer> newcomers_;  // by node
};

}  // namespace kinfs::fs
