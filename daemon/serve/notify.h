// Tells the service manager about this daemon (sd_notify(3)). Without a service manager (NOTIFY_SOCKET is not set,
// as in a lab) these functions do nothing.
//
// Threading: from any thread; none of these waits.
#pragma once

#include <cstdint>
#include <string>

namespace kinfs::daemon {

/// The daemon now answers requests. `systemctl status` shows `words`.
void notify_ready(const std::string& words);
void notify_status(const std::string& words);
/// The daemon was told to stop, so its end is no failure.
void notify_stopping();
/// Returns the interval at which to call notify_alive(), a third of the watchdog's limit; 0 when there is no
/// watchdog.
std::int64_t watchdog_interval_ms();
void notify_alive();
/// Call this instead before notify_ready(). It also allows the start a minute more.
void notify_still_starting();

}  // namespace kinfs::daemon
