// A word is a wish (the source port, in 8 bytes), an offer (that port, and a key), or an offer and then a wish. Two
// bits above the port choose the cipher.
#include "cluster/net/lanes.h"

#include <linux/sockios.h>
#include <netinet/in.h>
#include <netinet/tcp.h>
#include <sys/epoll.h>
#include <sys/ioctl.h>
#include <sys/socket.h>
#include <unistd.h>

#include <cerrno>

#include "cluster/net/zmq_line.h"

namespace kinfs::cluster {
namespace {

constexpr std::size_t kLaneWishBytes = 8;
constexpr std::size_t kLaneOfferBytes = kLaneWishBytes + LaneCipher::kSecretBytes;
constexpr std::uint64_t kLaneHasChaCha = 1 << 16;    // in a wish
constexpr std::uint64_t kLaneWantsChaCha = 1 << 17;  // in a wish or an offer
constexpr std::int64_t kLaneCountMs = 1000;
constexpr std::size_t kLaneBusyBytes = 12 << 20;      // in kLaneCountMs; more than the buffers before a thin line take
constexpr std::size_t kLaneMessageBytes = 64 << 10;   // a message counts as much at least: 200 a second are busy too
constexpr std::int64_t kLaneStaysMs = 3000;           // after the traffic; an offer lasts as long
constexpr std::int64_t kLaneSilentMs = 30'000;        // the other end has died without a word
constexpr std::int64_t kLaneAgainMs = 30'000;         // after a wish in vain, or two failed lanes
constexpr std::uint64_t kLaneKeyBytes = 64ull << 30;  // for one key, well below the limit in RFC 8446, section 5.5
constexpr std::int64_t kLaneTurnUs = 2000;
constexpr int kLaneSocket = SOCK_STREAM | SOCK_NONBLOCK | SOCK_CLOEXEC;

bool has_backlog(const Lane& lane) {
  int unsent = 0;
  return lane.is_full() || (::ioctl(lane.descriptor(), SIOCOUTQNSD, &unsent) == 0 && unsent > 0);
}

}  // namespace

void Lanes::heard(ByteView word) {
  if (word.size() >= kLaneOfferBytes) {
    const auto kind = (read_be64(word) & kLaneWantsChaCha) != 0 ? LaneCipher::Kind::kChaCha : LaneCipher::Kind::kAes;
    dial(Bytes(word.substr(kLaneWishBytes, LaneCipher::kSecretBytes)), kind);
    word.remove_prefix(kLaneOfferBytes);
  }
  if (word.size() == kLaneWishBytes) offer(read_be64(word));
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
  wished_ = Descriptor();
}

void Lanes::tick() {
  const auto now_ms = EventLoop::mono_ms();
  if (now_ms > offered_until_ms_) stop_listening();
  if (now_ms > next_wish_ms_) wished_ = Descriptor();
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
/// the peer; a second one in a row is taken for a router that changes ports.
void Lanes::end_outgoing() {
  const bool has_failed = has_stalled_ || !outgoing_->stands();
  const auto pause_ms = std::exchange(last_has_failed_, has_failed) && has_failed ? kLaneAgainMs : kLaneCountMs;
  drop(outgoing_);
  next_wish_ms_ = EventLoop::mono_ms() + pause_ms;
}

// --- Sending ---

void Lanes::count(std::size_t bytes, int own_fd) {
  const auto now_ms = EventLoop::mono_ms();
  if (now_ms - counted_since_ms_ > kLaneCountMs) {
    counted_since_ms_ = now_ms;
    counted_ = 0;
  }
  counted_ += std::max(bytes, kLaneMessageBytes);
  if (counted_ < kLaneBusyBytes) return;
  if (outgoing_ && outgoing_->stands()) outgoing_until_ms_ = now_ms + kLaneStaysMs;
  if (outgoing_ || now_ms < next_wish_ms_ || own_fd < 0) return;
  next_wish_ms_ = now_ms + kLaneAgainMs;
  wish(own_fd);
}

/// A lane goes only to the address at which the peer has proven its key.
void Lanes::wish(int own_fd) {
  SocketAddress own;
  wished_to_ = {};
  if (::getpeername(own_fd, wished_to_.get(), &wished_to_.size) != 0) return;
  if (wished_to_.family() != AF_INET && wished_to_.family() != AF_INET6) return;
  own.storage.ss_family = wished_to_.storage.ss_family;
  Descriptor bound(::socket(own.family(), kLaneSocket, 0));
  if (!bound || ::bind(bound.get(), own.get(), own.size) != 0 || ::getsockname(bound.get(), own.get(), &own.size) != 0)
    return;
  wished_ = std::move(bound);
  const auto fastest = LaneCipher::fastest();
  append_be64(word_, ntohs(own.port()) | (fastest ? kLaneHasChaCha : 0) |
                         (fastest == LaneCipher::Kind::kChaCha ? kLaneWantsChaCha : 0));
}

void Lanes::dial(const Bytes& key, LaneCipher::Kind kind) {
  if (outgoing_ || !wished_) return;
  const int fd = wished_.get(), on = 1;
  auto lane = std::make_unique<Lane>(std::move(wished_), key, kind, /*has_dialled=*/true);
  (void)::setsockopt(fd, IPPROTO_TCP, TCP_NODELAY, &on, sizeof on);
  const unsigned patience_ms = kLaneSilentMs;
  (void)::setsockopt(fd, IPPROTO_TCP, TCP_USER_TIMEOUT, &patience_ms, sizeof patience_ms);
  if (::connect(fd, wished_to_.get(), wished_to_.size) != 0 && errno != EINPROGRESS) return;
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

void Lanes::offer(std::uint64_t wish) {
  const auto source_port = static_cast<std::uint16_t>(wish);
  stop_listening();
  auto key = LaneCipher::make_key();
  if (!key || source_port == 0 || !port_.expect(source_port, std::bind_front(&Lanes::accept, this))) return;
  offered_to_ = source_port;
  offered_key_ = std::move(*key);
  offered_until_ms_ = EventLoop::mono_ms() + kLaneStaysMs;
  const auto fastest = LaneCipher::fastest();
  const bool takes_chacha = fastest && (wish & kLaneHasChaCha) != 0 &&
                            (*fastest == LaneCipher::Kind::kChaCha || (wish & kLaneWantsChaCha) != 0);
  offered_kind_ = takes_chacha ? LaneCipher::Kind::kChaCha : LaneCipher::Kind::kAes;
  Bytes port;
  append_be64(port, source_port | (takes_chacha ? kLaneWantsChaCha : 0));
  word_.insert(0, port + offered_key_);
}

void Lanes::stop_listening() {
  if (offered_to_ == 0) return;
  port_.forget(std::exchange(offered_to_, 0));
  offered_key_.clear();
  if (word_.size() >= kLaneOfferBytes) word_.erase(0, kLaneOfferBytes);
}

void Lanes::accept(Descriptor connection) {
  auto lane = std::make_unique<Lane>(std::move(connection), offered_key_, offered_kind_, /*has_dialled=*/false);
  stop_listening();
  if (!loop_.add(lane->descriptor(), EPOLLIN, [this](std::uint32_t) { read(); })) return;
  drop(incoming_);
  incoming_ = std::move(lane);
  has_begun_ = false;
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
    if (!std::exchange(has_begun_, true)) {
      calls_.begins();
      if (!incoming_) return;  // its peer may be banned now
    }
    calls_.received(std::move(*frame));
  }
}

}  // namespace kinfs::cluster
