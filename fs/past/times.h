// Points in time as people type and read them, in the time zone of this process. Numbers are nanoseconds since 1970.
#pragma once

#include <cstdint>
#include <optional>
#include <string>

namespace kinfs::fs {

/// Reads "now", "2 hours ago", "1h30m ago", "yesterday", "yesterday 18:00", "today 9:30", "18:00", an ISO 8601 date
/// with or without time and zone, and "@SECONDS". Seconds may have a fraction. Returns nullopt for any other text, for
/// a date that does not exist, and outside of the years 1970 to 2200.
std::optional<std::int64_t> parse_time(std::string text, std::int64_t now_ns);
/// Returns 2026-12-27T17:00:00.000000000Z.
std::string exact_time(std::int64_t time_ns);
/// Returns 2026-12-27 18:00:00.000, rounded up: the text names a time at which the event had happened.
std::string local_time(std::int64_t time_ns);

}  // namespace kinfs::fs
