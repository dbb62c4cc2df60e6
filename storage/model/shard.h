// Shards: the sets of rows that have one list of owners, one sum and one floor.
//
// A partition has two shards: its rows of files, and its rows of keys. Where both have the same keepers, hosts compare
// and reap the whole partition as one shard. Blocks always go by whole partitions.
//
// Messages and disks name a shard by its number: first the whole partitions, then those of files, then those of keys.
//
// Threading: pure functions.
#pragma once

#include <cstdint>

#include "storage/model/key.h"

namespace kinfs {

using Shard = std::uint16_t;
inline constexpr Shard kShards = 3 * kPartitions;

constexpr std::uint16_t partition_of(Shard shard) { return shard % kPartitions; }
constexpr Shard file_shard(std::uint16_t partition) { return kPartitions + partition; }
constexpr Shard key_shard(std::uint16_t partition) { return 2 * kPartitions + partition; }
constexpr bool is_file_shard(Shard shard) { return shard == file_shard(partition_of(shard)); }
constexpr bool is_key_shard(Shard shard) { return shard == key_shard(partition_of(shard)); }

/// Returns the shard of files or of keys in which these rows lie.
inline Shard shard_of(VolumeId volume, ByteView partition_key) {
  const auto partition = partition_of(volume, partition_key);
  return volume < kVolumeKv ? file_shard(partition) : key_shard(partition);
}

/// The stored keys of a shard's items: at least `begin`, and less than `end`.
struct ShardRange {
  explicit ShardRange(Shard shard) {
    append_be16(begin, partition_of(shard));
    append_be16(end, partition_of(shard) + (is_file_shard(shard) ? 0 : 1));
    if (shard >= kPartitions) append_be32(is_file_shard(shard) ? end : begin, static_cast<std::uint32_t>(kVolumeKv));
  }
  Bytes begin, end;
};

}  // namespace kinfs
