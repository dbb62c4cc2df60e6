// Tells whether the wall clock knows the time. A machine without a battery for its clock boots with a time that it has
// saved on its disk, so an old image of that disk brings an old time along.
#pragma once

#include <cstdint>
#include <string>

namespace kinfs::daemon {

/// Whether a hardware clock agrees with `wall_ms`, a hypervisor tells the time, or systemd-timesyncd has reached a
/// server since the boot. Returns false when in doubt. Reads /sys and /run below `root`, because the sandbox of
/// kinfsd.service forbids adjtimex(2). Any thread may call it.
bool is_wall_clock_set(std::int64_t wall_ms, const std::string& root = {});

}  // namespace kinfs::daemon
