// Tells hosts without a vote (members/layout.h) what was written: many rows in one message.
//
// No write waits for it. What such a host does not take is kept for it as hints. What is here when the process dies, up
// to a tick's worth, that host gets by comparing.
#pragma once

#include <cstdint>
#include <map>
#include <memory>
#include <utility>
#include <vector>

#include "cluster/core/core.h"

namespace kinfs::cluster {

class Outbox {
 public:
  struct Entry {
    VolumeId volume{};
    Bytes partition_key;
    std::shared_ptr<const std::vector<std::pair<Bytes, Row>>> rows;
  };
  explicit Outbox(Core& core) : core_(core) {}
  /// `write`: the id of the write that these rows belong to.
  void add(std::uint64_t write, NodeId to, Entry entry);
  /// The disk has not taken that write, in the round of add().
  void forget(std::uint64_t write);
  void confirmed(std::uint64_t id, NodeId from);
  void refused(std::uint64_t id, NodeId from);
  void tick();
  /// Whether all is told, or kept as hints.
  bool idle() const { return queues_.empty() && sent_.empty(); }

 private:
  struct Sent {
    NodeId to{};
    std::vector<Entry> entries;
    std::int64_t deadline_ms = 0;
    std::size_t bytes = 0;
  };
  void send(NodeId to, std::vector<Entry> entries, std::size_t bytes);
  void keep_hints(NodeId to, const std::vector<Entry>& entries);

  Core& core_;
  std::map<NodeId, std::vector<std::pair<std::uint64_t, Entry>>> queues_;  // with their writes
  std::map<std::uint64_t, Sent> sent_;                                     // by the ids of the messages
};

}  // namespace kinfs::cluster
