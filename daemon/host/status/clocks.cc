#include "daemon/host/status/clocks.h"

#include <algorithm>
#include <cstdlib>

namespace kinfs::daemon {
namespace {

constexpr std::int64_t kToleranceMs = 2000;  // more than a message takes

}  // namespace

WrongClocks wrong_clocks(const std::map<std::string, std::int64_t>& ahead_ms) {
  const auto agree = [](std::int64_t a, std::int64_t b) { return std::abs(a - b) <= kToleranceMs; };
  WrongClocks out;
  std::int64_t right_ms = 0;
  std::ptrdiff_t most = 0;
  for (const auto& [name, ahead] : ahead_ms) {
    const auto count = std::count_if(ahead_ms.begin(), ahead_ms.end(),
                                     [&, one = ahead](const auto& other) { return agree(one, other.second); });
    if (count > most) right_ms = ahead;
    most = std::max(most, count);
  }
  out.has_majority = 2 * most > static_cast<std::ptrdiff_t>(ahead_ms.size());
  if (!out.has_majority) right_ms = 0;
  for (const auto& [name, ahead] : ahead_ms) {
    if (!agree(ahead, right_ms)) out.ahead_ms[name] = ahead - right_ms;
  }
  return out;
}

}  // namespace kinfs::daemon
