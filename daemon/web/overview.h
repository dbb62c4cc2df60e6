// The call that the page repeats to stay up to date. Only its list of volumes may need other hosts.
#pragma once

#include <map>

#include "daemon/web/recent_changes.h"

namespace kinfs::daemon {

/// Threading: any.
class PageOverview {
 public:
  /// Begins to watch `first` for changes; each other volume follows once it is mounted.
  explicit PageOverview(ShownTree first);
  /// Returns {top, verdict, status, volumes[{name, top, path, conflicts}], changes, conflicts{count, stamp}, pins,
  /// evictions}. A volume has no top and path unless it is mounted. There are conflicts only if this host has an index
  /// of them, and the last two only for a user of the daemon's socket. Fails if the mount or its daemon does not
  /// answer.
  Result<Json> now();

 private:
  Json changes_in(const std::vector<ShownTree>& trees);

  const ShownTree first_;
  std::mutex mutex_;                                                      // guards the next one
  std::map<std::pair<std::string, std::string>, RecentChanges> changes_;  // by volume and top
};

}  // namespace kinfs::daemon
