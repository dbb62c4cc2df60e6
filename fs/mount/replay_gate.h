// Answers the requests of the replayer (fs/watch/replayer.h) before libfuse sees them.
//
// Invariant: such a request reaches the file system only as LOOKUP, GETATTR, GETXATTR or RELEASE. All others are
// answered here, whether a scene expects them or not; one that this file does not know is refused.
#pragma once

#include <mutex>
#include <span>

#include "fs/mount/live_ids.h"
#include "fs/watch/stage.h"

namespace kinfs::fs {

struct ReplayGate {
  const Replayer& replayer;
  Stage& stage;
  std::mutex& strand;
  LiveIds& ids;

  /// Returns true if it has answered `request` on `device`. Otherwise libfuse is to serve the request, which may have
  /// been rewritten. Call it without the strand.
  bool operator()(std::span<char> request, int device) const;
};

}  // namespace kinfs::fs
