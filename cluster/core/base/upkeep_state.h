// The work that the upkeep of a node has left. A start that gets it need not read the whole store to find that work.
//
// It holds for as long as no row, reference or block changes. The lists of fields are for fs/format/fields.h.
#pragma once

#include <cstdint>
#include <tuple>
#include <vector>

#include "storage/model/layouts.h"
#include "storage/model/shard.h"

namespace kinfs::cluster {

struct UpkeepState {
  /// The contents of a ChangedFiles.
  struct Files {
    bool is_all = true;
    std::vector<Bytes> ids;
    static auto fields(auto& v) { return std::tie(v.is_all, v.ids); }
  };
  /// No removed row of the shard has a lower clock (RowClocks::grave).
  struct OldestGrave {
    Shard shard = 0;
    std::uint64_t clock = 0;
    static auto fields(auto& v) { return std::tie(v.shard, v.clock); }
  };
  /// These decide which host looks at a block.
  struct Owners {
    LayoutId head, reading;
    bool are_changing = false;
    bool operator==(const Owners&) const = default;
    static auto fields(auto& v) {
      return std::tie(v.head.number, v.head.hash, v.reading.number, v.reading.hash, v.are_changing);
    }
  };

  Files to_sweep;    // by tree_ref_prefix(); see upkeep/tree_refs.h
  Files to_reclaim;  // by file id; see upkeep/reclaimer.h
  Owners owners;     // for which `to_reclaim` holds
  std::vector<OldestGrave> graves;
  static auto fields(auto& v) { return std::tie(v.to_sweep, v.to_reclaim, v.owners, v.graves); }
};

}  // namespace kinfs::cluster
