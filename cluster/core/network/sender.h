// Sends the messages and the answers of this node, each with the bans and the guards that must travel with it.
#pragma once

#include <cstdint>
#include <utility>

#include "cluster/core/effects/effects.h"

namespace kinfs::cluster {

/// The client or node that waits for an answer.
struct Asker {
  bool local = true;         // a client of this node; else a node that forwarded a client's request
  std::uint64_t client = 0;  // of a client: as given to Node::request
  NodeId node{};             // of a node: the receiver of the ForwardReply,
  std::uint64_t id = 0;      // and the id of its Forward
  std::int64_t deadline_ms = 0;
  bool tried_before = false;  // another node was asked first, and may have done it
};

class Sender : Uses<Run, Ring, const OwnDisk, GuardRows, Effects> {
 public:
  explicit Sender(Uses shared) : Uses(shared) {}
  /// Sends an answer, or a message that needs none; questions go through Calls. The default is the latest layout.
  void send(std::uint64_t origin, NodeId to, std::uint64_t id, std::uint32_t ttl_ms, Body body) {
    send(origin, to, id, ttl_ms, std::move(body), ring_.placement.head().id());
  }
  /// `asked`: see GuardRows::add_to().
  void send(std::uint64_t origin, NodeId to, std::uint64_t id, std::uint32_t ttl_ms, Body body, LayoutId layout,
            const Body* asked = nullptr);
  /// Answers a client, or the node that forwarded its request. Drops the answer when its deadline has passed.
  void answer(std::uint64_t origin, const Asker& asker, Answer answer);
  /// Adds the bans, which each message tells. Notes that a question awaits its answer.
  Message stamped(Message message);
  /// This node sends or receives `body`. Rows and blocks are work (rest.h).
  void note_traffic(NodeId peer, const Body& body);

 private:
  Peers& peers_ = ring_.own_peers(this);
};

}  // namespace kinfs::cluster
