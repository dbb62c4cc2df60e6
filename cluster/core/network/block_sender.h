// Sends and fetches blocks for all parts of a node. A block travels as a patch (storage/model/block_patch.h) or a delta
// (storage/disk/block_delta.h) where it can, and whole if its receiver lacks a base. The part sees one call.
//
// A host that lacks the bases of several deltas in a row probably lacks those of the next ones too, as after its disk
// was replaced. Most blocks to or from it then go whole at once, until a delta succeeds again.
//
// Threading: none.
#pragma once

#include <cstdint>
#include <functional>
#include <map>
#include <set>

#include "cluster/core/network/calls.h"
#include "storage/disk/block_delta.h"

namespace kinfs::cluster {

class BlockSender : Uses<const Run, const Ring, const OwnDisk, const Backlog> {
 public:
  BlockSender(Uses shared, Calls& calls) : Uses(shared), calls_(calls) {}
  enum class Order : std::uint8_t {
    kAsPut,  // hints and journals: the receiver has got the older blocks, and may have this one
    kAny,    // anti-entropy: the receiver lacks this block, and perhaps its bases
  };
  /// Returns a write of a stored block for `to`, with its patch, a delta or its bytes. Fails as Reader::get_block.
  /// `is_unsent` names the older blocks that the receiver has not got.
  Result<WriteBlock> stored(const BlockKey& key, NodeId to, Order order = Order::kAsPut,
                            const BlockFilter& is_unsent = {});
  /// Returns the delta of a block that a client is putting, for near hosts; null if there is none.
  SharedBytes delta_of_new(const BlockKey& key, ByteView bytes);
  /// Whether this round has spent enough time on deltas. Further blocks should wait for the next one.
  bool is_busy() const;
  /// Like Calls::ask. A write without bytes must be that of a stored block.
  void send(OpenCalls& open, NodeId to, WriteBlock write, CallTerms terms, Calls::Receiver receiver);

  using Fetched = Response<ReadBlockReply>;
  /// Like Calls::ask, but `open` must not move. The reply has bytes that match the key's hash, or none.
  void fetch(OpenCalls& open, NodeId from, ReadBlock read, const CallTerms& terms,
             const std::function<void(const Fetched&)>& receiver);
  /// Returns the answer to `read`, whose block has `bytes`.
  ReadBlockReply answer(const ReadBlock& read, SharedBytes bytes);

  /// Whether anti-entropy should leave this block to a long queue of hints that is moving, here or at a peer. It would
  /// send all of a block that is a patch here, and send those of a roaming host ahead of their bases, so whole too.
  /// That ends after ten minutes, and never holds up a change of members.
  bool is_left_to_hints(const BlockKey& key) const;
  void tick();

 private:
  /// The deltas that have failed in a row, for one receiver.
  struct Misses {
    std::uint32_t count = 0;
    std::uint32_t pause = 0;  // blocks that go whole before the next try
  };
  std::optional<Body> whole_of(WriteBlock write, NodeId to);
  void ask_for(OpenCalls& open, NodeId from, const ReadBlock& read, const CallTerms& terms,
               const std::function<void(const Fetched&)>& receiver);
  bool tries_delta(NodeId receiver);
  void missed(NodeId receiver);
  SharedBytes delta_of(const BlockKey& key, ByteView bytes, const DeltaSearch& search);

  Calls& calls_;
  std::map<NodeId, Misses> misses_;  // this node is the receiver of the blocks that it asks for
  std::uint64_t round_ = 0, deltas_of_round_ = 0;
  std::set<BlockKey> unreadable_;  // their patches were refused, and the next stored() has to report the damage
  std::uint64_t queued_ = 0;       // hints, at the last tick
  std::int64_t moves_since_ms_ = 0, moves_until_ms_ = 0;
};

}  // namespace kinfs::cluster
