// Tells hosts without a vote (layout/layout.h) what was written: many rows in one message.
//
// No write waits for it. What such a host does not take is kept for it as hints. Rows go at the next tick; those for a
// roaming host may wait for the end of a save (save_watch.h). What is here when the process dies, that host gets by
// comparing.
#pragma once

#include <cstdint>
#include <map>
#include <memory>
#include <optional>
#include <utility>
#include <vector>

#include "cluster/core/network/network.h"
#include "cluster/core/rows/save_watch.h"

namespace kinfs::cluster {

class Outbox : Uses<Run, const Ring, Backlog, Effects, Network> {
 public:
  struct Entry {
    VolumeId volume{};
    Bytes partition_key;
    std::shared_ptr<const std::vector<std::pair<Bytes, Row>>> rows;
  };
  Outbox(Uses shared, const SaveWatch& saves) : Uses(shared), saves_(saves) {}
  /// `write`: the id of the write that these rows belong to.
  void add(std::uint64_t write, NodeId to, Entry entry);
  /// The disk has not taken that write, in the round of add().
  void forget(std::uint64_t write);
  void tick();
  /// Whether all is told, or kept as hints.
  bool idle() const { return queues_.empty() && sent_.empty(); }

 private:
  struct Queue {
    std::vector<std::pair<std::uint64_t, Entry>> entries;  // with their writes
    std::optional<std::int64_t> waits_since_ms;            // for SaveWatch
  };
  /// Sends the entries, and takes them from the queue. Those of a last, small message may stay.
  void send_from(Queue& queue, NodeId to);
  void send(NodeId to, std::vector<Entry> entries, std::size_t bytes);
  void keep_hints(NodeId to, const std::vector<Entry>& entries);

  const SaveWatch& saves_;
  std::int64_t next_ms_ = 0;
  std::map<NodeId, Queue> queues_;
  OpenCalls sent_;
  std::map<NodeId, std::size_t> bytes_under_way_;
};

}  // namespace kinfs::cluster
