// The fields that a transport adds to an encoded message when it sends the message, and takes off when it arrives.
//
// Encoded bytes may wait in a queue, or be sent again. The time of sending and the remaining time are known only at the
// end. They are fields of the header (wire.proto), appended to it: protobuf takes the last value of a field that occurs
// twice.
#pragma once

#include <time.h>

#include <algorithm>
#include <array>
#include <cstdint>
#include <random>

#include "cluster/wire/codec.h"

namespace kinfs::cluster {

struct Hop {
  std::uint64_t boot = 0;    // random, new at each start of the sender, whose clock may begin anew
  std::int64_t sent_us = 0;  // CLOCK_BOOTTIME of the sender
  std::uint32_t ttl_ms = 0;  // how long the asker still waits
};

/// Returns a value for Hop::boot.
inline std::uint64_t random_boot() { return std::random_device{}() | 1ULL << 32; }

inline constexpr std::size_t kHopBytes = 23;
using HopBytes = std::array<char, kHopBytes>;

/// The result must be appended to Encoded::header.
HopBytes encode_hop(const Hop& hop);

template <class T>
struct Received {
  T value;  // its ttl_ms is the hop's
  Hop hop;
};
/// As the functions of codec.h.
Result<Received<Message>> receive_message(ByteView header, SharedBytes payload);
Result<Received<ClientFrame>> receive_client_frame(ByteView header, SharedBytes payload);

/// CLOCK_BOOTTIME.
inline std::int64_t mono_us() {
  timespec t{};
  ::clock_gettime(CLOCK_BOOTTIME, &t);
  return static_cast<std::int64_t>(t.tv_sec) * 1'000'000 + t.tv_nsec / 1000;
}

/// Measures how long messages of one sender wait in sockets and kernels.
///
/// The two hosts' clocks have only their rate in common. So a message has waited for as long as the difference of the
/// clocks exceeds the least difference that was seen lately: in the present window and the last one. A window ends only
/// with a message, so that after a long silence a late message does not become the new measure. The least difference
/// grows with its age, since the clocks may drift apart.
class QueueDelay {
 public:
  /// Returns how many microseconds the message has waited, and adds it to the window.
  std::int64_t observe(const Hop& hop, std::int64_t now_us) {
    // Unsigned: a sender's arbitrary numbers must not overflow.
    const auto difference =
        static_cast<std::int64_t>(static_cast<std::uint64_t>(now_us) - static_cast<std::uint64_t>(hop.sent_us));
    if (!known_ || hop.boot != boot_) {
      *this = QueueDelay{};
      known_ = true;
      boot_ = hop.boot;
      window_began_us_ = now_us;
      last_ = present_ = {difference, now_us};
      return 0;
    }
    const auto least = std::min(last_.at(now_us), present_.at(now_us));
    if (now_us - window_began_us_ > kWindowUs) {
      last_ = present_;
      present_ = {difference, now_us};
      window_began_us_ = now_us;
    } else if (difference < present_.at(now_us)) {
      present_ = {difference, now_us};
    }
    if (difference <= least) return 0;
    return static_cast<std::int64_t>(static_cast<std::uint64_t>(difference) - static_cast<std::uint64_t>(least));
  }

 private:
  static constexpr std::int64_t kWindowUs = 15'000'000;
  static constexpr std::int64_t kDriftDivisor = 1000;  // both clocks slewed by up to 500 ppm
  struct Minimum {
    std::int64_t difference_us = 0;
    std::int64_t seen_us = 0;
    std::int64_t at(std::int64_t now_us) const {
      const auto raised = (now_us - seen_us) / kDriftDivisor;
      return static_cast<std::int64_t>(static_cast<std::uint64_t>(difference_us) + static_cast<std::uint64_t>(raised));
    }
  };
  bool known_ = false;
  std::uint64_t boot_ = 0;
  std::int64_t window_began_us_ = 0;
  Minimum last_;
  Minimum present_;
};

/// Returns `ttl_ms` less the time waited; 0 when the deadline has passed.
inline std::uint32_t ttl_after(std::uint32_t ttl_ms, std::int64_t waited_us) {
  const auto waited_ms = std::max<std::int64_t>(waited_us, 0) / 1000;
  return waited_ms >= ttl_ms ? 0 : ttl_ms - static_cast<std::uint32_t>(waited_ms);
}

}  // namespace kinfs::cluster
