// Numbers the events of a client that writes millions of rows, one write at a time on each.
//
// A row's context, and a counter, stay small only if each event vouches for the client's earlier events on that row.
// OwnEvents remembers the last event of each row for this, and a row grows whenever that memory has overflowed. Here
// the row itself tells the last event. Only those writes are remembered that a later read may miss. If in doubt, the
// client goes on under a new boot, which has no earlier events.
#pragma once

#include <map>

#include "storage/model/crdt.h"
#include "storage/model/key.h"

namespace kinfs::daemon {

class RowEvents {
 public:
  /// `client`: no other client has it, nor had it before.
  explicit RowEvents(ClientId client, std::size_t most_doubts = 10'000) : client_(client), most_doubts_(most_doubts) {}

  /// Returns the first of `count` consecutive events for a write over `row`. `is_whole`: the row has each earlier write
  /// that was reported as sure.
  crdt::Writer next(const RowKey& key, const Row& row, bool is_whole, std::size_t count);
  /// Reports a write that some host may have. `last`: the last event of its versions.
  void wrote(const RowKey& key, const EventId& last, bool is_sure);
  /// No earlier write is sure any more.
  void doubt_all();

 private:
  const ClientId client_;
  const std::size_t most_doubts_;
  std::map<RowKey, EventId> doubts_;
  std::uint64_t last_boot_ = 0;
  std::uint64_t doubted_boot_ = 0;  // no boot up to this one goes on
  std::uint64_t sequence_ = 0;
};

}  // namespace kinfs::daemon
