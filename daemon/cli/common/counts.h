// Numbers of things, as messages about the state of a host name them.
#pragma once

#include <fmt/format.h>

#include <cstdint>
#include <string>
#include <string_view>

namespace kinfs::daemon {

/// Returns "1 copy" or "3 copies".
inline std::string count_words(std::uint64_t count, std::string_view one, std::string_view many) {
  return fmt::format("{} {}", count, count == 1 ? one : many);
}

/// Users read "changes" for the rows and blocks that wait for another host.
inline std::string changes_words(std::uint64_t count) { return count_words(count, "change", "changes"); }

}  // namespace kinfs::daemon
