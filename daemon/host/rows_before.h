// The states that a batch replaces, read once for the history, the index and the services.
#pragma once

#include <map>
#include <utility>
#include <vector>

#include "storage/disk/store.h"

namespace kinfs::daemon {

/// Returns a state for each of Batch::rows. It is empty for a row that is new, damaged, or not of volume home.
inline std::vector<Row> rows_before(const Reader& store, const Batch& batch) {
  std::vector<Row> out;
  out.reserve(batch.rows.size());
  std::map<RowKey, const Row*> states;  // a batch may have several of one row
  for (const auto& [key, row] : batch.rows) {
    auto& before = out.emplace_back();
    if (key.volume != kVolumeHome) continue;
    const auto* earlier = batch.rows.size() > 1 ? std::exchange(states[key], &row) : nullptr;
    before = earlier != nullptr ? Row(*earlier) : store.get(key).value_or(Row{});
  }
  return out;
}

}  // namespace kinfs::daemon
