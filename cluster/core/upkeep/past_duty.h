// The duty of a host for the blocks that only histories need. Its history decides it; see upkeep/shedding.h.
#pragma once

#include <cstdint>
#include <optional>
#include <set>
#include <vector>

#include "storage/model/version.h"

namespace kinfs::cluster {

/// The default is to keep and fetch all of them.
struct PastDuty {
  std::vector<NodeId> roomier;  // the near hosts that have more room for the history, in reach or not
  bool is_tight = false;        // the disk should fetch none of these blocks
  /// If set, the host has room only for the versions of its own history from this stamp on, and for those in `kept`.
  std::optional<std::uint64_t> kept_from;
  std::set<std::uint64_t> kept;
  bool is_large = false;              // beside the free space, so all of the history should be in the account
  bool wants_count = false;           // much was removed just now, and df is to show that soon
  std::uint64_t protected_bytes = 0;  // of the history; they give way to no write
  /// Set while a write waits for space. The node keeps its account up to date, and erases so many spare bytes.
  std::optional<std::uint64_t> lacking_bytes;
  /// Set while this host roams offline: it is to evict so many more bytes of live files (upkeep/offline_eviction.h).
  std::optional<std::uint64_t> offline_bytes;
};

}  // namespace kinfs::cluster
