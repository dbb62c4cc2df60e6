// Keeps the queue of a modem short while a TCP connection sends much, so that an upload does not spoil a call.
//
// The usual TCP fills each queue on its way until packets are lost, which is a second of delay on many home lines. Here
// the kernel paces the socket (SO_MAX_PACING_RATE), at a rate that follows the delay, as in LEDBAT (RFC 6817). So the
// connection also gives way to the downloads of other programs. It is not paced until it has met a long queue.
//
// A limit on the messages under way cannot do this: one block is half a second of a line of 4 Mbit/s. BBR and the other
// algorithms of the kernel that go by the delay need a module, and root to allow them.
//
// Threading: none.
#pragma once

#include <cstdint>
#include <optional>

namespace kinfs::cluster {

/// The kernel's measures of one connection. Rates are in bytes a second.
struct LineSample {
  std::int64_t round_trip_us = 0, shortest_round_trip_us = 0;
  std::uint64_t delivery_rate = 0;
  std::optional<std::uint64_t> pacing_rate;  // nullopt: it is not paced
};

/// Returns the next pacing rate. `now_ms` is any steady clock.
std::optional<std::uint64_t> next_pacing_rate(const LineSample& line, std::int64_t now_ms);

/// A TCP socket that another part owns, and may close at any time.
class PacedSocket {
 public:
  /// `fd` may be -1.
  explicit PacedSocket(int fd = -1);
  /// Adjusts the rate if the socket `yields`, and else lifts its limit. Call it ten times a second while the socket has
  /// data. Does nothing if the descriptor is no longer that of this socket.
  void pace(bool yields, std::int64_t now_ms) const;

 private:
  int fd_;
  std::uint64_t cookie_;
};

}  // namespace kinfs::cluster
