// The faults of disks: see world.h.
#include <fmt/format.h>

#include <algorithm>

#include "sim/world.h"
#include "storage/disk/disk_room.h"

namespace kinfs::sim {

void World::fill_disk(std::size_t host, bool full) {
  if (full) ++faults.full_disks;
  if (tracing()) trace(fmt::format("host{}: the disk is {}", host + 1, full ? "full" : "no longer full"));
  if (hosts_[host].full) hosts_[host].full_until_us = now_us_;
  hosts_[host].full = full;
}

void World::set_disk(std::size_t host, std::uint64_t total_bytes, std::uint64_t other_bytes) {
  hosts_[host].disk_bytes = total_bytes;
  hosts_[host].other_bytes = other_bytes;
  if (tracing())
    trace(fmt::format("host{}: {} of {} KiB are free", host + 1, usage(host).free_bytes >> 10, total_bytes >> 10));
}

void World::leave_free(std::size_t host, std::uint64_t free_bytes) {
  const auto total = hosts_[host].disk_bytes != 0 ? hosts_[host].disk_bytes : std::uint64_t{4} << 30;
  set_disk(host, total, total - std::min(total, free_bytes + store(host).usage().block_bytes));
}

StoreUsage World::usage(std::size_t host) const {
  const auto& h = hosts_[host];
  auto out = h.store->usage();
  if (h.disk_bytes != 0) {
    out.total_bytes = h.disk_bytes;
    out.free_bytes = h.disk_bytes - std::min(h.disk_bytes, h.other_bytes + out.block_bytes);
    out.full = out.free_bytes < kBlockReserves * reserve_of(h.disk_bytes) + kMaxBlockBytes;
  } else if (options_.keeps_history) {
    out.total_bytes = out.free_bytes = std::uint64_t{1} << 40;
  }
  return out;
}

std::optional<RowKey> World::some_row_of(std::size_t host) {
  auto rows = hosts_[host].store->row_keys();
  std::erase_if(rows, [&](const RowKey& key) {
    const auto all = keepers(key);
    return std::find(all.begin(), all.end(), host) == all.end();
  });
  if (rows.empty()) return std::nullopt;
  return rows[static_cast<std::size_t>(between(0, std::ssize(rows) - 1))];
}

void World::lose_rows(std::size_t host) {
  const auto row = some_row_of(host);
  if (!row) return;
  crash(host, false);
  ++faults.lost_ranges;
  ++hosts_[host].losses;
  const auto partition = partition_of(row->volume, row->partition_key);
  if (tracing()) trace(fmt::format("host{}: the rows of {} cannot be read any more", host + 1, row->partition_key));
  hosts_[host].store->lose_rows(partition);
  if (observer_ != nullptr) observer_->lost_rows(host, partition);
}

void World::flip_a_bit(std::size_t host) {
  auto& store = *hosts_[host].store;
  if (chance() < 0.5) {
    const auto row = some_row_of(host);
    // A row that no keeper can read any more is lost: nobody can say what it was, or write over it.
    const auto all = row ? keepers(*row) : std::vector<std::size_t>{};
    const bool others_have_it = std::any_of(all.begin(), all.end(), [&](std::size_t other) {
      const auto& there = *hosts_[other].store;
      return other != host && there.get(*row) && !there.synced(*row).empty();
    });
    if (others_have_it) damage_row(host, *row);
    return;
  }
  const auto keys = store.block_keys();
  if (keys.empty()) return;
  damage_block(host, keys[static_cast<std::size_t>(between(0, std::ssize(keys) - 1))]);
}

void World::damage_block(std::size_t host, const BlockKey& key) {
  if (!hosts_[host].store->damage_block(key)) return;
  ++faults.bit_flips;
  if (tracing()) trace(fmt::format("host{}: a bit of a block is flipped", host + 1));
  if (observer_ != nullptr) observer_->lost_block(host, key);
}

bool World::damage_row(std::size_t host, const RowKey& key) {
  if (!hosts_[host].store->damage_row(key)) return false;
  ++faults.bit_flips;
  if (tracing()) trace(fmt::format("host{}: a bit of {}/{} is flipped", host + 1, key.partition_key, key.sort_key));
  if (observer_ != nullptr) observer_->lost_row(host, key);
  return true;
}

void World::back_up(std::size_t host) {
  if (tracing()) trace(fmt::format("host{} is backed up", host + 1));
  hosts_[host].backup = hosts_[host].store->copy();
  hosts_[host].backed_up_us = now_us_;
}

void World::restore_clock(std::size_t host) {
  if (tracing()) trace(fmt::format("host{}: its clock goes back to the time of the backup", host + 1));
  set_clock(host, hosts_[host].backed_up_us / 1000 - now_us_ / 1000);
}

void World::restore_disk(std::size_t host) {
  if (hosts_[host].backup == nullptr) return;
  ++faults.restored_disks;
  if (tracing()) trace(fmt::format("host{}: its disk is restored from the backup", host + 1));
  replace_disk(host, hosts_[host].backup->copy(), false);
}

void World::replay_disk(std::size_t host) {
  const auto losses = hosts_[host].losses;
  restore_disk(host);
  hosts_[host].losses = losses;
}

void World::empty_disk(std::size_t host) {
  ++faults.emptied_disks;
  if (tracing()) trace(fmt::format("host{}: its disk is emptied", host + 1));
  replace_disk(host, std::make_unique<MemStore>(), true);
}

void World::outdate_disk(std::size_t host) {
  crash(host, false);
  if (tracing()) trace(fmt::format("host{}: its disk is that of an earlier release", host + 1));
  auto& store = *hosts_[host].store;
  const auto layout = layout_of(only_layout());
  Batch batch;
  auto meta = store.meta().value().value_or(NodeMeta{});
  meta.all_files_since_ms.reset();
  meta.contacts = {};
  batch.meta = std::move(meta);
  for (const auto& key : store.row_keys()) {
    if (key.volume != kVolumeHome || layout->had_files(id_of(host), partition_of(key.volume, key.partition_key)))
      continue;
    batch.erase_rows.push_back(key);
    if (observer_ != nullptr) observer_->lost_row(host, key);
  }
  if (!store.apply(batch) || !store.sync()) complaints.insert("a disk cannot be outdated");
}

void World::renew_disk(std::size_t host) {
  if (joins()) hosts_[host].told = node(host).members();
  empty_disk(host);
}

void World::replace_disk(std::size_t host, std::unique_ptr<MemStore> disk, bool emptied) {
  crash(host, false);
  auto& h = hosts_[host];
  h.store = std::move(disk);
  ++h.losses;
  thefts.lost_disk(id_of(host));
  if (observer_ != nullptr) observer_->lost_disk(host, emptied);
}

std::size_t World::lose_writes(MemStore& store) {
  const auto spared = options_.spares_tails ? static_cast<std::int64_t>(store.unsynced()) : 0;
  auto keep = static_cast<std::size_t>(between(0, spared));
  // Blocks lie in other files than the log. A store ends its log at the first one that is gone
  // (storage/disk/rocks_order.h).
  Batch lost;
  for (const auto& [write, key] : store.unsynced_blocks()) {
    if (!options_.writes_in_any_order || write >= keep || chance() < 0.8) continue;
    if (options_.bug == PlantedBug::kRowsOutliveBlocks) {
      lost.erase_blocks.push_back(key);
    } else {
      keep = write;
    }
  }
  store.crash_keeping(keep);
  if (!lost.empty() && store.apply(lost)) (void)store.sync();
  return keep;
}

}  // namespace kinfs::sim
