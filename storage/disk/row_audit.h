// Tells which rows of a damaged database are still the latest ones, by the sums over them (sum_trees.h).
//
// A lost page may have replaced or removed any older row in its range. But the sums lie in other tables, and change in
// the same batches. If the readable rows of a leaf add up to its sum, none of them is outdated and none is missing.
//
// Threading: that of RawFiles.
#pragma once

#include "storage/disk/raw_files.h"

namespace kinfs {

class RowAudit {
 public:
  explicit RowAudit(const RawFiles& files) : files_(files) {}

  /// Both correct what RawFiles has said of a row, or of a scan within one partition. After damage, the first call for
  /// a partition reads all of it.
  Trust trust_of(ByteView key, Trust said) const;
  bool is_whole(ByteView prefix, bool said) const;

 private:
  /// A leaf whose sum is lost is in none of the sets.
  struct Findings {
    LeafSet matching, differing;
    LeafSet outdated;  // among the differing: one doubtful row alone can be the cause
  };
  const Findings& findings_for(ByteView key) const;
  std::array<std::optional<ItemSum>, kLeaves> stored_sums(std::uint16_t partition) const;

  const RawFiles& files_;
  mutable std::map<std::uint16_t, Findings> findings_;
};

}  // namespace kinfs
