// The sums of whole partitions, and the lowest clocks of their rows, as this node knows them.
//
// The store updates the sums with each write; anti-entropy compares them first. The lowest clocks take a look at all
// rows. A look goes page by page. It also adds up the items, and corrects the store's sums when they are wrong, as
// after damage to the disk. Each partition is looked at now and then, soon after a power cut in the middle of work,
// and when a peer's sum differed although its items were the same.
//
// Threading: none.
#pragma once

#include <cstdint>
#include <map>
#include <optional>
#include <set>
#include <utility>

#include "cluster/core/effects/effects.h"

namespace kinfs::cluster {

inline constexpr std::size_t kPageItems = 512;    // in one page, which takes some milliseconds
inline constexpr std::size_t kLooksPerTick = 64;  // at changed partitions; each kItemsPerLook items count as one look
inline constexpr std::size_t kItemsPerLook = 32;

/// Numbers all places. A place is the rows of one shard (Placement::shards), or the blocks of one partition.
class Places {
 public:
  Places() = default;
  explicit Places(const Placement& placement) : shards_(placement.shards()) {}
  std::size_t size() const { return shards_.size() + kPartitions; }
  /// The places of a partition follow each other, its blocks last.
  std::size_t of_partition() const { return size() / kPartitions; }
  std::pair<ItemKind, Shard> operator[](std::size_t number) const {
    const auto partition = number / of_partition(), at = number % of_partition() * kPartitions + partition;
    if (at < shards_.size()) return {ItemKind::kRow, shards_[at]};
    return {ItemKind::kBlock, static_cast<Shard>(partition)};
  }

 private:
  std::span<const Shard> shards_;
};

class PartitionSums : Uses<Run, const Ring, OwnDisk, Effects> {
 public:
  explicit PartitionSums(Uses shared) : Uses(shared) {}
  void start();
  /// See Node::resume() and Node::upkeep_state().
  void resume(const UpkeepState& state);
  void add_to(UpkeepState& state);
  /// Call it before anything has saved in this tick.
  void tick();

  PartitionSum of(ItemKind kind, std::uint16_t partition) const;
  /// Lower bounds for the clocks of the rows in the partition; null before the first look.
  const RowClocks* clocks(std::uint16_t partition);
  /// Whether clocks() are exact, since nothing has changed after the last look at the rows began.
  bool are_exact(std::uint16_t partition) const;
  /// Looks at the next page of the partition. Returns whether it was the last one.
  Result<bool> look(ItemKind kind, std::uint16_t partition);
  /// The sum may be wrong: the place is looked at soon.
  void doubt(ItemKind kind, std::uint16_t partition) { doubted_.insert({kind, partition}); }

 private:
  using Place = std::pair<ItemKind, std::uint16_t>;
  struct Look {
    Bytes after;
    std::array<LeafSums, 2> leaves{};  // of files or blocks, and of keys
    RowClocks clocks;
    std::uint64_t changes = 0;  // ChangeLog::count() when it began
  };
  struct Known {
    std::optional<RowClocks> clocks;
    std::optional<std::uint64_t> changes;  // ChangeLog::count() when the look of this run began that found `clocks`
    std::optional<Look> look;
  };
  void take_saved(std::uint16_t partition, Known& known);
  void compare(const Place& place, const LeafSums& seen);
  void look_at_next();

  std::map<Place, Known> known_;
  std::set<Place> doubted_;
  bool has_resumed_ = false;
  std::int64_t next_ms_ = 0, next_pass_ms_ = 0;
  std::size_t next_ = 0;                         // index of the next place in the pass
  mutable std::map<Place, PartitionSum> first_;  // for PlantedBug::kStaleSums
};

}  // namespace kinfs::cluster
