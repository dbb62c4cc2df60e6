// Sends blocks as patches (storage/model/block_patch.h) where it can, and whole when a patch is refused.
//
// The whole block goes under the id of the patch, so the part that sent it sees one question and one answer. That
// part has counted only the bytes of the patch. So a host whose line may be thin gets one such block at a time.
//
// Threading: none.
#pragma once

#include <cstdint>
#include <map>
#include <set>
#include <utility>

#include "cluster/core/message.h"

namespace kinfs::cluster {

class Core;

class BlockSender {
 public:
  explicit BlockSender(Core& core) : core_(core) {}
  /// Whether all hosts can keep patches.
  bool uses_patches() const;
  /// Returns a write of a stored block, with its patch or else its bytes. Fails as Reader::get_block.
  Result<WriteBlock> stored(const BlockKey& key);
  /// Core::send calls this for each write. If it has a patch, the write is remembered and loses its bytes.
  void sends(std::uint64_t id, NodeId to, std::uint32_t ttl_ms, WriteBlock& write);
  void confirmed(std::uint64_t id, NodeId from);
  /// Returns whether the block goes once more. The refusal then concerns no other part.
  bool refused(std::uint64_t id, NodeId from, const Error& error);
  /// Whether anti-entropy should leave this block to a later pass. It would send all of a block that is a patch here,
  /// while a long queue of hints, here or at a peer, is moving and probably brings the patch. That ends after ten
  /// minutes, and never holds up a change of members.
  bool is_left_to_hints(const BlockKey& key) const;
  void tick();

 private:
  enum class State : std::uint8_t { kPatchSent, kRefused, kWholeSent };
  struct Sent {
    WriteBlock whole;  // without bytes if the store has them
    std::int64_t deadline_ms = 0;
    State state = State::kPatchSent;
  };
  void send_refused(NodeId to);

  Core& core_;
  std::map<std::pair<NodeId, std::uint64_t>, Sent> sent_;
  std::set<BlockKey> unreadable_;  // their patches were refused, and the next stored() has to report the damage
  std::uint64_t queued_ = 0;       // hints, at the last tick
  std::int64_t moves_since_ms_ = 0, moves_until_ms_ = 0;
};

}  // namespace kinfs::cluster
