#include "sim/start_checker.h"

#include <algorithm>

#include "cluster/core/disk/changed_files.h"
#include "daemon/host/checkpoint.h"
#include "daemon/host/tree/row_index.h"
#include "fs/format/keys.h"
#include "fs/mend/mender.h"
#include "fs/settle/finder.h"
#include "storage/model/record_codec.h"

namespace kinfs::sim {
namespace {

bool is_settled_ref(const MemStore& disk, const TreeRef& ref) {
  if (ref.unused_since != 0) return false;
  const auto row = disk.get(ref.row);
  return is_of_past(ref) || !row || std::ranges::count(row->versions, std::optional(ref.tree), &Version::tree) != 0;
}

void check_upkeep(const MemStore& disk, const cluster::UpkeepState& state, std::set<std::string>& out) {
  const cluster::ChangedFiles to_sweep(state.to_sweep), to_reclaim(state.to_reclaim);
  std::set<Bytes> with_refs;
  const auto all = disk.tree_refs({}, {}, SIZE_MAX).value();
  for (const auto& ref : all.refs) {
    with_refs.insert(ref.tree.file_id);
    if (!is_settled_ref(disk, ref) && !to_sweep.contains(tree_ref_prefix(ref.row.volume, ref.tree.file_id)))
      out.insert("a checkpoint hides a reference that is not in use");
  }
  for (const auto& key : disk.block_keys()) {
    if (!with_refs.contains(key.file_id) && !to_reclaim.contains(key.file_id))
      out.insert("a checkpoint hides a block without a reference");
  }
  for (const auto& [shard, clock] : state.graves) {
    const auto page = disk.items(ItemKind::kRow, shard, {}, 100'000).value();
    for (const auto& item : page.items) {
      if (item.grave != Hlc{} && item.grave.value < clock) out.insert("a checkpoint hides a removed row");
    }
  }
}

void check_row_index(const MemStore& disk, daemon::RowIndex& index, std::set<std::string>& out) {
  const auto rows_of = [&](daemon::RowIndex::Cursor cursor) {
    std::set<RowKey> rows;
    while (!cursor.is_done) std::ranges::copy(index.next(cursor).value(), std::inserter(rows, rows.end()));
    return rows;
  };
  const auto contested = rows_of({daemon::RowIndex::List::kContested});
  const auto to_mend = rows_of({daemon::RowIndex::List::kToMend});
  for (const auto& key : disk.row_keys()) {
    const auto row = key.volume == kVolumeHome ? disk.get(key).value_or(Row{}) : Row{};
    if (fs::Mender::may_concern(key, row) && !to_mend.contains(key)) out.insert("the index lacks a row to mend");
    const auto parent = fs::directory_of(key.partition_key);
    const std::string name(fs::name_of(key.sort_key));
    if (!parent || name.empty()) continue;
    if (fs::is_contested(row, name) && !contested.contains(key)) out.insert("the index lacks a conflict");
    for (const auto& id : fs::subdirectories_in(row)) {
      if (std::ranges::count(index.names_of(id), fs::RowId{*parent, name}) == 0)
        out.insert("the index lacks the name of a directory");
    }
  }
}

}  // namespace

std::set<std::string> check_start(MemStore& disk) {
  std::set<std::string> out;
  if (const auto checkpoint = daemon::Checkpoint::read(disk)) check_upkeep(disk, checkpoint->upkeep, out);
  if (daemon::RowIndex index(disk); index.is_built()) check_row_index(disk, index, out);
  return out;
}

}  // namespace kinfs::sim
