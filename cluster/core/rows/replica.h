// The node as a replica: merges the states that coordinators send, keeps their hints, and answers their reads.
#pragma once

#include <deque>

#include "cluster/core/leases/write_gate.h"
#include "cluster/core/network/network.h"
#include "cluster/core/rows/claims.h"

namespace kinfs::cluster {

/// The address of an answer. The message itself may carry a block, and is not kept for that.
struct ReturnTo {
  NodeId node{};
  std::uint64_t id = 0;
  bool operator==(const ReturnTo&) const = default;
};

class Replica : Uses<Run, const Ring, OwnDisk, Backlog, Effects, Network> {
 public:
  Replica(Uses shared, Claims& claims, WriteGate& gate) : Uses(shared), claims_(claims), gate_(gate) {}
  /// Turns the patches of values in `write` into the values. Returns false if the base of any patch is missing, and has
  /// then answered.
  bool unpack(const Message& message, WriteRows& write);
  void write_rows(const Message& message, const WriteRows& write);
  void take_over(const Message& message, const HandOver& hand_over);
  void read_row(const Message& message, const ReadRow& read);
  void read_page(const Message& message, const ReadPage& read);
  /// Turns a delta in `write` into the block. Returns false if that fails, and has then answered.
  bool unpack(const Message& message, WriteBlock& write);
  void write_block(const Message& message, const WriteBlock& write);
  void read_block(const Message& message, const ReadBlock& read);
  void sync_store(const Message& message);
  void sync_blocks(const Message& message, const SyncBlocks& sync);

  void refuse(std::uint64_t origin, ReturnTo to, Error error);
  /// Saves `batch`, then calls confirm() once the gate lets it; refuses when the save fails. `rows`: see
  /// WriteGate::Write.
  void save_rows(std::uint64_t origin, ReturnTo to, bool sync, Batch batch,
                 std::function<std::vector<RowsOfKey>()> rows);
  /// Sends `body`, for `sync` after everything saved so far is on disk.
  void confirm(std::uint64_t origin, ReturnTo to, bool sync, Body body);

 private:
  /// Returns those that keep the partition by the latest layout, if this node does by an earlier one alone. It may have
  /// given them all its data already (AntiEntropy::give_all), so it must hand on what it takes now.
  std::vector<NodeId> successors(ItemKind kind, std::uint16_t partition) const;
  /// Whether an exclusive write is not taken now: it was refused, or waits for the end of another one.
  bool is_kept_out(std::uint64_t origin, const Message& message, const WriteRows& write);
  void hint_block(Batch& batch, const BlockKey& key, const std::vector<NodeId>& owners);
  void reply(std::uint64_t origin, ReturnTo to, Body body, const Body* asked = nullptr);

  Claims& claims_;
  WriteGate& gate_;
  /// The last writes that found no room. Their programs may have heard that, so a duplicate must fail too.
  std::deque<ReturnTo> without_room_;
};

/// Whether `row` has a version that is not in `seen`. Copies of one event count as one.
bool has_unseen(const Row& row, const CausalContext& seen);

/// Whether each of `blocks` is stored here.
Result<bool> has_all(const OwnDisk& disk, const BlockSet& blocks);

/// The digest of a page. Two pages with the same rows in the same states, and the same end, have the same digest.
Digest128 digest_of(const RowPage& page);

/// The position of the latest state of each row in Batch::rows.
using RowPositions = std::map<RowKey, std::size_t>;
/// Merges `states` into the stored rows, without dead versions (reaper.h), and adds the rows that changed to `batch`.
/// Calls that share a batch must share `positions`: a second state of a row is then merged into the first.
Result<void> merge_into_store(Run& run, OwnDisk& disk, VolumeId volume, const Bytes& partition_key,
                              const std::vector<std::pair<Bytes, Row>>& states, Batch& batch,
                              RowPositions* positions = nullptr);

}  // namespace kinfs::cluster
