// Points in time as people type and read them, in the time zone of this process. Numbers are nanoseconds since 1970.
#pragma once

#include <cstdint>
#include <optional>
#include <string>

namespace kinfs::fs {

/// Reads "now", "2 hours ago", "1h30m ago", "yesterday", "yesterday 18:00", "today 9:30", "6pm", "monday 18:00", an ISO
/// 8601 date with or without time and zone, "@SECONDS", and times as date(1), git, journalctl and systemctl print them
/// in English. Without a year or a date, the latest such day counts. Seconds may have a fraction. Returns nullopt for
/// any other text, for a date that does not exist, for the name of another zone, and outside of the years 1970 to 2200.
std::optional<std::int64_t> parse_time(std::string text, std::int64_t now_ns);
/// Returns 2026-12-27T17:00:00.000000000Z.
std::string exact_time(std::int64_t time_ns);
/// Returns 2026-12-27 18:00:00.000, rounded up: the text names a time at which the event had happened. In the
/// hour that comes twice when summer time ends, the zone follows, as in 02:30:00.000+0200.
std::string local_time(std::int64_t time_ns);
/// Does the same for a time in a daemon's JSON. Returns any other text as it is.
std::string as_local_time(const std::string& text);

}  // namespace kinfs::fs
