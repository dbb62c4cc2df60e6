// Finds the tree that a restore is to bring back, as far as the history has it and the user may read it.
//
// Threading: inside the strand.
#pragma once

#include "fs/past/tree.h"
#include "fs/restore/archive.h"

namespace kinfs::fs {

struct Wanted;

/// The names in a directory. The destructor frees a tree of any depth without recursion.
struct WantedNames : std::map<std::string, Wanted> {
  WantedNames() = default;
  WantedNames(WantedNames&&) = default;
  WantedNames& operator=(WantedNames&&) = default;
  ~WantedNames();
};

struct Wanted : Thing {
  /// If it is not empty, the name cannot come back for this reason, and stays as it is. `named` may be null then.
  std::string obstacle;
  bool is_refused = false;  // the obstacle is one of rights
  bool is_secret = false;   // the user may not even know the name
  bool is_near = false;     // a version of the second before stands in
  bool is_log = false;      // of a database that was removed too
  bool is_stale = false;    // it does not fit the last version of that database

  // Only directories have these.
  WantedNames children;
  std::string path;  // at which it is to be
  PastRights rights;
  std::int64_t mtime_ns = 0;
  bool is_complete = false;  // names that `children` lacks were not there
  /// Set if the directory lies above the path that was asked for: the names in it that may change.
  std::optional<std::set<std::string>> only;
};

struct WantedTree {
  Wanted top;
  std::optional<std::int64_t> time_ns;  // nullopt: the last removal is to be undone
  std::optional<std::string> source;    // see Restoring.source
  std::vector<settle::RestoreLine> lines;
};

/// Returns `top` and all names below it in the order of their paths, but none below a directory that `enters` refuses.
/// `enters` may change the children of its argument. `Name` is Wanted or const Wanted.
template <class Name, class Test>
std::vector<Name*> names_from(Name& top, const Test& enters) {
  std::vector<Name*> out;
  for (std::vector left{&top}; !left.empty();) {
    auto& one = *out.emplace_back(left.back());
    left.pop_back();
    if (!enters(one)) continue;
    for (auto it = one.children.rbegin(); it != one.children.rend(); ++it) left.push_back(&it->second);
  }
  return out;
}
template <class Name>
std::vector<Name*> names_from(Name& top) {
  return names_from(top, [](const Wanted&) { return true; });
}

/// Whether a restore stays out of the directory at `path`. A plan has the path of each directory above it, so its size
/// grows with the square of the depth.
bool is_too_deep(const std::string& path);
inline constexpr const char* kTooDeep = "it lies too deep for a restore; copy it from the folder .kinfs";

settle::RestoreLine restore_line(settle::RestoreLine::Kind kind, const std::string& path,
                                 const std::string& words = {});

/// Fails with kNotFound if there is nothing to restore, with kAccess if the user does not reach the path, and with
/// kRefused if a snapshot does not cover it. The caller keeps the arguments until it ends.
Task<Result<WantedTree>> find_wanted(PastTree& past, Archive& archive, const settle::RestoreCall& call,
                                     const Viewer& user);

}  // namespace kinfs::fs
