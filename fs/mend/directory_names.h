// The name of each directory in this host's store, so that a path can be found for a row.
//
// Threading: inside the strand.
#pragma once

#include <string>
#include <unordered_map>
#include <vector>

#include "fs/rows/row_state.h"

namespace kinfs::fs {

class DirectoryNames {
 public:
  /// Row `at` leads to `directories` now, and to no others.
  void note(const RowId& at, const std::vector<DirectoryId>& directories) {
    const auto hash = RowHash()(at);
    for (auto [it, end] = by_row_.equal_range(hash); it != end; ++it) {
      if (const auto old = names_.find(it->second); old != names_.end() && old->second == at) names_.erase(old);
    }
    by_row_.erase(hash);
    for (const auto& id : directories) {
      names_[id] = at;
      by_row_.emplace(hash, id);
    }
  }
  /// Returns the rows that lead to `at`, and `at` itself, from the highest one that is known.
  std::vector<RowId> way_to(const RowId& at) const {
    constexpr std::size_t kMostDepth = 64;  // also ends a loop
    std::vector<RowId> out{at};
    for (auto it = names_.find(at.directory); it != names_.end() && out.size() < kMostDepth;
         it = names_.find(it->second.directory)) {
      out.push_back(it->second);
    }
    return {out.rbegin(), out.rend()};
  }

 private:
  std::unordered_map<DirectoryId, RowId, DirectoryHash> names_;
  std::unordered_multimap<std::size_t, DirectoryId> by_row_;  // by RowHash
};

}  // namespace kinfs::fs
