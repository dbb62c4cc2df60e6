// Finds the versions that leave a row, and says why and when they went. Changes nothing.
#pragma once

#include "fs/past/records.h"
#include "storage/disk/store.h"

namespace kinfs::daemon {

struct Departure {
  fs::PastVersion record;
  std::uint64_t tree_bytes = 0;        // of all its blocks
  std::optional<BlockTree> next_tree;  // of the version that goes on with the file
  std::optional<fs::NamePlace> moved_to;
  /// Its own writer has replaced it. If two hosts continue a version apart, at most one has written it, so the
  /// other one keeps their common ancestor.
  bool may_be_thinned = false;
  bool is_last_state = false;  // it has lasted, or its file has lost most of its content next
  bool is_protected = false;   // see PastAge
  std::string changed_by;      // the host on which a program has removed, moved or overwritten the file; else empty
  std::int64_t mtime_ns = 0;
};

/// Leaves out temporary files, and the steps by which programs make one file. `now_ns` counts if the row has no time.
std::vector<Departure> departures(const fs::NamePlace& place, const Row& before, const Row& after, std::int64_t now_ns);

/// Sets PastVersion::from and has_unknown_end of a file's record, by the row that its version has left.
void note_end(const Row& after, fs::PastVersion* record);

/// Whether the only version of `before` has no blocks, has left only markers, and is most likely one of departures().
/// Decodes nothing.
bool is_plain_removal(const std::string& name, const Row& before, const Row& after);
/// Whether a mount has replaced its own version within a second, and that has no blocks. Decodes nothing.
bool is_quick_save(const Row& before, const Row& after);

/// Returns at least the bytes of the blocks that `tree` has and `other` has not, but no more than `most`.
std::uint64_t bytes_only_in(const Reader& store, const BlockTree& tree, const std::optional<BlockTree>& other,
                            std::uint64_t most);

}  // namespace kinfs::daemon
