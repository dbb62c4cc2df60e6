#include "cluster/core/disk/change_log.h"

#include "storage/model/record_codec.h"

namespace kinfs::cluster {

void ChangeLog::note_row(Only<Effects>, const RowKey& key, const Result<Row>& before, const Row* after,
                         std::optional<ClientId> writer) {
  tree_saves_ += after != nullptr && after->has_blocks();
  tree_saves_ += !before || before->has_blocks();
  note_change(key, writer);
  const auto own_shard = shard_of(key.volume, key.partition_key);
  for (const auto shard : std::array<Shard, 2>{own_shard, partition_of(own_shard)}) {
    ++row_changes_[shard];
    if (after != nullptr) saved_clocks_[shard].add(after->oldest(), after->is_grave() ? after->latest() : Hlc{});
  }
  // The save may end the use of the row's trees.
  if (!before) return unswept_files_.add_all();
  for (const auto& version : before->versions) {
    if (version.tree) unswept_files_.add(tree_ref_prefix(key.volume, version.tree->file_id));
  }
}

void ChangeLog::note_block(Only<Effects>, const BlockKey& key) {
  ++block_changes_[partition_of(key.volume, block_partition_key(key))];
  changed_files_.add(key.file_id);
}

}  // namespace kinfs::cluster
