#include "cluster/net/shared_port.h"

#include <linux/filter.h>
#include <sys/epoll.h>

#include <cerrno>
#include <cstring>
#include <vector>

#include "cluster/net/socket_address.h"

namespace kinfs::cluster {

Result<void> SharedPort::open(int first) {
  const int on = 1, off = 0;
  SocketAddress address;
  if (::getsockname(first, address.get(), &address.size) != 0) return fail(Errc::kIo, std::strerror(errno));
  listener_ = Descriptor(::socket(address.family(), SOCK_STREAM | SOCK_NONBLOCK | SOCK_CLOEXEC, 0));
  const int second = listener_.get();
  if (address.family() == AF_INET6) (void)::setsockopt(second, IPPROTO_IPV6, IPV6_V6ONLY, &off, sizeof off);
  const auto allow = [&on](int fd, int option) { return ::setsockopt(fd, SOL_SOCKET, option, &on, sizeof on) == 0; };
  // `first` was bound without SO_REUSEPORT, so a second daemon at this port still fails.
  if (allow(second, SO_REUSEADDR) && allow(second, SO_REUSEPORT) && allow(first, SO_REUSEPORT) &&
      ::bind(second, address.get(), address.size) == 0 && ::listen(second, SOMAXCONN) == 0 && steer() &&
      loop_.add(second, EPOLLIN, [this](std::uint32_t) { accept(); }))
    return {};
  const int error = errno;
  listener_ = Descriptor();
  return fail(Errc::kIo, std::strerror(error));
}

void SharedPort::close() {
  if (listener_) loop_.remove(listener_.get());
  listener_ = Descriptor();
}

/// The filter returns the number of the socket, in the order in which the two began to listen.
bool SharedPort::steer() {
  constexpr auto kIpHeader = static_cast<std::uint32_t>(SKF_NET_OFF);
  std::vector<sock_filter> code{
      {BPF_LDX | BPF_IMM, 0, 0, 40},  // X is the length of the IP header
      {BPF_LD | BPF_B | BPF_ABS, 0, 0, kIpHeader},
      {BPF_JMP | BPF_JGE, 3, 0, 0x60},  // version 6
      {BPF_ALU | BPF_AND, 0, 0, 0x0f},
      {BPF_ALU | BPF_LSH, 0, 0, 2},
      {BPF_MISC | BPF_TAX, 0, 0, 0},
      {BPF_LD | BPF_H | BPF_IND, 0, 0, kIpHeader},  // TCP's header begins with the source port
  };
  for (const auto& [port, take] : expected_) {
    code.push_back({BPF_JMP | BPF_JEQ, 0, 1, port});
    code.push_back({BPF_RET, 0, 0, 1});
  }
  code.push_back({BPF_RET, 0, 0, 0});
  const sock_fprog program{static_cast<std::uint16_t>(code.size()), code.data()};
  return ::setsockopt(listener_.get(), SOL_SOCKET, SO_ATTACH_REUSEPORT_CBPF, &program, sizeof program) == 0;
}

bool SharedPort::expect(std::uint16_t source_port, std::function<void(Descriptor)> take) {
  if (!listener_ || !expected_.emplace(source_port, std::move(take)).second) return false;
  if (steer()) return true;
  expected_.erase(source_port);
  return false;
}

void SharedPort::forget(std::uint16_t source_port) {
  if (expected_.erase(source_port) != 0) steer();
}

void SharedPort::accept() {
  SocketAddress from;
  Descriptor connection(::accept4(listener_.get(), from.get(), &from.size, SOCK_NONBLOCK | SOCK_CLOEXEC));
  const auto found = connection ? expected_.find(ntohs(from.port())) : expected_.end();
  if (found == expected_.end()) return;
  const auto take = found->second;  // it may call forget()
  take(std::move(connection));
}

}  // namespace kinfs::cluster
