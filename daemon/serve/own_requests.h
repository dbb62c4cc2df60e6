// Requests that the daemon itself makes to its node.
//
// Threading: the loop's thread.
#pragma once

#include <cstdint>
#include <functional>
#include <map>
#include <optional>
#include <utility>

#include "cluster/net/event_loop.h"
#include "daemon/host/tree/tree_care.h"

namespace kinfs::daemon {

class OwnRequests : public NodeAccess {
 public:
  /// `ask` hands a request to the node, and calls answer() with its number later.
  using Ask = std::function<void(std::uint64_t number, cluster::Request request, std::uint32_t ttl_ms)>;
  OwnRequests(cluster::EventLoop& loop, const cluster::Node& node, const Reader& store, Ask ask)
      : loop_(loop), node_(node), store_(store), ask_(std::move(ask)) {}

  const cluster::Node* node() override { return &node_; }
  const Reader& store() override { return store_; }
  void request(cluster::Request request, std::uint32_t ttl_ms,
               std::function<void(std::optional<cluster::Answer>)> answered) override;
  /// The asker hears of it in the next round of the loop: the node may be in the middle of its effects now.
  void answer(std::uint64_t number, cluster::Answer answer);
  /// Ends all requests, and each new one at once, without an answer. Call it while the askers still exist.
  void close();

 private:
  void end(std::uint64_t number, std::optional<cluster::Answer> answer);

  cluster::EventLoop& loop_;
  const cluster::Node& node_;
  const Reader& store_;
  const Ask ask_;
  std::map<std::uint64_t, std::function<void(std::optional<cluster::Answer>)>> waiting_;
  std::uint64_t last_ = 0;
  bool closed_ = false;
};

}  // namespace kinfs::daemon
