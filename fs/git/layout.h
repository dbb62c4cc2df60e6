// Tells the files of a git repository apart by their paths; see gitrepository-layout(5). Pure functions.
#pragma once

#include <algorithm>
#include <array>
#include <string_view>
#include <utility>

namespace kinfs::fs {

enum class GitFile {
  kDecision,     // only a person can choose, as for config, a hook, HEAD, or the state of a rebase
  kReplaceable,  // any version will do: git overwrites the file at will, or its name is the hash of its content
  kIndex,
  kHeadLog,
  kStashLog,
  kReflog,  // of any other ref
  kRef,
  kPackedRefs,
};

/// `path` begins inside of the repository.
inline GitFile git_file_at(std::string_view path) {
  using enum GitFile;
  constexpr std::array<std::string_view, 8> kNotes{"FETCH_HEAD",  "ORIG_HEAD", "AUTO_MERGE", "COMMIT_EDITMSG",
                                                   "TAG_EDITMSG", "info/refs", "gc.log",     "gitk.cache"};
  if (path.ends_with(".lock")) return kDecision;
  if (path == "index") return kIndex;
  if (path == "packed-refs") return kPackedRefs;
  if (path == "logs/HEAD") return kHeadLog;
  if (path == "logs/refs/stash") return kStashLog;
  if (path.starts_with("logs/refs/")) return kReflog;
  if (path.starts_with("refs/")) return kRef;
  if (path.starts_with("objects/")) return path.ends_with("alternates") ? kDecision : kReplaceable;
  return std::ranges::count(kNotes, path) != 0 ? kReplaceable : kDecision;
}

/// While one of these names is in the repository, the git command beside it has stopped and waits for the user.
inline constexpr std::array<std::pair<const char*, const char*>, 5> kUnfinishedCommands{
    {{"rebase-merge", "rebase"},
     {"rebase-apply", "rebase"},
     {"MERGE_HEAD", "merge"},
     {"CHERRY_PICK_HEAD", "cherry-pick"},
     {"REVERT_HEAD", "revert"}}};

}  // namespace kinfs::fs
