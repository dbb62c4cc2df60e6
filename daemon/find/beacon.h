// Announces this host in its LANs, and hears the other members there.
//
// An announcement is one UDP datagram to all hosts of a link: 16 random bytes, and 16 bytes of a hash over these and a
// secret of the sender that only members know. So a stranger learns no name, and nothing that stays the same. It comes
// from the port that has the number of the sender's TCP port. It is a hint where to dial, and proves nothing.
//
// Threading: the loop's thread.
#pragma once

#include <functional>
#include <set>
#include <string>

#include "cluster/net/interfaces.h"
#include "storage/base/bytes.h"

namespace kinfs::daemon {

/// Returns a new announcement of the host with this secret.
Bytes make_announcement(ByteView secret);
bool is_announcement_of(ByteView datagram, ByteView secret);

class Beacon {
 public:
  /// `from` is tcp://HOST:PORT.
  using Heard = std::function<void(ByteView datagram, const std::string& from)>;
  /// Listens at `port`. Logs a warning if another program has it.
  Beacon(cluster::EventLoop& loop, std::uint16_t port, Heard heard);
  ~Beacon();
  Beacon(const Beacon&) = delete;
  Beacon& operator=(const Beacon&) = delete;

  /// Sends an announcement to each of `ports`, on each link that has one of `addresses`.
  void announce(ByteView secret, const std::vector<cluster::InterfaceAddress>& addresses,
                const std::set<std::uint16_t>& ports);

 private:
  Descriptor listen(int family, std::uint16_t port);
  void read(int fd);

  cluster::EventLoop& loop_;
  const Heard heard_;
  const Descriptor ipv4_, ipv6_;
};

}  // namespace kinfs::daemon
