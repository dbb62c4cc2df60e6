// Numbers, durations and addresses as people type them. All are decimal: 010 is ten.
#pragma once

#include <cstdint>
#include <optional>
#include <string>
#include <string_view>

namespace kinfs::daemon {

/// Changes only the letters of ASCII.
std::string in_small_letters(std::string_view text);

/// Reads digits with an optional sign. Returns nullopt for any other text, and for a number beyond 64 bits.
std::optional<std::int64_t> parse_decimal(std::string_view word);

/// Returns the seconds in a duration such as 30min, 1h30m, 1H or "2 weeks": whole numbers, each with a unit. Returns
/// nullopt for any other text. A number alone is none, because people mean different units by it.
std::optional<std::uint64_t> parse_duration_s(std::string_view text);

/// The bounds of a rate limit, in bytes a second. Below 1 Mbit/s, blocks would outlast the time limits of the hosts.
inline constexpr std::int64_t kLeastRate = 125'000, kMostRate = 1'000'000'000'000;
/// Returns the bytes a second in a rate such as 500k, 1.5M, 2MiB/s or 8Mbit. k, M and G alone are binary, as in rsync.
/// Returns nullopt for any other text, a number alone included, and beyond kMostRate.
std::optional<std::int64_t> parse_rate(std::string_view text);

/// Returns tcp://HOST:PORT without leading zeros in an IPv4 address, which the C library would read as octal. Returns
/// any other text unchanged.
std::string decimal_address(const std::string& address);

}  // namespace kinfs::daemon
