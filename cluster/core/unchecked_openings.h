// Keeps a directory closed on this host until the host has what was done inside before it was opened.
//
// An *opening* is an event in the own row of a directory, without which its new rights do not count
// (fs/format/openings.h). One that comes from another host is *unchecked*: a removal or a chmod(2) below may be missing
// here. The row is stored and passed on whole, and the opening enters a list in the same batch. Answers to clients lack
// its event until rows/opening_check.h takes it off that list.
//
// A read by quorum or lease does show it, since it shows those other writes too. That fails if the writer was cut off.
// Such a host says that it is *ahead* until it has handed its writes over. An opening that arrives meanwhile is
// *early*: no answer shows it, and this host says that it is ahead too.
//
// The keys in the table of the past are "!open", the event, and the partition key. Threading: none.
#pragma once

#include <cstdint>
#include <map>
#include <set>
#include <utility>
#include <vector>

#include "cluster/core/message.h"

namespace kinfs::cluster {

class Core;

class UncheckedOpenings {
 public:
  struct Entry {
    std::int64_t listed_ms = 0;
    bool is_early = false;
    NodeId source{};                           // the last host that had sent rows then; none after a start
    std::map<NodeId, std::int64_t> witnesses;  // hosts that have checked it, and when they said so
  };
  using Entries = std::map<OpeningId, Entry>;

  explicit UncheckedOpenings(Core& core) : core_(core) {}
  /// Reads the list. Call it once the node has its WaitingRule.
  void start();
  /// Sets GuardNote::is_ahead.
  void add_to(Message& message) const;
  void heard(const Message& message);
  /// Lists the openings that `batch` brings from other hosts.
  void list(Batch& batch);
  /// Returns the openings of the row that an answer must not show. `is_by_quorum`: also true under a lease.
  std::vector<EventId> hidden_in(const RowKey& key, const Row& row, bool is_by_quorum) const;

  const Entries& all() const { return entries_; }
  /// Counts the entries that were ever listed.
  std::uint64_t listed() const { return listed_; }
  void add_witness(const OpeningId& opening, NodeId node);
  /// Takes these off the list, and tells the mounts.
  void drop(const std::vector<OpeningId>& checked);

 private:
  void add(OpeningId opening, bool is_early);

  Core& core_;
  Entries entries_;
  std::uint64_t listed_ = 0;
  std::size_t early_ = 0;
  NodeId source_{};
  std::map<NodeId, std::int64_t> ahead_until_ms_;
};

}  // namespace kinfs::cluster
