// Sends blocks as patches (storage/model/block_patch.h) or deltas (storage/disk/block_delta.h) where it can, and whole
// when these are refused. A block that is asked for may come as a delta too, and is then asked for again if a base is
// missing here.
//
// The whole block goes under the id of the patch, so the part that sent it sees one question and one answer. That
// part has counted only the bytes of the patch. So a host whose line may be thin gets one such block at a time.
//
// A host that lacks the bases of several deltas in a row probably lacks those of the next ones too, as after its disk
// was replaced. Most blocks to or from it then go whole at once, until a delta succeeds again.
//
// Threading: none.
#pragma once

#include <cstdint>
#include <map>
#include <set>
#include <utility>

#include "cluster/core/message.h"
#include "storage/disk/block_delta.h"

namespace kinfs::cluster {

class Core;

class BlockSender {
 public:
  explicit BlockSender(Core& core) : core_(core) {}
  /// Whether all hosts can keep patches.
  bool uses_patches() const;
  /// Returns a write of a stored block for `to`, with its patch, a delta or its bytes. Fails as Reader::get_block.
  Result<WriteBlock> stored(const BlockKey& key, NodeId to);
  /// Returns the delta of a block that a client is putting, for near hosts; null if there is none.
  SharedBytes delta_of_new(const BlockKey& key, ByteView bytes);
  /// Gives a delta to the write of a stored block that `to` lacks, if its line may be thin.
  void shorten(WriteBlock& write, NodeId to);
  /// Whether this round has spent enough time on deltas. Further blocks should wait for the next one.
  bool is_busy() const;
  /// Core::send calls this for each write. If it has a patch, the write is remembered and loses its bytes.
  void sends(std::uint64_t id, NodeId to, std::uint32_t ttl_ms, WriteBlock& write);
  void confirmed(std::uint64_t id, NodeId from);
  /// Returns whether the block goes once more. The refusal then concerns no other part.
  bool refused(std::uint64_t id, NodeId from, const Error& error);

  /// Returns the request for a block that is missing here.
  ReadBlock request(BlockKey key, NodeId from, bool with_age);
  /// Returns the answer to `read`, whose block has `bytes`.
  ReadBlockReply answer(const ReadBlock& read, SharedBytes bytes);
  /// Turns a delta in `reply` into the block. Returns false if that fails: the asker must ask for the whole block.
  bool unpack(ReadBlockReply& reply);

  /// Whether anti-entropy should leave this block to a long queue of hints that is moving, here or at a peer. It would
  /// send all of a block that is a patch here, and send those of a roaming host ahead of their bases, so whole too.
  /// That ends after ten minutes, and never holds up a change of members.
  bool is_left_to_hints(const BlockKey& key) const;
  void tick();

 private:
  enum class State : std::uint8_t { kPatchSent, kRefused, kWholeSent };
  struct Sent {
    WriteBlock whole;  // without bytes if the store has them
    std::int64_t deadline_ms = 0;
    bool is_delta = false;
    State state = State::kPatchSent;
  };
  /// The deltas that have failed in a row, for one receiver.
  struct Misses {
    std::uint32_t count = 0;
    std::uint32_t pause = 0;  // blocks that go whole before the next try
  };
  void send_refused(NodeId to);
  bool tries_delta(NodeId receiver);
  void missed(NodeId receiver);
  SharedBytes delta_of(const BlockKey& key, ByteView bytes, DeltaSearch search);

  Core& core_;
  std::map<std::pair<NodeId, std::uint64_t>, Sent> sent_;
  std::map<NodeId, Misses> misses_;  // this node is the receiver of the blocks that it asks for
  std::uint64_t round_ = 0, deltas_of_round_ = 0;
  std::set<BlockKey> unreadable_;  // their patches were refused, and the next stored() has to report the damage
  std::uint64_t queued_ = 0;       // hints, at the last tick
  std::int64_t moves_since_ms_ = 0, moves_until_ms_ = 0;
};

}  // namespace kinfs::cluster
