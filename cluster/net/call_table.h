// The calls of a client that have no answer yet, and the order of its puts.
//
// Invariants: a call is here from add() until take(). A put has a place in the queue of each of its rows for that long,
// and may be sent only while it is first in all of them.
//
// Threading: none; the owner holds its lock.
#pragma once

#include <cstddef>
#include <cstdint>
#include <deque>
#include <map>
#include <memory>
#include <string>
#include <unordered_map>
#include <vector>

#include "client/client.h"
#include "cluster/core/message.h"

namespace kinfs::cluster {

struct Call {
  std::uint64_t id = 0;
  SharedBytes header;
  SharedBytes payload;
  std::int64_t began_ms = 0;
  std::int64_t deadline_ms = 0;
  std::vector<Bytes> rows;    // of a put
  std::size_t rows_busy = 0;  // rows in which an earlier put is first; the call waits until it is 0
  int sent = 0;               // how often it was sent, once for each connection
  std::string asked;          // the host to whose daemon it was last sent; empty: the own one
  std::size_t cost = 0;       // bytes of the request and its answer, at most
  bool at_home = false;       // only the own daemon can answer it
  bool is_command = false;    // about the daemon itself, so its caller hears of kBusy at once
  bool awaits_news = false;   // it waits at the daemon while nothing happens
  bool again = false;         // refused for now, and waits to be sent again
  bool waits_for_disk = false;
  bool was_stalled = false;  // its deadline has moved since it was last sent
  Promise<Answer> promise;
};

/// The rows of a put, each once; none for other requests.
std::vector<Bytes> row_names(const Request& request);

/// The bytes that the answer takes in the common case, at most.
std::size_t answer_bytes(const Request& request);

class CallTable {
 public:
  /// Adds a call, with a greater id than all before. Returns whether to send it now.
  bool add(std::shared_ptr<Call> call);
  /// Removes and returns the call; null when it is gone. Calls `send` for each call that may be sent now because of
  /// that.
  template <class Send>
  std::shared_ptr<Call> take(std::uint64_t id, Send send) {
    auto node = calls_.extract(id);
    if (node.empty()) return nullptr;
    if (!node.mapped()->at_home) --can_move_;
    for (const auto& row : node.mapped()->rows) {
      if (auto* next = leave(id, row)) send(*next);
    }
    return std::move(node.mapped());
  }
  Call* find(std::uint64_t id) const {
    const auto it = calls_.find(id);
    return it == calls_.end() ? nullptr : it->second.get();
  }
  /// Calls `send` for each call that was sent, or may be.
  template <class Send>
  void each(Send send) const {
    for (const auto& [id, call] : calls_) {
      if (call->rows_busy == 0) send(*call);
    }
  }
  std::vector<std::shared_ptr<Call>> late(std::int64_t now_ms) const;
  /// Leaves this time out of the deadlines of the calls that wait for the disk.
  void leave_out(std::int64_t from_ms, std::int64_t to_ms);
  /// Whether a call that awaits no news began at that time or before.
  bool has_older(std::int64_t began_ms) const;
  bool empty() const { return calls_.empty(); }
  std::size_t size() const { return calls_.size(); }
  std::uint64_t first_id() const { return calls_.begin()->first; }
  std::int64_t first_deadline_ms() const { return calls_.begin()->second->deadline_ms; }
  /// The number of calls that another host's daemon can answer.
  std::size_t can_move() const { return can_move_; }

 private:
  Call* leave(std::uint64_t id, const Bytes& row);

  std::map<std::uint64_t, std::shared_ptr<Call>> calls_;
  std::unordered_map<Bytes, std::deque<std::uint64_t>> row_queues_;
  std::size_t can_move_ = 0;
};

}  // namespace kinfs::cluster
