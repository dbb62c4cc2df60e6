// Sends a client's requests to the daemon of another host, while the own daemon is away.
//
// It speaks with one host at a time. When it dials the next one, it forgets the requests to the last one, and the
// caller queues the unanswered ones again. It first asks a host whether it reads the newest state, and sends requests
// after the answer. When no host of a whole round does, or the round takes long, it takes the first host that answered
// at all.
//
// A daemon refuses requests over its limits, and drops those of a client that does not read its answers. So only some
// requests are on their way at a time, counted with their answers. The others wait here.
//
// Threading: the client's I/O thread.
#pragma once

#include <cstdint>
#include <deque>
#include <optional>
#include <string>
#include <string_view>
#include <unordered_map>
#include <utility>
#include <vector>

#include "cluster/net/introduction.h"
#include "cluster/net/names.h"
#include "cluster/net/zmq_line.h"
#include "cluster/wire/hop.h"

namespace kinfs::cluster {

class Elsewhere {
 public:
  struct Item {
    std::uint64_t id = 0;
    SharedBytes header;
    SharedBytes payload;
    std::int64_t deadline_ms = 0;
    std::size_t cost = 0;  // bytes of the request and its answer, at most
  };
  /// `epoll_fd` watches the descriptors, level-triggered, and reports them under these numbers.
  Elsewhere(int epoll_fd, std::uint64_t line_event, std::uint64_t monitor_event)
      : epoll_fd_(epoll_fd), line_event_(line_event), monitor_event_(monitor_event) {}
  ~Elsewhere() { close(); }

  /// Sets the hosts and keys for the next dial and later ones.
  void know(Introduction introduction);
  bool knows_anyone() const { return !known_.hosts.empty(); }
  /// Closes the connection, and dials the next host of the list. Fails when no host can be dialled.
  Result<void> dial_next();
  void close();
  /// Closes the connection. The next dial begins a new search.
  void rest();
  bool is_open() const { return line_.is_open(); }
  /// Whether the present host has answered, and takes requests.
  bool answers() const { return line_.stands() && in_; }
  /// Whether a whole round of this search has found no host that takes requests.
  bool found_none() const { return rounds_ > 0; }
  /// Returns why each host of the last round was left, after a round that found none. Empty when there is nothing new.
  std::string complaint() { return std::exchange(complaint_, {}); }
  const OtherHost& host() const { return host_; }

  void queue(Item item) { queue_.push_back(std::move(item)); }
  struct Heard {
    bool is_in = false;  // the host takes requests now
    bool broke = false;  // the connection is gone, or the host is not ready, or is no daemon of this cluster
    std::vector<std::uint64_t> sent;
    std::vector<Received<ClientFrame>> answers;
  };
  /// Sends and reads as much as it can. Call it when a descriptor fires, and after queue().
  Heard pump();
  /// Whether the host has been silent for too long, with requests waiting for it since `since_ms`. Asks it for a sign
  /// of life before that.
  bool silent(std::int64_t since_ms, std::int64_t now_ms);

 private:
  bool sendable() const;
  void send_one(Heard& heard);
  void note(std::string_view reason);
  bool read_one(Heard& heard);
  Result<void> dial(OtherHost host);
  void ask_whether_ready();
  bool probe(std::uint64_t id);
  bool round_is_long(std::int64_t now_ms) const;
  void watch(int fd, std::uint64_t event);

  const int epoll_fd_;
  const std::uint64_t line_event_;
  const std::uint64_t monitor_event_;
  const std::uint64_t boot_ = random_boot();
  Introduction known_;
  Names names_;
  std::optional<ZmqContext> context_;  // only once it is needed: it has threads of its own
  ZmqLine line_;
  OtherHost host_;
  std::size_t next_ = 0;
  // A search begins with rest(), or with the end of a host that took requests.
  std::size_t tried_ = 0;   // hosts in this round
  std::size_t rounds_ = 0;  // finished in this search
  std::int64_t round_ms_ = 0;
  std::optional<OtherHost> unready_;  // the first host of this round that answered that it is not ready
  bool take_unready_ = false;         // the present host is `unready_`, and gets requests all the same
  std::string_view reason_;           // why the present host would be left now
  std::string reasons_;               // why the hosts of this round were left
  std::string complaint_;
  std::int64_t heard_ms_ = 0;
  std::uint64_t probes_ = 0;
  std::uint64_t ready_probe_ = 0;  // 0: not asked yet
  bool probing_ = false;
  bool in_ = false;
  std::deque<Item> queue_;
  std::unordered_map<std::uint64_t, std::size_t> under_way_;  // id -> bytes
  std::size_t bytes_under_way_ = 0;
};

/// Ids from here on belong to the client's own questions (signs of life, introductions), not to calls.
inline constexpr std::uint64_t kFirstInternalId = 1ull << 63;

}  // namespace kinfs::cluster
