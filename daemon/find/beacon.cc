#include "daemon/find/beacon.h"

#include <arpa/inet.h>
#include <spdlog/spdlog.h>
#include <sys/epoll.h>

#include <array>
#include <cerrno>
#include <cstring>
#include <random>

#include "cluster/net/names.h"
#include "cluster/net/socket_address.h"
#include "storage/model/record_codec.h"

namespace kinfs::daemon {
namespace {

constexpr std::size_t kAnnouncementNonceBytes = 16, kAnnouncementBytes = 32;

Bytes announcement_with(ByteView nonce, ByteView secret) {
  const auto hash = short_sha256(CanonicalWriter().bytes("kinfs announcement").bytes(secret).bytes(nonce).out());
  return Bytes(nonce).append(bytes_view(hash));
}

void broadcast_ipv4(int fd, unsigned interface, std::uint16_t port, Bytes datagram) {
  sockaddr_in all{AF_INET, htons(port), {INADDR_BROADCAST}, {}};
  iovec part{datagram.data(), datagram.size()};
  const in_pktinfo link{static_cast<int>(interface), {}, {}};
  alignas(cmsghdr) std::array<char, CMSG_SPACE(sizeof link)> control{};
  const msghdr message{&all, sizeof all, &part, 1, control.data(), control.size(), 0};
  auto* header = reinterpret_cast<cmsghdr*>(control.data());
  header->cmsg_len = CMSG_LEN(sizeof link);
  header->cmsg_level = IPPROTO_IP;
  header->cmsg_type = IP_PKTINFO;
  std::memcpy(CMSG_DATA(header), &link, sizeof link);
  (void)::sendmsg(fd, &message, 0);
}

void broadcast_ipv6(int fd, unsigned interface, std::uint16_t port, const Bytes& datagram) {
  sockaddr_in6 all{AF_INET6, htons(port), 0, {}, interface};
  ::inet_pton(AF_INET6, "ff02::1", &all.sin6_addr);
  (void)::sendto(fd, datagram.data(), datagram.size(), 0, reinterpret_cast<sockaddr*>(&all), sizeof all);
}

}  // namespace

Bytes make_announcement(ByteView secret) {
  std::random_device device;
  Bytes nonce;
  while (nonce.size() < kAnnouncementNonceBytes) append_be32(nonce, device());
  return announcement_with(nonce, secret);
}

bool is_announcement_of(ByteView datagram, ByteView secret) {
  return datagram == announcement_with(datagram.substr(0, kAnnouncementNonceBytes), secret);
}

Beacon::Beacon(cluster::EventLoop& loop, std::uint16_t port, Heard heard)
    : loop_(loop), heard_(std::move(heard)), ipv4_(listen(AF_INET, port)), ipv6_(listen(AF_INET6, port)) {}

Beacon::~Beacon() {
  if (ipv4_) loop_.remove(ipv4_.get());
  if (ipv6_) loop_.remove(ipv6_.get());
}

Descriptor Beacon::listen(int family, std::uint16_t port) {
  Descriptor out(::socket(family, SOCK_DGRAM | SOCK_NONBLOCK | SOCK_CLOEXEC, 0));
  if (!out) return out;  // the kernel may lack IPv6
  const int fd = out.get(), on = 1;
  (void)::setsockopt(fd, SOL_SOCKET, SO_BROADCAST, &on, sizeof on);
  if (family == AF_INET6) (void)::setsockopt(fd, IPPROTO_IPV6, IPV6_V6ONLY, &on, sizeof on);
  cluster::SocketAddress any;
  any.storage.ss_family = static_cast<sa_family_t>(family);
  any.port() = htons(port);
  if (::bind(fd, any.get(), any.size) == 0 && loop_.add(fd, EPOLLIN, [this, fd](std::uint32_t) { read(fd); }))
    return out;
  spdlog::warn("cannot look for members in the LAN, on UDP port {}: {}; free it, or set node.discovery = false", port,
               std::strerror(errno));
  return Descriptor();
}

void Beacon::announce(ByteView secret, const std::vector<cluster::InterfaceAddress>& addresses,
                      const std::set<std::uint16_t>& ports) {
  std::set<std::pair<unsigned, bool>> done;
  for (const auto& own : addresses) {
    if (!own.is_in_lan || !done.emplace(own.index, own.is_ipv6()).second) continue;
    for (const auto port : ports) {
      if (own.is_ipv6() && ipv6_) broadcast_ipv6(ipv6_.get(), own.index, port, make_announcement(secret));
      if (!own.is_ipv6() && ipv4_) broadcast_ipv4(ipv4_.get(), own.index, port, make_announcement(secret));
    }
  }
}

/// Takes one datagram in each round of the loop, so that a flood does not keep the daemon from its work.
void Beacon::read(int fd) {
  Bytes datagram(kAnnouncementBytes, '\0');
  cluster::SocketAddress from;
  const auto size = ::recvfrom(fd, datagram.data(), datagram.size(), MSG_TRUNC, from.get(), &from.size);
  if (size != std::ssize(datagram)) return;
  heard_(datagram, cluster::address_of(cluster::number_of(from.get(), from.size), ntohs(from.port())));
}

}  // namespace kinfs::daemon
