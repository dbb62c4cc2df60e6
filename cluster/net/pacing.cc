#include "cluster/net/pacing.h"

#include <linux/tcp.h>  // the tcp_info of glibc lacks the rates
#include <netinet/in.h>
#include <sys/socket.h>

#include <algorithm>

namespace kinfs::cluster {
namespace {
constexpr std::int64_t kTargetUs = 80'000;    // in the queue; above the jitter of a phone's line
constexpr std::int64_t kCorrectUs = 400'000;  // in which the queue gets there, beside two round trips
constexpr std::uint64_t kLeastRate = 80'000;  // a block must arrive within LineLag::kMostMs, also behind another one
// The kernel forgets the shortest round trip after five minutes, and would take the queue for a part of the line.
constexpr std::int64_t kEmptyQueueEachMs = 60'000, kEmptyQueueMs = 1500;
constexpr std::uint64_t kNoLimit = ~0UL;

/// Returns 0 if `fd` is no socket.
std::uint64_t cookie_of(int fd) {
  std::uint64_t out = 0;
  socklen_t size = sizeof out;
  return fd >= 0 && ::getsockopt(fd, SOL_SOCKET, SO_COOKIE, &out, &size) == 0 ? out : 0;
}
}  // namespace

std::optional<std::uint64_t> next_pacing_rate(const LineSample& line, std::int64_t now_ms) {
  const auto queue_us = line.round_trip_us - line.shortest_round_trip_us;
  if (line.delivery_rate == 0 || (!line.pacing_rate && queue_us < kTargetUs)) return line.pacing_rate;
  const auto target_us = now_ms % kEmptyQueueEachMs < kEmptyQueueMs ? 0 : kTargetUs;
  const auto off =
      static_cast<double>(target_us - queue_us) / static_cast<double>(kCorrectUs + 2 * line.shortest_round_trip_us);
  // After a pause, a modem lets the first packets through at once. Their rate is not that of the line.
  const auto delivered = std::min(line.delivery_rate, off > 0 ? line.pacing_rate.value_or(kNoLimit) : kNoLimit);
  const auto wanted = static_cast<std::uint64_t>(static_cast<double>(delivered) * std::max(1 + off, 0.5));
  // One odd sample must not move the rate in the wrong direction.
  const auto before = line.pacing_rate.value_or(wanted);
  return std::max(off > 0 ? std::max(before, wanted) : std::min(before, wanted), kLeastRate);
}

PacedSocket::PacedSocket(int fd) : fd_(fd), cookie_(cookie_of(fd)) {}

void PacedSocket::pace(bool yields, std::int64_t now_ms) const {
  tcp_info info{};
  socklen_t size = sizeof info;
  if (cookie_ == 0 || cookie_of(fd_) != cookie_ || ::getsockopt(fd_, IPPROTO_TCP, TCP_INFO, &info, &size) != 0) return;
  if (info.tcpi_unacked == 0 && info.tcpi_notsent_bytes == 0) return;  // the measures are old
  LineSample line{info.tcpi_rtt, info.tcpi_min_rtt, info.tcpi_delivery_rate};
  if (info.tcpi_max_pacing_rate < kNoLimit) line.pacing_rate = info.tcpi_max_pacing_rate;
  const auto rate = yields ? next_pacing_rate(line, now_ms) : std::nullopt;
  if (rate == line.pacing_rate) return;
  const auto value = static_cast<unsigned long>(rate.value_or(kNoLimit));
  (void)::setsockopt(fd_, SOL_SOCKET, SO_MAX_PACING_RATE, &value, sizeof value);  // else it sends as TCP does
}

}  // namespace kinfs::cluster
