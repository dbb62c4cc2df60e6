// The lanes to and from one peer. A lane is a second connection, for times of much traffic on a fast line.
//
// CURVE takes five times as long as AES-GCM, and ZeroMQ copies each block twice and wakes a thread for each message.
// So a busy sender wishes for a lane, in a word that goes with one of its messages, and names the port that it will
// dial from. The peer expects that at its usual port (shared_port.h), and offers a new random key in the same way. The
// sender dials, and both prove the key. The cipher is ChaCha20 if both have it, and either is slow at AES.
//
// Invariants:
//  - words travel only on connections that are encrypted and authenticated, so a lane's frames are the peer's;
//  - a key is offered once, and serves the first connection within some seconds;
//  - nothing depends on a lane. If a router changes the source port, or the peer ignores the wish, all stays with
//    ZeroMQ. A lane that stalls takes no more, and closes when TCP has taken its last frame or gives up;
//  - a lane ends with the traffic, so an idle host has none.
//
// Threading: the loop's thread.
#pragma once

#include <cstdint>
#include <functional>
#include <memory>
#include <string>
#include <utility>

#include "cluster/net/event_loop.h"
#include "cluster/net/lane.h"
#include "cluster/net/shared_port.h"
#include "cluster/net/socket_address.h"

namespace kinfs::cluster {

class Lanes {
 public:
  struct Calls {
    std::function<void(Frame)> received;  // may call anything here but the destructor
    std::function<void()> takes_more;     // after send() has said kFull
    std::function<void()> begins;         // before the first frame of a lane; it may call the same as `received`
  };
  enum class Sent { kDone, kFull, kNoLane };

  Lanes(EventLoop& loop, SharedPort& port, Calls calls) : loop_(loop), port_(port), calls_(std::move(calls)) {}
  ~Lanes() {
    end_round();
    close();
  }
  Lanes(const Lanes&) = delete;
  Lanes& operator=(const Lanes&) = delete;

  /// Returns the word for the next message to the peer; mostly empty.
  Bytes take_word() { return std::exchange(word_, {}); }
  /// The peer has sent `word`.
  void heard(ByteView word);
  /// `payload` may be null.
  Sent send(ByteView header, const HopBytes& hop, const SharedBytes& payload);
  /// A message of `bytes` has left for the peer, in any way. `own_fd`: this host's TCP connection to it, or -1.
  void count(std::size_t bytes, int own_fd);
  /// Closes what has stalled, or is not used any more. Call it several times a second while there is traffic.
  void tick();
  /// Whether a lane has stalled within the last second. The peer's other connection is then in doubt too.
  bool has_just_stalled() const;
  /// Returns the socket of the lane to the peer; -1 if there is none.
  int outgoing_descriptor() const { return outgoing_ ? outgoing_->descriptor() : -1; }
  /// Closes both lanes, and takes back an offer.
  void close();

 private:
  void wish(int own_fd);
  void offer(std::uint64_t wish);
  void dial(const Bytes& key, LaneCipher::Kind kind);
  void accept(Descriptor connection);
  void read();
  void serve_outgoing();
  void end_round();
  bool is_over() const;
  void end_outgoing();
  void stop_listening();
  void drop(std::unique_ptr<Lane>& lane);

  EventLoop& loop_;
  SharedPort& port_;
  const Calls calls_;
  Bytes word_;

  std::unique_ptr<Lane> outgoing_;
  const std::shared_ptr<bool> flush_is_posted_ = std::make_shared<bool>();
  Descriptor wished_;  // bound, and waits for the offer
  SocketAddress wished_to_;
  bool has_stalled_ = false, last_has_failed_ = false;
  std::int64_t next_wish_ms_ = 0;
  std::int64_t outgoing_until_ms_ = 0, doubt_until_ms_ = 0;
  std::uint64_t carried_bytes_ = 0;
  std::int64_t counted_since_ms_ = 0;
  std::size_t counted_ = 0;

  std::unique_ptr<Lane> incoming_;
  bool has_begun_ = false;
  std::uint16_t offered_to_ = 0;  // a source port; 0: there is no offer
  Bytes offered_key_;
  LaneCipher::Kind offered_kind_ = LaneCipher::Kind::kAes;
  std::int64_t offered_until_ms_ = 0, incoming_until_ms_ = 0;
};

}  // namespace kinfs::cluster
