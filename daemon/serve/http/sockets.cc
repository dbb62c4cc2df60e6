#include "daemon/serve/http/sockets.h"

#include <fcntl.h>
#include <netdb.h>
#include <poll.h>
#include <sys/epoll.h>
#include <sys/socket.h>
#include <unistd.h>
#include <algorithm>
#include <cerrno>
#include <cstring>
#include <memory>
#include <vector>

namespace kinfs::daemon {
namespace {

struct Arrival {
  Descriptor socket;  // none once the connection is closed or passed on
  std::int64_t until_ms = 0;
  ssize_t seen_bytes = 0;
};

/// Makes poll(2) wait for so many unread bytes.
void set_low_water(int socket, int bytes) { ::setsockopt(socket, SOL_SOCKET, SO_RCVLOWAT, &bytes, sizeof bytes); }

void peek_at_head(Arrival& arrival, std::size_t most_bytes, const HeadHandler& handler) {
  std::string head(most_bytes, '\0');
  const auto bytes = ::recv(arrival.socket.get(), head.data(), head.size(), MSG_PEEK);
  if (bytes <= std::exchange(arrival.seen_bytes, bytes)) {  // the client has closed its side
    arrival.socket = Descriptor();
    return;
  }
  head.resize(static_cast<std::size_t>(bytes));
  const bool is_whole = head.find("\n\r\n") != std::string::npos || head.find("\n\n") != std::string::npos;
  const bool goes_on = is_whole || head.size() == most_bytes;
  set_low_water(arrival.socket.get(), goes_on ? 1 : static_cast<int>(bytes) + 1);
  if (goes_on) handler(std::move(arrival.socket), is_whole ? std::optional<std::string_view>(head) : std::nullopt);
}

}  // namespace

Result<void> accept_heads(int listener, const HeadLimits& limits, const HeadHandler& handler) {
  constexpr std::size_t kMostArrivals = 64;  // further ones wait in the kernel's queue
  constexpr int kPauseMs = 100;
  std::vector<Arrival> arrivals;  // the oldest first
  for (bool pauses = false;;) {
    std::vector<pollfd> polled{{listener, POLLIN, 0}};
    if (pauses || arrivals.size() == kMostArrivals) polled[0].events = 0;
    for (const auto& arrival : arrivals) polled.push_back({arrival.socket.get(), POLLIN, 0});
    int wait_ms = -1;
    if (!arrivals.empty())
      wait_ms = static_cast<int>(std::max<std::int64_t>(arrivals[0].until_ms - cluster::EventLoop::mono_ms(), 0));
    if (::poll(polled.data(), polled.size(), std::exchange(pauses, false) ? kPauseMs : wait_ms) < 0 && errno != EINTR)
      return fail(Errc::kIo, std::strerror(errno));
    if ((polled[0].revents & ~POLLIN) != 0) return {};
    for (std::size_t i = 0; i < arrivals.size(); ++i) {
      if (polled[i + 1].revents != 0) peek_at_head(arrivals[i], limits.most_bytes, handler);
    }
    const auto now_ms = cluster::EventLoop::mono_ms();
    std::erase_if(arrivals, [&](const Arrival& arrival) { return !arrival.socket || arrival.until_ms <= now_ms; });
    if (polled[0].revents == 0) continue;
    Descriptor socket(::accept4(listener, nullptr, nullptr, SOCK_NONBLOCK | SOCK_CLOEXEC));
    pauses = !socket;  // without a free descriptor, the loop would spin
    if (socket) arrivals.push_back({std::move(socket), now_ms + limits.timeout_ms});
  }
}

Result<int> listen_at(const std::string& host, std::uint16_t port, bool resolves) {
  const auto failed = [](const char* why) { return fail(Errc::kRefused, why); };
  const addrinfo hints{.ai_flags = AI_PASSIVE | (resolves ? 0 : AI_NUMERICHOST), .ai_socktype = SOCK_STREAM};
  const auto plain = host.starts_with('[') ? host.substr(1, host.size() - 2) : host;
  addrinfo* found = nullptr;
  if (const int error = ::getaddrinfo(plain.c_str(), std::to_string(port).c_str(), &hints, &found))
    return failed(::gai_strerror(error));
  const std::unique_ptr<addrinfo, void (*)(addrinfo*)> owned(found, ::freeaddrinfo);
  while (found->ai_family != AF_INET && found->ai_next != nullptr) found = found->ai_next;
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
