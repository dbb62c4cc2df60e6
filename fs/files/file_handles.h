// Finds a file by its node id alone. The kernel asks for that when an NFS client or open_by_handle_at(2) presents the
// handle of an inode that has left the cache, or that an earlier mount has handed out.
//
// A node id is a hash, so only a table leads back to the row. A mount that is never asked keeps none. From the first
// question on, the table gets each inode that the kernel forgets, and one walk through the tree adds the older ones.
// The walk pauses as soon as it has met the node. If it ends without the node after a pause, a new one begins. A walk
// that has ended without a pause is not repeated, so the handles of removed files cost no further walks.
//
// Threading: inside the strand.
#pragma once

#include <cstdint>
#include <optional>
#include <unordered_map>
#include <unordered_set>
#include <utility>
#include <vector>

#include "fs/files/lookup.h"

namespace kinfs::fs {

class FileHandles {
 public:
  FileHandles(Shared& shared, const OpenFiles& files, const NodeNumbers& numbers, Lookup& lookup,
              Attributes& attributes)
      : shared_(shared), files_(files), numbers_(numbers), lookup_(lookup), attributes_(attributes) {}

  /// Answers as a lookup does, and counts one. Fails with kNotFound if the file is gone, or was moved by another host
  /// so long ago that its old row does not say where to. Fails with kUnavailable if too few hosts answer.
  Task<Result<Found>> find(std::uint64_t node);
  /// Does the same for the directory above the directory `node`.
  Task<Result<Found>> find_parent(std::uint64_t node);
  /// Call it before `inode` leaves the table of inodes.
  void forgetting(const Inode& inode);

 private:
  struct Spot {
    RowId at;
    std::optional<DirectoryId> folder;  // set if the node is a directory
  };
  struct Walk {
    std::vector<std::pair<DirectoryId, Bytes>> left;  // each with the sort key of its next page
    std::unordered_set<DirectoryId, DirectoryHash> seen;
  };
  std::optional<Spot> spot_of(std::uint64_t node) const;
  Task<Result<Found>> follow(std::uint64_t node, Spot spot);
  Task<Result<Unit>> walk_to(std::uint64_t node);
  /// Returns the rows of the linked files that `row` points to.
  std::vector<RowId> note_row(const RowId& at, const RowState& row);

  Shared& shared_;
  const OpenFiles& files_;
  const NodeNumbers& numbers_;
  Lookup& lookup_;
  Attributes& attributes_;
  bool is_asked_ = false;
  std::unordered_map<std::uint64_t, Spot> spots_;
  std::size_t walked_ = 0;  // the nodes that the walk has met
  std::optional<Walk> walk_;
  AsyncMutex walking_;
};

}  // namespace kinfs::fs
