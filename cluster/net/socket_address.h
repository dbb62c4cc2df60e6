// The address of an IPv4 or IPv6 socket, as system calls take it.
#pragma once

#include <netinet/in.h>
#include <sys/socket.h>

namespace kinfs::cluster {

struct SocketAddress {
  sockaddr_storage storage{};
  socklen_t size = sizeof storage;

  sockaddr* get() { return reinterpret_cast<sockaddr*>(&storage); }
  int family() const { return storage.ss_family; }
  /// In the byte order of the network.
  in_port_t& port() {
    return family() == AF_INET6 ? reinterpret_cast<sockaddr_in6*>(get())->sin6_port
                                : reinterpret_cast<sockaddr_in*>(get())->sin_port;
  }
};

}  // namespace kinfs::cluster
