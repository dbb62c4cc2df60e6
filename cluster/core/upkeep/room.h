// Keeps the blocks of a roaming host within its room: NodeConfig::room_bytes, and what its disk can spare.
//
// While there is room, the host is given all blocks, like any keeper. When the room is nearly used up, the host is
// *short of room*, and says so in its pongs. Then it gets only the blocks that it asks for, and compares none. On a
// metered line it says the same, although it has room.
//
// Beyond its room it evicts files, in the order of eviction_order.h. It never evicts pinned files, and those in use
// only for a write that waits. A block goes only after its owners have said that it is on their disks (Ring::is_held),
// and have the version that names it. A block that they all lack goes into the journal once more. No later file of the
// order goes in place of such a block, unless the disk is nearly full. For the one exception, see offline_eviction.h.
//
// Evicted bytes count as free before the disk shows them, and evictions end if it never does (disk/late_space.h).
//
// A near host evicts no file, and gets the blocks that it owns until its disk is *full* (Ring::is_full). Then it is
// short of room too, and gets none, but keeps its vote on rows. It compares when it has room again.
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

#include "cluster/core/network/network.h"
#include "cluster/core/upkeep/anti_entropy.h"
#include "cluster/core/upkeep/eviction_order.h"
#include "cluster/core/upkeep/tree_refs.h"

namespace kinfs::cluster {

class Room : Uses<Run, Ring, const OwnDisk, Backlog, Effects, Network> {
 public:
  Room(Uses shared, AntiEntropy& anti_entropy, const TreeRefs& refs)
      : Uses(shared), anti_entropy_(anti_entropy), refs_(refs) {}
  /// Call it before anything has saved in this tick.
  void tick();
  /// See Node::pin(), and the five calls after it.
  void pin(std::optional<std::set<Bytes>> files, std::uint64_t bytes);
  void pin_more(const Bytes& file_id) {
    if (pinned_) pinned_->insert(file_id);
  }
  bool is_pinned(const Bytes& file_id) const { return pinned_ && pinned_->contains(file_id); }
  void set_files_in_use(std::optional<FileRanks> files) { in_use_ = std::move(files); }
  void set_selective(bool is_selective);
  void set_unwanted(const std::vector<BlockKey>& spans);
  /// A client wants to put this block. Returns kBusy, so that it asks again, while the disk is nearly full and an
  /// eviction may help, or while it is full and `may_get_space`. A mount waits before that, but a disk may fill at
  /// once.
  std::optional<Error> admit(const BlockKey& key, bool may_get_space);
  /// Returns as the free space what a program can write within seconds. So the reserves of the store are not free, and
  /// the blocks that would give way are: those that can be evicted, and Reclaimer::ready_bytes().
  StoreUsage usage_for_programs(std::uint64_t ready_bytes) const;
  /// See Node::defer_blocks.
  void defer(std::int64_t for_ms);
  /// Saves a block that other hosts have already, as if one of them had sent it.
  void seed(const Asker& asker, const PutBlockRequest& request);
  /// Whether a block that was read from another host may be saved. Reading can be faster than evicting, and must leave
  /// space for what programs write. A pinned block may take more of that space, but never all.
  bool may_keep(const BlockKey& key) const;
  /// A client has read this block from here. Its file now goes last, also if the order was found before.
  void was_read(const BlockKey& key);
  RoomView view() const;
  /// Whether the host is short of room for another reason than being selective.
  bool lacks_room() const { return lacks_room_; }
  /// Whether the pinned files and the files in use are known. Nothing may be evicted before.
  bool knows_files() const { return pinned_ && in_use_; }
  /// Returns the spans of a complete survey, in the order in which they go. Needs knows_files().
  std::deque<EvictedSpan> order_of(EvictionOrder& survey) const {
    return survey.take(in_use_.value_or(FileRanks()), room_bytes_);
  }

 private:
  using Part = EvictedSpan::Part;
  struct Question {
    BlockSet blocks;
    std::uint16_t partition = 0;
    std::vector<NodeId> have, lack;
    OpenCalls pending;
    Part part = Part::kSpare;
  };

  bool is_deferred() const { return deferred_until_ms_ && run_.now.mono_ms < *deferred_until_ms_; }
  void measure();
  void note_new_bytes(std::uint64_t used);
  void count_missing();
  bool is_disk_tight() const;
  bool may_evict() const;
  std::optional<Error> wait_for_space();
  bool others_have_room() const;
  bool keeps_pinned() const;
  std::uint64_t partitions_in_reach() const;
  std::vector<NodeId> owners_in_reach(std::uint16_t partition) const;
  bool are_enough(std::uint16_t partition, const std::vector<NodeId>& have, std::size_t lacking = 0) const;
  bool stays(const Bytes& file_id, Part part) const;
  void survey();
  std::optional<std::set<Digest256>> blocks_that_stay(const EvictedSpan& span) const;
  BlockSet take_blocks(std::deque<EvictedSpan>& spans, std::size_t most);
  bool awaits_journal() const;
  void ask_for_room();
  void ask_owners(std::deque<EvictedSpan>& spans, std::size_t most);
  void begin_recall();
  bool recall_unnamed();
  bool has_sent_rows(const BlockKey& block);
  void evict();

  AntiEntropy& anti_entropy_;
  const TreeRefs& refs_;
  std::optional<std::set<Bytes>> pinned_ = std::set<Bytes>();
  std::optional<FileRanks> in_use_ = FileRanks();
  std::uint64_t pinned_bytes_ = 0, spare_bytes_ = 0;
  bool is_selective_ = false, lacks_room_ = false, was_disk_tight_ = false;
  std::uint64_t room_bytes_ = 0;
  std::uint64_t to_evict_bytes_ = 0;
  std::uint64_t known_bytes_ = UINT64_MAX;            // of the blocks at the last measure(), less those evicted since
  std::map<std::uint64_t, std::uint64_t> new_bytes_;  // of blocks, by the age until which they are young
  std::int64_t measure_ms_ = 0;
  std::optional<std::int64_t> deferred_until_ms_, evicted_ms_;
  bool awaits_late_space_ = false, keeps_pinned_ = true;
  std::optional<EvictionOrder> survey_;
  std::int64_t survey_ms_ = 0;                   // none begins earlier
  std::deque<EvictedSpan> unwanted_, spans_;     // in the order in which they go
  std::uint64_t waiting_bytes_ = 0;              // have had their turn since the survey, and cannot go yet
  std::deque<Question> questions_;
  bool syncs_ = false;  // the last eviction is not on disk yet, and its room not free
  bool needs_survey_ = false;  // more may go than when the last one began
  bool is_exhausted_ = false;  // it needs none, and all spans have had their turn
  struct Wait {
    std::int64_t since_ms = 0, last_ms = 0;
  };
  std::optional<Wait> writes_wait_;  // since the last eviction
  std::optional<Wait> puts_wait_;    // for blocks that are to give way
  bool is_nearly_short_ = false;     // the disk may fill before it is measured again
  /// Young blocks that clients have put, with the age at that time, until a version is known to name them.
  std::map<BlockKey, std::uint64_t> unnamed_;
  std::int64_t forget_unnamed_ms_ = 0;
  /// The search for the blocks that were put before a restart, or before this host roamed.
  struct {
    std::optional<std::uint64_t> noted_from;  // the age since which admit() has seen all puts
    std::vector<std::uint16_t> partitions;    // that had blocks then, and are still to be read; the next one is last
    Bytes after;
  } recall_;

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
