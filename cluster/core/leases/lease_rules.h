// Holders and granters of read leases must agree on these rules. lease_holder.h has the protocol.
#pragma once

#include <cstdint>

#include "cluster/core/disk/own_disk.h"

namespace kinfs::cluster {

/// The length of a lease for its holder, from its question on. All times of leases are Time::real_ms().
inline constexpr std::int64_t kReadLeaseMs = 800;
/// The length for its granter, from its answer on. So the two clocks may differ in speed by almost a tenth.
inline constexpr std::int64_t kReadGrantMs = 880;
inline constexpr std::int64_t kReadRenewalMs = 200;

/// Whether a lease that is taken now covers the rows of `volume`.
inline bool is_leased(const Run& run, const Ring& ring, VolumeId volume) {
  return volume == kVolumeHome || !ring.placement.head().splits_rows() || run.bug(PlantedBug::kLeaseKeys);
}

/// Whether this node can take part: it is a near host with all rows, and the members do not change. Without
/// anti-entropy, reads by quorum are all that brings replicas together. In a long fixed list, each holder would have to
/// ask all other hosts five times a second.
inline bool takes_part_in_leases(const Run& run, const Ring& ring, const OwnDisk& disk) {
  const bool is_long_list = ring.placement.head().splits_on_ring() && ring.placement.head().is_large();
  return run.config.leases && run.config.compare_interval_ms != 0 && ring.placement.hosts().contains(run.config.self) &&
         !ring.roams() && !ring.placement.history().changing() && !is_long_list && !disk.dots.lacks_any();
}

/// Whether a near host can get the write lease. Each one must own all rows, so that one message serves for any of them.
inline bool has_write_leases(const Layout& layout) { return layout.near_hosts() <= layout.replicas(); }

/// Returns one digest over all rows that a lease covers, without reading them.
inline Digest128 sum_of_leased_rows(const Ring& ring, const OwnDisk& disk) {
  ItemSum all;
  for (const auto shard : ring.placement.shards()) {
    if (!is_key_shard(shard)) all.add(disk.store.sum(ItemKind::kRow, shard).digest);
  }
  return all.digest;
}

}  // namespace kinfs::cluster
