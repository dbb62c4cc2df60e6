#include "daemon/serve/http/sockets.h"

#include <fcntl.h>
#include <fmt/format.h>
#include <netdb.h>
#include <sys/epoll.h>
#include <sys/socket.h>
#include <unistd.h>
#include <cerrno>
#include <cstring>
#include <memory>

namespace kinfs::daemon {

Result<int> listen_at(const std::string& host, std::uint16_t port) {
  const auto failed = [&](const char* why) {
    return fail(Errc::kRefused, fmt::format("cannot listen at {}:{}: {}; correct http.listen", host, port, why));
  };
  const addrinfo hints{.ai_flags = AI_PASSIVE | AI_NUMERICHOST, .ai_socktype = SOCK_STREAM};
  const auto plain = host.starts_with('[') ? host.substr(1, host.size() - 2) : host;
  addrinfo* found = nullptr;
  if (const int error = ::getaddrinfo(plain.c_str(), std::to_string(port).c_str(), &hints, &found))
    return failed(::gai_strerror(error));
  const std::unique_ptr<addrinfo, void (*)(addrinfo*)> owned(found, ::freeaddrinfo);
  const int socket = ::socket(found->ai_family, SOCK_STREAM | SOCK_NONBLOCK | SOCK_CLOEXEC, 0);
  if (socket < 0) return failed(std::strerror(errno));
  const int on = 1;
  ::setsockopt(socket, SOL_SOCKET, SO_REUSEADDR, &on, sizeof on);
  if (::bind(socket, found->ai_addr, found->ai_addrlen) == 0 && ::listen(socket, SOMAXCONN) == 0) return socket;
  const int error = errno;
  ::close(socket);
  return failed(std::strerror(error));
}

LingeringSockets::~LingeringSockets() {
  while (!until_ms_.empty()) close(until_ms_.begin()->first);
}

void LingeringSockets::add(int socket) {
  constexpr std::size_t kMostSockets = 64, kDroppedBytes = 1 << 20;
  constexpr std::int64_t kLingerMs = 5000;
  const int kept = until_ms_.size() < kMostSockets ? ::fcntl(socket, F_DUPFD_CLOEXEC, 0) : -1;
  if (kept < 0) return;
  ::shutdown(kept, SHUT_WR);
  until_ms_[kept] = cluster::EventLoop::mono_ms() + kLingerMs;
  const auto drop = [this, kept](std::uint32_t) {
    static char unused[kDroppedBytes];  // MSG_TRUNC leaves it untouched
    const auto bytes = ::recv(kept, unused, sizeof unused, MSG_TRUNC | MSG_DONTWAIT);
    if (bytes == 0 || (bytes < 0 && errno != EAGAIN)) close(kept);
  };
  if (!loop_.add(kept, EPOLLIN, drop)) close(kept);
}

void LingeringSockets::tick() {
  for (auto it = until_ms_.begin(); it != until_ms_.end();) {
    if (const auto [socket, until_ms] = *it++; until_ms <= cluster::EventLoop::mono_ms()) close(socket);
  }
}

void LingeringSockets::close(int socket) {
  loop_.remove(socket);
  until_ms_.erase(socket);
  ::close(socket);
}

}  // namespace kinfs::daemon
