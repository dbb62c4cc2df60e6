// The rows of which this node coordinates an exclusive put now, and what waits for the end of that put.
//
// Two exclusive puts of one row, through two owners, meet at each other's coordinator. There one of them waits, and the
// other is kept out. Which one is decided by outranks(), alike on both sides, so they never wait for each other.
#pragma once

#include <cstdint>
#include <deque>
#include <functional>
#include <map>
#include <optional>
#include <vector>

#include "cluster/core/message.h"

namespace kinfs::cluster {

/// One attempt of an exclusive put: its coordinator, and the id of its messages.
struct Attempt {
  NodeId node{};
  std::uint64_t id = 0;
};
/// A total order. It looks random, so no host is always the last.
bool outranks(const Attempt& a, const Attempt& b);

class Claims {
 public:
  /// Claims `keys`, which nobody has claimed, for the put `id`.
  void claim(std::uint64_t id, std::vector<RowKey> keys, std::optional<ClientId> writer = std::nullopt);
  /// Whether `writer` has made all puts with claims, and nothing waits for them.
  bool are_all_of(ClientId writer) const;
  /// Returns the put that has claimed one of `keys`.
  std::optional<std::uint64_t> of(const std::vector<RowKey>& keys) const;
  /// Hands `then` out by next() once the put `id`, which has claimed rows, has ended.
  void wait_for(std::uint64_t id, std::function<void()> then) { puts_.at(id).waiting.push_back(std::move(then)); }
  /// The put `id`, which has claimed rows, has ended: its rows are stored, or it was refused.
  void release(std::uint64_t id);
  /// Returns what can go on now, one at a time; null: nothing. What the put has saved must be in the store.
  std::function<void()> next();

 private:
  struct Put {
    std::vector<RowKey> keys;
    std::optional<ClientId> writer;
    std::vector<std::function<void()>> waiting;
  };
  std::map<std::uint64_t, Put> puts_;
  std::map<RowKey, std::uint64_t> claimed_;  // the keys of `puts_`
  std::deque<std::function<void()>> ready_;
};

}  // namespace kinfs::cluster
