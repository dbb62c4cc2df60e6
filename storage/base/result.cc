#include "storage/base/result.h"

#include <fmt/format.h>

#include <array>
#include <cerrno>
#include <system_error>

namespace kinfs {

std::string_view errc_name(Errc code) {
  static constexpr std::array kNames{"not found",       "exists",         "invalid",   "name too long", "too large",
                                     "not a directory", "is a directory", "not empty", "not permitted", "access denied",
                                     "unavailable",     "timeout",        "busy",      "cancelled",     "no space",
                                     "corrupt",         "format",         "refused",   "unsupported",   "io",
                                     "internal"};
  static_assert(kNames.size() == static_cast<std::size_t>(Errc::kInternal) + 1, "each Errc has a name");
  return kNames.at(static_cast<std::size_t>(code));
}

tl::unexpected<Error> file_error(std::string_view what, const std::string& path, int error) {
  const std::string reason = std::generic_category().message(error);
  if (error == ENOSPC || error == EDQUOT) {
    return fail(Errc::kNoSpace, fmt::format("{} {}: {}; free some space there", what, path, reason));
  }
  return fail(Errc::kIo, fmt::format("{} {}: {}", what, path, reason));
}

}  // namespace kinfs
