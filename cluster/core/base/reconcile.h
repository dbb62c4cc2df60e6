// Merges what several replicas have answered.
#pragma once

#include <vector>

#include "storage/model/records.h"

namespace kinfs::cluster {

/// A page of one replica, with the floor of the partition there (reaper.h).
struct FlooredPage {
  const RowPage* page = nullptr;
  Hlc floor;
};
/// Merges the pages of several replicas into one, which ends where the shortest incomplete page ends.
RowPage reconcile(const std::vector<FlooredPage>& pages, const DotDates& dates);

}  // namespace kinfs::cluster
