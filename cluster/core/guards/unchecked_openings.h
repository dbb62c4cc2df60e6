// Keeps a directory closed on this host until the host has what was done inside before it was opened.
//
// An *opening* is an event in the own row of a directory, without which its new rights do not count
// (fs/format/openings.h). One that comes from another host is *unchecked*: a removal or a chmod(2) below may be missing
// here. The row is stored and passed on whole, and the opening enters a list in the same batch. Answers to clients lack
// its event until rows/opening_check.h takes it off that list.
//
// A read by quorum or lease does show it, since it shows those other writes too. That fails if the writer was cut off.
// Until such a host has handed its writes over, it calls the openings that it sends *early*. No answer shows these, and
// they stay early when they are passed on.
//
// The keys in the table of the past are "!open", the event, and the partition key. Threading: none.
#pragma once

#include <cstdint>
#include <map>
#include <set>
#include <utility>
#include <vector>

#include "cluster/core/backlog/backlog.h"

namespace kinfs::cluster {

class UncheckedOpenings : Uses<const Run, const Ring, OwnDisk, const Backlog> {
 public:
  struct Entry {
    std::int64_t listed_ms = 0;
    bool is_early = false;
    bool is_own = false;                       // this near host has coordinated it: it is neither hidden nor stored
    NodeId source{};                           // the last host that had sent rows then; none after a start
    std::map<NodeId, std::int64_t> witnesses;  // hosts that have checked it, and when they said so
  };
  using Entries = std::map<OpeningId, Entry>;

  explicit UncheckedOpenings(Uses shared) : Uses(shared) {}
  /// Reads the list. Call it once the node has its WaitingRule.
  void start();
  /// Adds to GuardNote::early, for a row that the message has.
  void add_to(Message& message, const RowKey& key, const Row& row) const;
  void heard(const Message& message);
  /// Lists the new openings of `batch`. `is_put`: this host coordinates it.
  void list(Batch& batch, bool is_put);
  /// Returns the openings of the row that an answer must not show. `is_by_quorum`: also true under a lease.
  std::vector<EventId> hidden_in(const RowKey& key, const Row& row, bool is_by_quorum) const;

  const Entries& all() const { return entries_; }
  /// Counts the entries that were ever listed.
  std::uint64_t listed() const { return listed_; }
  void add_witness(const OpeningId& opening, NodeId node);
  /// Takes these off the list, and tells the mounts. If the batch is not saved, the next start checks them again.
  Batch drop(const std::vector<OpeningId>& checked);

 private:
  void add(OpeningId opening, Entry entry);
  bool is_ahead_of(NodeId node) const;

  Entries entries_;
  std::uint64_t listed_ = 0;
  std::size_t early_ = 0;
  NodeId source_{};
  std::set<EventId> called_early_;  // by messages of late
  std::int64_t forget_ms_ = 0;
};

}  // namespace kinfs::cluster
