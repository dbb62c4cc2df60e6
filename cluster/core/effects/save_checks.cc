#include "cluster/core/effects/save_checks.h"

#include <fmt/format.h>

#include <algorithm>
#include <compare>
#include <cstdint>

#include "storage/model/record_codec.h"

namespace kinfs::cluster {
namespace {

tl::unexpected<Error> broken(std::string_view refused, ByteView name, std::string_view why) {
  return fail(Errc::kInternal, fmt::format("kinfs refused to {} {}, since {}; this is a bug in kinfs: please report it",
                                           refused, to_hex(name), why));
}

/// Returns the stored row; an empty one if it is damaged.
Result<Row> row_to_replace(const OwnDisk& disk, const RowKey& key) {
  auto stored = disk.row(key);
  if (!stored && stored.error().code == Errc::kCorrupt) return Row{};
  return stored;
}

Result<void> check_saved_row(const OwnDisk& disk, const RowKey& key, const Row& row) {
  const auto stored = row_to_replace(disk, key);
  if (!stored) return tl::unexpected(stored.error());
  if (!std::is_gteq(row.context.compare(stored->context)))
    return broken("save row", row_key_bytes(key), "the new state forgets writes that the stored one has seen");
  for (const auto& version : row.versions) {
    const bool was_seen = stored->context.has_seen(version);
    if (was_seen && stored->find(version.dot) == nullptr && !stored->has_event(version.event))
      return broken("save row", row_key_bytes(key), "the new state brings back a version that was replaced");
  }
  return {};
}

Result<void> check_erased_row(const Ring& ring, const OwnDisk& disk, const RowKey& key) {
  if (!ring.keeps(ItemKind::kRow, shard_of(key.volume, key.partition_key))) return {};
  const auto stored = row_to_replace(disk, key);
  if (!stored) return tl::unexpected(stored.error());
  if (stored->empty() || stored->is_grave()) return {};
  return broken("erase row", row_key_bytes(key), "this host keeps it, and it was not removed");
}

Result<void> check_erased_blocks(const Run& run, const Ring& ring, const OwnDisk& disk,
                                 const std::vector<BlockKey>& keys) {
  Bytes file;
  std::vector<TreeRef> refs;  // of `file`
  for (const auto& key : keys) {
    const auto partition = partition_of(key.volume, block_partition_key(key));
    if (ring.roams() || !ring.placement.owns(run.config.self, partition)) continue;
    const auto put_at = disk.put_at(key);
    const bool is_young = put_at + run.config.reclaim_after_ms > disk.age_ms();
    if (put_at == 0 || (is_young && put_at > disk.changes.account().end_of(key.file_id)))
      return broken("erase block", bytes_view(key.hash), "it was put lately, and its version may be on its way");
    if (key.span != 0) continue;  // roots lie in the first span
    if (auto prefix = tree_ref_prefix(key.volume, key.file_id); prefix != file) {
      auto page = disk.store.tree_refs(prefix, {}, SIZE_MAX);
      if (!page) return pass(std::move(page));
      refs = std::move(page->refs);
      file = std::move(prefix);
    }
    const auto names_it = [&](const TreeRef& ref) {
      return ref.tree.root == key.hash && ref.holder.empty() && ref.unused_since == 0;
    };
    if (std::ranges::any_of(refs, names_it)) return broken("erase block", bytes_view(key.hash), "a row here names it");
  }
  return {};
}

}  // namespace

Result<void> check_save(const Run& run, const Ring& ring, const OwnDisk& disk, const Batch& batch) {
  // These planted bugs are there to test the simulator's checkers, and must get past this one.
  if (run.bug(PlantedBug::kAdoptPeersRow) || run.bug(PlantedBug::kReclaimYoung)) return {};
  for (const auto& [key, row] : batch.rows) {
    if (auto ok = check_saved_row(disk, key, row); !ok) return ok;
  }
  for (const auto& key : batch.erase_rows) {
    if (auto ok = check_erased_row(ring, disk, key); !ok) return ok;
  }
  return check_erased_blocks(run, ring, disk, batch.erase_blocks);
}

}  // namespace kinfs::cluster
