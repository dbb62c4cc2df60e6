// Finds the tree that a restore is to bring back, as far as the history has it and the user may read it.
//
// Threading: inside the strand.
#pragma once

#include "fs/past/tree.h"
#include "fs/restore/archive.h"
#include "fs/restore/packed_files.h"

namespace kinfs::fs {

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
  bool is_unfinished = false;  // see fs/past/saves.h
  WantedRef packed;         // set in a file that PackedFiles has given out

  // Only directories have these.
  WantedNames children;
  std::vector<PackedFiles> files;  // further children; the top and the directories above the path have none
  std::string path;  // at which it is to be
  PastRights rights;
  std::int64_t mtime_ns = 0;
  bool is_complete = false;  // other names were not there
  /// Set if the directory lies above the path that was asked for: the names in it that may change.
  std::optional<std::set<std::string>> only;

  /// These move files from `children` to `files`, and back. No result of names() may be in use.
  void pack_files();
  void unpack_files();
  using Names = std::map<std::string, std::shared_ptr<const Wanted>>;
  /// Returns all children, packed or not.
  Names names() const;
};

struct WantedTree {
  Wanted top;
  std::optional<std::int64_t> time_ns;  // nullopt: the last removal is to be undone
  std::optional<std::string> source;    // see Restoring.source
  std::vector<settle::RestoreLine> lines;
};

/// Returns `top` and all names below it in the order of their paths, but none below a directory that `enters` refuses.
/// Packed files are left out. `enters` may change the children of its argument. `Name` is Wanted or const Wanted.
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

/// Calls `take` with each name of names_from(), and with the packed files too.
template <class Test, class Take>
void for_all_names(const Wanted& top, const Test& enters, const Take& take) {
  for (const auto* one : names_from(top, enters)) {
    take(*one);
    for (std::size_t i = 0; i < one->files.size() && enters(*one); ++i) {
      const auto files = one->files[i].unpacked();
      for (const auto& [name, file] : *files) take(file);
    }
  }
}
template <class Take>
void for_all_names(const Wanted& top, const Take& take) {
  for_all_names(
      top, [](const Wanted&) { return true; }, take);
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
