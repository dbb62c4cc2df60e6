// Reads the index of git, as gitformat-index(5) has it. libgit2 cannot read one that is split or sparse, has no
// checksum, or uses SHA-256. Pure functions.
#pragma once

#include <optional>
#include <set>
#include <string>
#include <vector>

#include "storage/base/bytes.h"

namespace kinfs::fs {

struct GitIndex {
  struct Entry {
    std::string path;        // empty for an entry that replaces one of the shared index
    Bytes staged;            // its mode, hash and stage, without the file's times
    bool is_watched = true;  // else the user has told git to pass over the file's changes
  };
  std::vector<Entry> entries;
  std::string shared;   // the hash of the shared index, in hex; empty unless this one is split
  std::string removed;  // the entries of the shared index that do not count, as a compressed bitmap
  std::string tree;     // the hash of the tree that a commit would get, in hex; empty unless git has noted it
};

/// Returns nullopt if `bytes` are no index.
std::optional<GitIndex> parse_git_index(ByteView bytes);
/// Returns the tracked paths. A submodule is one path, and so is a folder that a sparse index leaves out. `shared` is
/// the index that `own` names, or an empty one. Returns nullopt if the two do not fit.
std::optional<std::set<std::string>> tracked_paths(GitIndex own, GitIndex shared, bool only_watched = false);
/// Whether `kept` has all that `other` has staged since `ancestor`. Without an ancestor, both must stage the same.
bool has_all_staged(const GitIndex& kept, const GitIndex& other, const std::optional<GitIndex>& ancestor);

}  // namespace kinfs::fs
