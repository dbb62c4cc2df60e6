#include "daemon/host/name_feed.h"

#include <spdlog/spdlog.h>
#include <sys/epoll.h>
#include <sys/socket.h>
#include <sys/stat.h>

#include <algorithm>
#include <array>
#include <cerrno>
#include <cstring>
#include <utility>

#include "cluster/net/unix_path.h"
#include "fs/format/keys.h"

namespace kinfs::daemon {
namespace {

constexpr std::int64_t kFeedTickMs = 50;  // both halves of a move are usually sent together
constexpr std::int64_t kFeedKeepsMs = 10'000;
constexpr std::size_t kMostFeedChanges = 65'536;
constexpr std::size_t kMostFeedMounts = 64;

Result<fs::Descriptor> listen_for_mounts(const std::string& path) {
  const auto address = cluster::unix_address(path);
  if (!address) return tl::unexpected(address.error());
  if (struct stat old{}; ::lstat(path.c_str(), &old) == 0 && S_ISSOCK(old.st_mode)) ::unlink(path.c_str());
  fs::Descriptor out(::socket(AF_UNIX, SOCK_SEQPACKET | SOCK_CLOEXEC | SOCK_NONBLOCK, 0));
  if (!out || ::bind(out.get(), reinterpret_cast<const sockaddr*>(&*address), sizeof *address) != 0 ||
      ::chmod(path.c_str(), 0660) != 0 || ::listen(out.get(), kMostFeedMounts) != 0) {
    return fail(Errc::kIo, std::strerror(errno));
  }
  return out;
}

}  // namespace

NameFeed::NameFeed(cluster::EventLoop& loop, const Reader& store, const std::string& socket)
    : loop_(loop), store_(store), path_(socket + fs::kFeedEnding) {
  auto listener = listen_for_mounts(path_);
  const auto added = listener ? loop_.add(listener->get(), EPOLLIN, [this](std::uint32_t) { accept(); })
                              : Result<void>(tl::unexpected(listener.error()));
  if (!added) {
    spdlog::warn("cannot listen at {}: {}. Programs that watch files miss the changes of other hosts; see node.socket",
                 path_, added.error().text);
    return;
  }
  listener_ = std::move(*listener);
  loop_.every(kFeedTickMs, [this] { tick(); });
}

NameFeed::~NameFeed() {
  if (!listener_) return;
  for (const auto& [fd, mount] : mounts_) loop_.remove(fd);
  loop_.remove(listener_.get());
  ::unlink(path_.c_str());
}

void NameFeed::saving(const Batch& batch) {
  saving_.clear();
  for (const auto& key : batch.erase_rows) note(key, store_.get(key).value_or(Row{}), {});
}

void NameFeed::note(const RowKey& key, const Row& before, const Row& row) {
  const auto now_ms = cluster::EventLoop::mono_ms();
  if (!listener_ || (mounts_.empty() && now_ms - left_ms_ > kFeedKeepsMs)) return;
  const auto directory = key.volume == kVolumeHome ? fs::directory_of(key.partition_key) : std::nullopt;
  const auto name = fs::name_of(key.sort_key);
  if (!directory || (name.empty() && !key.sort_key.empty()) || name.size() > fs::kMaxNameBytes) return;
  const auto author = fs::author_of(before, row);
  if (author && mounts_.size() == 1 && mounts_.begin()->second.client == author) return;
  for (auto& change : fs::changes_of({*directory, std::string(name)}, before, row)) {
    saving_.push_back({std::move(change), author, now_ms});
  }
}

void NameFeed::saved() {
  has_news_ |= !saving_.empty();
  for (auto& noted : saving_) noted_.push_back(std::move(noted));
  saving_.clear();
}

void NameFeed::accept() {
  fs::Descriptor socket(::accept4(listener_.get(), nullptr, nullptr, SOCK_CLOEXEC | SOCK_NONBLOCK));
  is_full_ = !socket && errno != EAGAIN;
  if (is_full_) loop_.modify(listener_.get(), 0);
  if (!socket || mounts_.size() >= kMostFeedMounts) return;
  const int fd = socket.get();
  const auto on_event = [this, fd](std::uint32_t events) { events == EPOLLOUT ? send(mounts_.at(fd)) : hear(fd); };
  if (loop_.add(fd, EPOLLIN, on_event)) mounts_.emplace(fd, Mount{std::move(socket)});
}

void NameFeed::hear(int fd) {
  std::array<char, 256> packet{};
  const auto size = ::recv(fd, packet.data(), packet.size(), 0);
  if (size < 0 && errno == EAGAIN) return;
  const auto hello = size > 0 ? fs::decode_feed_hello({packet.data(), static_cast<std::size_t>(size)}) : std::nullopt;
  auto& mount = mounts_.at(fd);
  if (!hello || mount.client) {
    loop_.remove(fd);
    mounts_.erase(fd);
    left_ms_ = cluster::EventLoop::mono_ms();
    return;
  }
  const auto from = std::ranges::lower_bound(noted_, hello->since_ms, {}, &Noted::at_ms);
  mount.client = hello->client;
  mount.next = first_ + static_cast<std::uint64_t>(from - noted_.begin());
  send(mount);
}

void NameFeed::tick() {
  if (std::exchange(is_full_, false)) loop_.modify(listener_.get(), EPOLLIN);
  auto needed = first_ + noted_.size();
  for (auto& [fd, mount] : mounts_) {
    if (!mount.client) continue;
    if (has_news_) send(mount);
    needed = std::min(needed, mount.next);
  }
  has_news_ = false;
  const auto old_ms = cluster::EventLoop::mono_ms() - kFeedKeepsMs;
  for (; noted_.size() > kMostFeedChanges || (first_ < needed && noted_.front().at_ms < old_ms); ++first_) {
    noted_.pop_front();
  }
}

void NameFeed::send(Mount& mount) {
  const auto end = first_ + noted_.size();
  for (mount.next = std::max(mount.next, first_); mount.next < end;) {
    std::vector<fs::NameChange> changes;
    auto next = mount.next;
    for (; next < end && changes.size() < fs::kChangesOfPacket; ++next) {
      if (const auto& noted = noted_[next - first_]; noted.author != mount.client) changes.push_back(noted.change);
    }
    const auto packet = fs::encode(changes);
    const bool fails = !changes.empty() && ::send(mount.socket.get(), packet.data(), packet.size(), MSG_NOSIGNAL) < 0;
    if (fails && errno == EAGAIN) return loop_.modify(mount.socket.get(), EPOLLIN | EPOLLOUT);
    mount.next = next;
  }
  loop_.modify(mount.socket.get(), EPOLLIN);
}

}  // namespace kinfs::daemon
