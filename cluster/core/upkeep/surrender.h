// Erases data that this node does not own in any layout: data that it owned before the members changed, and data that
// it took in an owner's place and has handed over.
//
// A partition is erased only after all owners have confirmed that they have all of it on their disks, by its digests
// (AntiEntropy). When the partition changes after that, the rest of it stays. So does each item that no owner can read
// (copy_check.h).
//
// It goes page by page. The next page waits until the erasure of the last one is on disk: only then its space is free.
//
// Threading: none.
#pragma once

#include <cstdint>
#include <deque>
#include <optional>
#include <vector>

#include "cluster/core/network/network.h"
#include "cluster/core/upkeep/copy_check.h"

namespace kinfs::cluster {

class Surrender : Uses<Run, const Ring, OwnDisk, const Backlog, Effects, Network> {
 public:
  explicit Surrender(Uses shared) : Uses(shared) {}
  /// The rows or the blocks of a partition, as they were when ChangeLog::count() had that value.
  struct Confirmed {
    ItemKind kind{};
    std::uint16_t partition = 0;
    std::uint64_t changes = 0;
  };
  /// All owners in the layout `head` have `all`: begins to erase these here.
  void begin(const LayoutId& head, const std::vector<Confirmed>& all);
  /// Call it before anything has saved in this tick.
  void tick();
  bool idle() const { return queue_.empty() && !syncs_; }

 private:
  /// Whether no change of members since begin() has made this node an owner, or is about to.
  bool still_holds() const;
  void erase(const CopyCheck& check);

  LayoutId head_;
  std::deque<Confirmed> queue_;
  Bytes after_;                     // items of the first partition up to this key have had their turn
  std::optional<CopyCheck> check_;  // of the page that ends there
  bool syncs_ = false;
};

}  // namespace kinfs::cluster
