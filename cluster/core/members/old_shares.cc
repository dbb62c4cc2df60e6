#include "cluster/core/members/old_shares.h"

#include <vector>

namespace kinfs::cluster {

void OldShares::start(NodeMeta& meta, bool is_new) {
  if (disk_.dots.all_files_since_ms()) return;
  const auto self = run_.config.self;
  const auto& placement = ring_.placement;
  const bool joins = !placement.reading().keeps(self, ItemKind::kRow, file_shard(0));
  const auto& layout = joins ? placement.head() : placement.reading();
  // Without anti-entropy nothing would ever bring the rows.
  const bool may_lack = !is_new && placement.hosts().contains(self) && run_.config.compare_interval_ms != 0 &&
                        !run_.bug(PlantedBug::kTrustShare);
  std::vector<std::uint16_t> missing;
  for (std::uint16_t partition = 0; may_lack && partition < kPartitions; ++partition) {
    if (!layout.had_files(self, partition)) missing.push_back(partition);
  }
  meta = missing.empty() ? disk_.dots.with_all_files(this, 0) : disk_.dots.with_missing(this, missing);
}

void OldShares::tick() {
  if (disk_.dots.all_files_since_ms() || disk_.dots.lacks_any()) return;
  effects_.save_record(disk_.dots.with_all_files(this, run_.now.wall_ms));
}

}  // namespace kinfs::cluster
