// Syncs the store soon after each write, also when nobody asks for it. So a power cut takes only the last few seconds.
//
// Threading: none.
#pragma once

#include <utility>

#include "cluster/core/effects/effects.h"

namespace kinfs::cluster {

class BackgroundSync : Uses<Run, Effects> {
 public:
  explicit BackgroundSync(Uses shared) : Uses(shared) {}
  /// Asks for a sync once the oldest write that no sync covers is NodeConfig::sync_after_ms old.
  void tick() {
    const std::int64_t after_ms = run_.config.sync_after_ms;
    const auto since_ms = effects_.unsynced_since_ms();
    if (after_ms == 0 || !since_ms || run_.now.mono_ms - *since_ms < after_ms || std::exchange(syncs_, true)) return;
    effects_.after_sync(run_.new_id(), [this] { syncs_ = false; });
  }

 private:
  bool syncs_ = false;
};

}  // namespace kinfs::cluster
