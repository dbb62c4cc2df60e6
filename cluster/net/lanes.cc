// A word is a wish (one letter), an offer (a port of 8 bytes, and a key), or an offer and then a wish.
#include "cluster/net/lanes.h"

#include <linux/sockios.h>
#include <netdb.h>
#include <netinet/in.h>
#include <netinet/tcp.h>
#include <sys/epoll.h>
#include <sys/ioctl.h>
#include <sys/socket.h>
#include <unistd.h>

#include <cerrno>

#include "cluster/net/names.h"
#include "cluster/net/zmq_line.h"

namespace kinfs::cluster {
namespace {

constexpr char kLaneWish = 'w';
constexpr std::size_t kLaneOfferBytes = 8 + LaneCipher::kSecretBytes;
constexpr std::int64_t kLaneCountMs = 1000;
constexpr std::size_t kLaneBusyBytes = 12 << 20;      // in kLaneCountMs; more than the buffers before a thin line take
constexpr std::size_t kLaneMessageBytes = 64 << 10;   // a message counts as much at least: 200 a second are busy too
constexpr std::int64_t kLaneStaysMs = 3000;           // after the traffic; an offer lasts as long
constexpr std::int64_t kLaneSilentMs = 30'000;        // the other end has died without a word
constexpr std::int64_t kLaneAgainMs = 30'000;         // after a wish in vain, or two failed lanes
constexpr std::uint64_t kLaneKeyBytes = 64ull << 30;  // for one key, well below the limit in RFC 8446, section 5.5
constexpr std::int64_t kLaneTurnUs = 2000;
constexpr int kLaneSocket = SOCK_STREAM | SOCK_NONBLOCK | SOCK_CLOEXEC;

struct LaneAddress {
  sockaddr_storage storage{};
  socklen_t size = sizeof storage;
  sockaddr* get() { return reinterpret_cast<sockaddr*>(&storage); }
  in_port_t& port() {
    return storage.ss_family == AF_INET6 ? reinterpret_cast<sockaddr_in6*>(get())->sin6_port
                                         : reinterpret_cast<sockaddr_in*>(get())->sin_port;
  }
};

/// Listens on a free port of the host in tcp://HOST:PORT. Returns -1 if that fails.
int listen_beside(const std::string& address) {
  if (!address.starts_with(kScheme)) return -1;
  auto host = address.substr(kScheme.size(), address.rfind(':') - kScheme.size());
  if (host.starts_with('[')) host = host.substr(1, host.size() - 2);
  if (host == "*") host = "0.0.0.0";
  const addrinfo wanted{.ai_flags = AI_NUMERICHOST, .ai_socktype = SOCK_STREAM};
  addrinfo* found = nullptr;
  if (::getaddrinfo(host.c_str(), nullptr, &wanted, &found) != 0) return -1;
  int fd = ::socket(found->ai_family, kLaneSocket, 0);
  if (fd >= 0 && (::bind(fd, found->ai_addr, found->ai_addrlen) != 0 || ::listen(fd, 1) != 0)) {
    ::close(std::exchange(fd, -1));
  }
  ::freeaddrinfo(found);
  return fd;
}

bool has_backlog(const Lane& lane) {
  int unsent = 0;
  return lane.is_full() || (::ioctl(lane.descriptor(), SIOCOUTQNSD, &unsent) == 0 && unsent > 0);
}

}  // namespace

void Lanes::heard(ByteView word, int own_fd, const std::string& listen) {
  if (word.size() >= kLaneOfferBytes) {
    const Bytes key(word.substr(8, LaneCipher::kSecretBytes));
    if (std::exchange(has_wished_, false)) dial(own_fd, static_cast<std::uint16_t>(read_be64(word)), key);
    word.remove_prefix(kLaneOfferBytes);
  }
  if (word == ByteView(&kLaneWish, 1)) offer(listen);
}

void Lanes::drop(std::unique_ptr<Lane>& lane) {
  if (lane) loop_.remove(lane->descriptor());
  lane.reset();
}

void Lanes::close() {
  stop_listening();
  drop(incoming_);
  drop(outgoing_);
  word_.clear();
  has_wished_ = false;
}

void Lanes::tick() {
  const auto now_ms = EventLoop::mono_ms();
  if (now_ms > offered_until_ms_) stop_listening();
  if (now_ms > incoming_until_ms_) drop(incoming_);
  if (!outgoing_) return;
  if (!has_stalled_ && is_tcp_stalled(outgoing_->descriptor())) {
    has_stalled_ = true;
    if (outgoing_->stands()) doubt_until_ms_ = now_ms + kLaneCountMs;
  }
  // A ping must not overtake what waits for a thin line: its delay tells how patient to be.
  if (outgoing_->stands() && has_backlog(*outgoing_)) {
    outgoing_until_ms_ = std::max(outgoing_until_ms_, now_ms + kLaneCountMs);
  }
  if (!is_over() || (outgoing_->stands() && !outgoing_->is_flushed())) return;
  end_outgoing();
}

bool Lanes::has_just_stalled() const { return EventLoop::mono_ms() < doubt_until_ms_; }

bool Lanes::is_over() const {
  return has_stalled_ || EventLoop::mono_ms() > outgoing_until_ms_ || carried_bytes_ > kLaneKeyBytes;
}

/// The pause lets the peer read the rest of this lane before another one replaces it. One failure may be a restart of
/// the peer; a second one in a row is taken for a firewall.
void Lanes::end_outgoing() {
  const bool has_failed = has_stalled_ || !outgoing_->stands();
  const auto pause_ms = std::exchange(last_has_failed_, has_failed) && has_failed ? kLaneAgainMs : kLaneCountMs;
  drop(outgoing_);
  next_wish_ms_ = EventLoop::mono_ms() + pause_ms;
}

// --- Sending ---

void Lanes::count(std::size_t bytes) {
  const auto now_ms = EventLoop::mono_ms();
  if (now_ms - counted_since_ms_ > kLaneCountMs) {
    counted_since_ms_ = now_ms;
    counted_ = 0;
  }
  counted_ += std::max(bytes, kLaneMessageBytes);
  if (counted_ < kLaneBusyBytes) return;
  if (outgoing_ && outgoing_->stands()) outgoing_until_ms_ = now_ms + kLaneStaysMs;
  if (outgoing_ || now_ms < next_wish_ms_) return;
  next_wish_ms_ = now_ms + kLaneAgainMs;
  has_wished_ = true;
  word_ += kLaneWish;
}

/// Dials only the address at which the peer has proven its key.
void Lanes::dial(int own_fd, std::uint16_t port, const Bytes& key) {
  LaneAddress address;
  if (outgoing_ || ::getpeername(own_fd, address.get(), &address.size) != 0) return;
  if (address.storage.ss_family != AF_INET && address.storage.ss_family != AF_INET6) return;
  address.port() = htons(port);
  const int fd = ::socket(address.storage.ss_family, kLaneSocket, 0), on = 1;
  if (fd < 0) return;
  auto lane = std::make_unique<Lane>(fd, key, /*has_dialled=*/true);
  (void)::setsockopt(fd, IPPROTO_TCP, TCP_NODELAY, &on, sizeof on);
  const unsigned patience_ms = kLaneSilentMs;
  (void)::setsockopt(fd, IPPROTO_TCP, TCP_USER_TIMEOUT, &patience_ms, sizeof patience_ms);
  if (::connect(fd, address.get(), address.size) != 0 && errno != EINPROGRESS) return;
  if (!loop_.add(fd, EPOLLIN | EPOLLOUT, [this](std::uint32_t) { serve_outgoing(); })) return;
  outgoing_ = std::move(lane);
  outgoing_until_ms_ = EventLoop::mono_ms() + kLaneStaysMs;
  carried_bytes_ = 0;
  has_stalled_ = false;
}

void Lanes::serve_outgoing() {
  if (!outgoing_) return;
  outgoing_->flush();
  const bool says_more = outgoing_->receive().has_value();  // than its proof
  if (outgoing_->stands()) next_wish_ms_ = EventLoop::mono_ms() + kLaneCountMs;
  if (says_more || outgoing_->is_broken()) end_outgoing();
  if (outgoing_ && outgoing_->is_flushed()) loop_.modify(outgoing_->descriptor(), EPOLLIN);
  calls_.takes_more();
}

Lanes::Sent Lanes::send(ByteView header, const HopBytes& hop, const SharedBytes& payload) {
  if (!outgoing_ || !outgoing_->stands() || header.size() + hop.size() > Lane::kMostHeaderBytes) return Sent::kNoLane;
  if (is_over() || (payload && payload->empty())) return Sent::kNoLane;  // a frame cannot tell empty from none
  if (outgoing_->is_full()) return Sent::kFull;
  const auto bytes = payload ? ByteView(*payload) : ByteView();
  if (!outgoing_->send(Bytes(header).append(hop.data(), hop.size()), bytes)) {
    end_outgoing();
    return Sent::kNoLane;
  }
  carried_bytes_ += header.size() + bytes.size();
  if (!outgoing_->is_flushed() && !std::exchange(*flush_is_posted_, true)) {
    loop_.post([this, alive = std::weak_ptr(flush_is_posted_)] {
      if (!alive.expired()) end_round();
    });
  }
  return Sent::kDone;
}

/// The small frames of one round of the loop leave with one system call.
void Lanes::end_round() {
  *flush_is_posted_ = false;
  if (!outgoing_) return;
  if (!outgoing_->is_full()) outgoing_->flush();
  if (outgoing_->is_full()) loop_.modify(outgoing_->descriptor(), EPOLLIN | EPOLLOUT);
}

// --- Receiving ---

void Lanes::offer(const std::string& listen) {
  stop_listening();
  auto key = LaneCipher::make_key();
  const int fd = key ? listen_beside(listen) : -1;
  if (fd < 0) return;
  LaneAddress address;
  if (::getsockname(fd, address.get(), &address.size) != 0 ||
      !loop_.add(fd, EPOLLIN, [this](std::uint32_t) { accept(); })) {
    ::close(fd);
    return;
  }
  listener_ = fd;
  offered_key_ = std::move(*key);
  offered_until_ms_ = EventLoop::mono_ms() + kLaneStaysMs;
  Bytes port;
  append_be64(port, ntohs(address.port()));
  word_.insert(0, port + offered_key_);
}

void Lanes::stop_listening() {
  if (listener_ < 0) return;
  loop_.remove(listener_);
  ::close(std::exchange(listener_, -1));
  offered_key_.clear();
  if (word_.size() >= kLaneOfferBytes) word_.erase(0, kLaneOfferBytes);
}

void Lanes::accept() {
  const int fd = ::accept4(listener_, nullptr, nullptr, SOCK_NONBLOCK | SOCK_CLOEXEC);
  auto lane = fd < 0 ? nullptr : std::make_unique<Lane>(fd, offered_key_, /*has_dialled=*/false);
  stop_listening();
  if (!lane || !loop_.add(fd, EPOLLIN, [this](std::uint32_t) { read(); })) return;
  drop(incoming_);
  incoming_ = std::move(lane);
  incoming_until_ms_ = EventLoop::mono_ms() + kLaneStaysMs;
}

void Lanes::read() {
  const auto until_us = mono_us() + kLaneTurnUs;
  for (bool is_first = true; incoming_; is_first = false) {
    auto frame = incoming_->receive(is_first || (!incoming_->is_drained() && mono_us() < until_us));
    if (incoming_->stands()) {
      incoming_->flush();  // its own proof: a stranger hears nothing
      incoming_until_ms_ = EventLoop::mono_ms() + kLaneSilentMs;
    }
    if (incoming_->is_broken()) drop(incoming_);
    if (!frame) return;
    calls_.received(std::move(*frame));
  }
}

}  // namespace kinfs::cluster
