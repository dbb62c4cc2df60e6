// Counts the messages of a cluster at rest, and while one host writes.
#pragma once

#include "sim/world.h"

namespace kinfs::sim {

/// Lets the hosts rest for a minute. Then `writer` puts a row beside `key` once a second, and holds a lease as a mount
/// does. Prints the counts, and fails if another host sends and receives more than `most` messages a second. The
/// world has no observer afterwards.
Result<void> check_costs(World& world, const RowKey& key, std::size_t writer, double most);

/// Reads a file through `host` until that answers under a lease. Fails after ten seconds.
Result<void> take_lease(World& world, std::size_t host);

/// Waits `ms`. Fails if hosts have more than 1.5 ticks a second, or a message in 3 s, or if a service calls another
/// host.
Result<void> check_rest(World& world, std::int64_t ms);

}  // namespace kinfs::sim
