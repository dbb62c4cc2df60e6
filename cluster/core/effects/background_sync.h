// Syncs the store soon after each write, also when nobody asks for it. So a power cut takes only the last few seconds.
//
// Threading: none.
#pragma once

#include <utility>

#include "cluster/core/core.h"

namespace kinfs::cluster {

class BackgroundSync {
 public:
  explicit BackgroundSync(Core& core) : core_(core) {}
  /// Asks for a sync once the oldest write that no sync covers is NodeConfig::sync_after_ms old.
  void tick() {
    const std::int64_t after_ms = core_.config.sync_after_ms;
    const auto since_ms = core_.unsynced_since_ms();
    if (after_ms == 0 || !since_ms || core_.now.mono_ms - *since_ms < after_ms || std::exchange(syncs_, true)) return;
    core_.after_sync(core_.new_id(), [this] { syncs_ = false; });
  }

 private:
  Core& core_;
  bool syncs_ = false;
};

}  // namespace kinfs::cluster
