// The entries that a carrier (carrier.h) leaves to their sender, since both reach a near host over a slow line.
//
// Such an entry is in the journal like any other, but no JournalSender sends it. It goes when a near host has shown
// that it has the block or the row. So each crosses the line once, and none comes back to its sender. This host's own
// changes wait behind it as behind a large file; but here its large files pass too, unless they have left blocks.
//
// The entries become ordinary ones if their sender is away or makes no progress, if no near host is in reach any more,
// and at a restart: only the memory knows them.
//
// Threading: none.
#pragma once

#include <cstdint>
#include <map>
#include <vector>

#include "cluster/core/network/network.h"
#include "cluster/core/rows/spared_blocks.h"

namespace kinfs::cluster {

class LeftEntries : Uses<Run, const Ring, const OwnDisk, Backlog, Effects, Network> {
 public:
  LeftEntries(Uses shared, SparedBlocks& spared) : Uses(shared), spared_(spared) {}
  /// These two are about to be saved. They do nothing unless both hosts reach a near one.
  void add(NodeId sender, const BlockHint& entry);
  void add(NodeId sender, const Hint& entry);
  /// A near host has sent these rows.
  void arrived(const std::vector<RowsOfKey>& writes);
  /// Returns whether some entries have become ordinary ones.
  bool tick();

  bool empty() const { return senders_.empty(); }
  bool has(std::uint64_t sequence) const;
  /// Whether the row has an entry that is not left.
  bool has_own_entry(const RowKey& key) const;
  bool has_blocks_of(const Row& row) const;
  /// Returns the number of the first left entry; UINT64_MAX if there is none.
  std::uint64_t first() const;

 private:
  struct Sender {
    std::map<std::uint64_t, BlockKey> blocks;
    std::map<Bytes, std::size_t> blocks_of_files;
    std::int64_t moved_ms = 0, next_ms = 0;
    std::int64_t front_ms = 0;     // since when the first block is the first
    std::uint64_t last_ended = 0;  // the greatest number of a block that has gone
    OpenCalls asked;
  };
  struct LeftRow {
    RowKey key;
    NodeId sender{};
  };
  bool is_stored(std::uint64_t sequence) const;
  bool can_deliver(NodeId node) const;
  Sender* sender_for(NodeId node);
  void forget(const RowKey& key);
  void ask_owners(Sender& sender);
  void end(Sender& sender, const BlockHint& entry);

  SparedBlocks& spared_;
  std::map<NodeId, Sender> senders_;
  std::map<std::uint64_t, LeftRow> rows_;
  std::map<RowKey, std::uint64_t> numbers_;  // of rows_
};

}  // namespace kinfs::cluster
