#include "cluster/net/interfaces.h"

#include <ifaddrs.h>
#include <linux/rtnetlink.h>
#include <net/if.h>
#include <netinet/in.h>
#include <spdlog/spdlog.h>
#include <sys/epoll.h>

#include <algorithm>
#include <cerrno>
#include <cstring>

#include "cluster/net/names.h"

namespace kinfs::cluster {

std::vector<InterfaceAddress> interface_addresses() {
  constexpr unsigned kInLan = IFF_BROADCAST | IFF_RUNNING;
  std::vector<InterfaceAddress> out;
  ifaddrs* all = nullptr;
  if (::getifaddrs(&all) != 0) return out;
  for (const auto* one = all; one != nullptr; one = one->ifa_next) {
    const int family = one->ifa_addr != nullptr ? one->ifa_addr->sa_family : AF_UNSPEC;
    if ((family != AF_INET && family != AF_INET6) || (one->ifa_flags & (IFF_LOOPBACK | IFF_UP)) != IFF_UP) continue;
    out.push_back({number_of(one->ifa_addr, family == AF_INET ? sizeof(sockaddr_in) : sizeof(sockaddr_in6)),
                   ::if_nametoindex(one->ifa_name), (one->ifa_flags & kInLan) == kInLan});
  }
  ::freeifaddrs(all);
  std::stable_partition(out.begin(), out.end(), [](const InterfaceAddress& one) { return !one.is_ipv6(); });
  return out;
}

bool is_shareable(const std::string& host) {
  return !host.empty() && !host.starts_with("127.") && host != "[::1]" && !host.starts_with("169.254.") &&
         !host.starts_with("[fe80:");
}

InterfaceWatch::InterfaceWatch(EventLoop& loop, std::function<void()> changed)
    : loop_(loop),
      changed_(std::move(changed)),
      socket_(::socket(AF_NETLINK, SOCK_RAW | SOCK_NONBLOCK | SOCK_CLOEXEC, NETLINK_ROUTE)) {
  const sockaddr_nl groups{AF_NETLINK, 0, 0, RTMGRP_LINK | RTMGRP_IPV4_IFADDR | RTMGRP_IPV6_IFADDR};
  if (!socket_ || ::bind(socket_.get(), reinterpret_cast<const sockaddr*>(&groups), sizeof groups) != 0 ||
      !loop_.add(socket_.get(), EPOLLIN, [this](std::uint32_t) { read(); })) {
    spdlog::warn("cannot follow this machine's addresses: {}; restart kinfsd when they change", std::strerror(errno));
    socket_ = Descriptor();
  }
  now_ = interface_addresses();
}

InterfaceWatch::~InterfaceWatch() {
  if (socket_) loop_.remove(socket_.get());
}

void InterfaceWatch::read() {
  for (char first = 0; ::recv(socket_.get(), &first, 1, 0) > 0;) continue;
  if (const auto before = std::exchange(now_, interface_addresses()); before != now_) changed_();
}

}  // namespace kinfs::cluster
