// Keeps the blocks of a roaming host within its room: NodeConfig::room_bytes, and what its disk can spare.
//
// While there is room, the host is given all blocks, like any keeper. When the room is nearly used up, the host is
// *short of room*, and says so in its pongs. Then it gets only the blocks that it asks for, and compares none.
//
// Beyond its room it evicts files, first the one that was read or written longest ago. It never evicts pinned files,
// nor files with blocks in the journal. A block goes only after W owners have said that it is on their disks. A block
// that they lack goes into the journal once more. No file that was used later goes in place of such a block, unless the
// disk is nearly full. Blocks that only the history needs go before all others, also those of pinned files.
//
// The room of a near host is all that its store takes. Such a host evicts no file, and gets the blocks that it owns
// until its disk is *full* (Core::is_full). Then it gets none, but keeps its vote on rows. It compares when it has
// room.
//
// Threading: none.
#pragma once

#include <cstdint>
#include <deque>
#include <map>
#include <optional>
#include <set>
#include <utility>
#include <vector>

#include "cluster/core/core.h"
#include "cluster/core/upkeep/anti_entropy.h"
#include "cluster/core/upkeep/tree_refs.h"

namespace kinfs::cluster {

class Room {
 public:
  Room(Core& core, AntiEntropy& anti_entropy, const TreeRefs& refs)
      : core_(core), anti_entropy_(anti_entropy), refs_(refs) {}
  /// Call it before anything has saved in this tick.
  void tick();
  /// See Node::pin.
  void pin(std::optional<std::set<Bytes>> files) { pinned_ = std::move(files); }
  /// See Node::defer_blocks.
  void defer(std::int64_t for_ms);
  /// Saves a block that other hosts have already, as if one of them had sent it.
  void seed(const Asker& asker, const PutBlockRequest& request);
  /// Whether a block that was read from another host may be saved. Reading can be faster than evicting, and must leave
  /// space for what programs write.
  bool may_keep(const BlockKey& key) const;
  /// A client has read this block from here. Its file now goes last, also if the order was found before.
  void was_read(const BlockKey& key);
  RoomView view() const {
    return {room_bytes_, core_.is_short_of_room(), core_.is_short_of_room() ? not_here_ : 0, is_deferred()};
  }

 private:
  /// The blocks of one file in one span.
  struct Span {
    BlockKey first;  // that has not had its turn
    std::uint16_t partition = 0;
    bool is_past = false;  // stands for those of the blocks that only the history needs
  };
  /// Finds all spans, and when each file was used last.
  struct Survey {
    std::uint16_t partition = 0;
    Bytes after;
    std::deque<Span> spans;
    std::map<Bytes, std::uint64_t> used;  // by file id: the latest Item::put_at
    std::set<Bytes> with_past;            // ids of files with versions in the history
  };
  struct Question {
    BlockSet blocks;
    std::uint16_t partition = 0;
    std::vector<NodeId> have;
    OpenCalls pending;
    bool is_lacked = false;
    bool is_past = false;
  };

  bool is_deferred() const { return deferred_until_ms_ && core_.now.mono_ms < *deferred_until_ms_; }
  void measure();
  void count_missing();
  bool is_disk_tight() const;
  bool may_evict() const;
  bool stays(const Bytes& file_id) const { return pinned_->contains(file_id) || read_since_survey_.contains(file_id); }
  void survey();
  std::optional<std::set<Digest256>> needed_without_past(const BlockKey& span) const;
  BlockSet take_blocks(std::size_t most);
  void ask_owners();
  void evict();

  Core& core_;
  AntiEntropy& anti_entropy_;
  const TreeRefs& refs_;
  std::optional<std::set<Bytes>> pinned_ = std::set<Bytes>();
  std::uint64_t room_bytes_ = 0;
  std::uint64_t to_evict_bytes_ = 0;
  std::int64_t measure_ms_ = 0;
  std::optional<std::int64_t> deferred_until_ms_;
  std::optional<Survey> survey_;
  std::int64_t survey_ms_ = 0;                   // none begins earlier
  std::deque<Span> spans_;                       // in the order in which they go
  std::uint64_t waiting_bytes_ = 0;              // have had their turn since the survey, and cannot go yet
  std::deque<Question> questions_;
  bool syncs_ = false;  // the last eviction is not on disk yet, and its room not free

  // Ids of files.
  std::set<Bytes> read_lately_, read_since_survey_;
  std::int64_t read_lately_since_ms_ = 0;

  std::uint64_t not_here_ = 0;
  struct {
    Bytes after;
    std::uint64_t missing = 0;
    std::int64_t next_ms = 0;
  } count_;
};

}  // namespace kinfs::cluster
