#include "daemon/serve/feed_server.h"

#include <spdlog/spdlog.h>
#include <sys/epoll.h>
#include <sys/socket.h>

#include <array>
#include <cerrno>
#include <utility>

#include "cluster/net/unix_path.h"

namespace kinfs::daemon {
namespace {

constexpr std::size_t kMostFeedMounts = 64;

}  // namespace

FeedServer::FeedServer(cluster::EventLoop& loop, NameFeed& feed, const std::string& socket)
    : loop_(loop), feed_(feed), path_(socket + fs::kFeedEnding) {
  auto listener = cluster::listen_beside(path_, SOCK_SEQPACKET);
  const auto added = listener ? loop_.add(listener->get(), EPOLLIN, [this](std::uint32_t) { accept(); })
                              : Result<void>(tl::unexpected(listener.error()));
  if (!added) {
    spdlog::warn("cannot listen at {}: {}. Programs that watch files miss the changes of other hosts; see node.socket",
                 path_, added.error().text);
    return;
  }
  listener_ = std::move(*listener);
}

FeedServer::~FeedServer() {
  if (!listener_) return;
  for (const auto& [fd, mount] : mounts_) loop_.remove(fd);
  loop_.remove(listener_.get());
  ::unlink(path_.c_str());
}

void FeedServer::tick() {
  if (std::exchange(is_full_, false)) loop_.modify(listener_.get(), EPOLLIN);
}

void FeedServer::accept() {
  Descriptor socket(::accept4(listener_.get(), nullptr, nullptr, SOCK_CLOEXEC | SOCK_NONBLOCK));
  is_full_ = !socket && errno != EAGAIN;
  if (is_full_) loop_.modify(listener_.get(), 0);
  if (!socket || mounts_.size() >= kMostFeedMounts) return;
  const int fd = socket.get();
  const auto on_event = [this, fd](std::uint32_t events) {
    if (events != EPOLLOUT) return hear(fd);
    loop_.modify(fd, EPOLLIN);
    feed_.resume(fd);
  };
  if (!loop_.add(fd, EPOLLIN, on_event)) return;
  mounts_.emplace(fd, std::move(socket));
  feed_.connect(fd, std::bind_front(&FeedServer::send, this, fd));
}

void FeedServer::hear(int fd) {
  std::array<char, 256> packet{};
  const auto size = ::recv(fd, packet.data(), packet.size(), 0);
  if (size < 0 && errno == EAGAIN) return;
  const auto hello = size > 0 ? fs::decode_feed_hello({packet.data(), static_cast<std::size_t>(size)}) : std::nullopt;
  if (hello && feed_.follow(fd, *hello)) return;
  feed_.disconnect(fd);
  loop_.remove(fd);
  mounts_.erase(fd);
}

bool FeedServer::send(int fd, const std::vector<fs::NameChange>& changes) {
  const auto packet = fs::encode(changes);
  if (::send(fd, packet.data(), packet.size(), MSG_NOSIGNAL) >= 0 || errno != EAGAIN) return true;
  loop_.modify(fd, EPOLLIN | EPOLLOUT);
  return false;
}

}  // namespace kinfs::daemon
