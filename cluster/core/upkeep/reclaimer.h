// Erases blocks that no version needs: blocks of files that were removed or written over, and blocks that were put for
// a version that never came.
//
// A block is *young* on a host for reclaim_after_ms after its last put there, by that host's own age
// (Store::put_block). A block is needed in three cases:
//  - It is young: a version that names it may be on its way.
//  - A member has a reference (tree_refs.h) to a tree that leads to it. That member may have the row, also in an
//    owner's place, or keep the version in its history, or serve a client that holds the file open.
//  - A member that is away may need it (contacts.h). The hosts that have met this member keep references for it.
//
// Each host makes passes over its own blocks. A pass takes the files that have changed since the last pass, and those
// that an earlier pass could not settle. For the old blocks of one span of a file, the host does this:
//  1. It follows the trees of its own references, and keeps the blocks that these lead to.
//  2. If blocks are left, it asks all members in reach for their references, and follows those trees too. If a member
//     does not answer, or a node of a tree cannot be read, all blocks stay until a later pass.
//  3. It erases the blocks that are still left. If it is their first owner in reach, it also orders the keepers that it
//     has asked to erase them. Each keeper spares the blocks that are young there.
// A host without room for all of the history follows the trees beyond its room last, and sheds the blocks that only
// these lead to (shedding.h).
//
// A pass also counts the blocks that could give way to a write (disk/space_account.h). While a write waits for space,
// passes follow each other at once, and some files *yield*: the host drops its references for laptops that are away,
// and passes over the trees that other hosts keep only for these or for their histories. It erases its own copies
// alone. A laptop that has edited or moved such a file, and has only a part of it, returns with an incomplete file.
//
// A file that is closed on all hosts in reach (tree_refs.h) yields without waiting for reclaim_after_ms. So do its
// *released* blocks: those that were put before its last version ended, and that no absent member may have sent. For
// a removed file an absent laptop does not count.
//
// A host that keeps no record of contacts yet cannot tell what an absent member needs. Passes then run only while all
// members are in reach, and only on the first owner and on hosts that are short of room. Such a host compares no blocks
// (room.h), so the first owner may never learn of its blocks.
//
// Why no other needed block is erased:
//  - A version is put after its blocks. It may use blocks of an older version without putting them again. References to
//    the older version stay on each host for reclaim_after_ms after the version has left the row. A mount that works on
//    a file for longer has them held, or puts those blocks again (Client::hold_trees).
//  - So an old block to which no reference leads can only be needed again after another put. That put makes it young
//    on each owner that it reaches, and these owners keep it, even if the pass has already decided to erase it.
//  - When a row moves to another host, its references stay on the old host for reclaim_after_ms too. So one of the
//    members reports the reference, although they do not all answer at the same moment.
//  - A reference is erased only after the replacement of its version is on disk. No power cut brings the version back
//    without its reference.
//
// An owner that has missed the order of step 3 still has the block, and anti-entropy gives it to the others again. The
// copy keeps the age of the block, so one of the next passes erases it. If the copy were young, two owners could give
// the block to each other for ever.
//
// Threading: none.
#pragma once

#include <cstdint>
#include <deque>
#include <map>
#include <optional>
#include <set>
#include <tuple>
#include <vector>

#include "cluster/core/network/network.h"
#include "cluster/core/upkeep/contacts.h"
#include "cluster/core/upkeep/shedding.h"
#include "cluster/core/upkeep/tree_refs.h"
#include "storage/base/lru_map.h"

namespace kinfs::cluster {

class Reclaimer : Uses<Run, const Ring, OwnDisk, Effects, Network> {
 public:
  Reclaimer(Uses shared, const Contacts& contacts, TreeRefs& refs, Shedding& shedding)
      : Uses(shared), contacts_(contacts), refs_(refs), shedding_(shedding) {}
  /// See Node::resume() and Node::upkeep_state().
  void resume(const UpkeepState& state);
  void add_to(UpkeepState& state) const;
  /// Call it before anything has saved in this tick.
  void tick();
  SpaceView view() const;
  /// Returns the bytes that would give way to a write within seconds.
  std::uint64_t ready_bytes() const;
  /// Whether there are such bytes, or space is being made already.
  bool may_make_space() const { return shedding_.duty().lacking_bytes.value_or(0) != 0 || ready_bytes() != 0; }
  /// Makes only short pauses between the passes of the next half minute.
  void hurry();

  // Questions and orders of other nodes.
  void list_trees(const Message& message, const ListTrees& of);
  void reclaim(const Message& message, const Reclaim& what);

 private:
  /// The reason for which a tree keeps its blocks. The trees of this host are followed in this order.
  enum class Claim : std::uint8_t {
    kLive,
    kHeld,    // a near host that is away, or a program, needs it for an unknown time
    kEnding,  // its version has gone lately, and a program may have it open
    kPast,    // the history of this host has it
    kSpare,   // see Yield
  };
  /// A node on the way from the root of a tree down to the present span.
  struct Path {
    std::uint8_t level = 0;
    std::uint64_t index = 0;  // among the nodes of its level
    Digest256 hash{};
    std::vector<NodeId> kept_for = {};  // the members that are away, if the tree is kept for these alone
    Claim claim = Claim::kLive;
    bool only_marks = false;  // its blocks stay unmet, so that later trees can say more of them
  };
  struct Block {
    std::uint32_t bytes = 0;
    std::uint64_t put_at = 0;
    std::optional<Claim> mark = {};  // the first one that has marked it
  };
  /// Old blocks of one file and one span. It takes all of them, up to a limit, so that each tree is followed once.
  /// It has the young ones too if it counts them, or if they may be released.
  struct Work {
    BlockSet of;                // without hashes
    std::map<Digest256, Block> unmet;  // blocks to which no tree has led yet
    std::vector<Digest256> live;       // that were met
    std::optional<bool> has_live_patch;
    std::int64_t began_ms = 0;
    std::set<std::tuple<std::uint8_t, std::uint64_t, Digest256, bool>> followed;  // paths, without their claims
    std::deque<Path> paths;     // to follow
    OpenCalls lists;            // members that have not sent all their references
    std::optional<std::vector<NodeId>> asked;  // the members in reach, once they are asked
    OpenCalls fetch;                           // the question for the node of the first path
    std::vector<NodeId> left;                  // owners to ask for that node next
    bool has_erased = false;
    bool sheds = false;
    bool yields = false, has_live = false;  // the latter: a version here has the file
    std::vector<TreeRef> known, spare;      // if it yields: all references at the beginning, and those that are to go
    std::uint64_t released_until = 0;       // the age up to which blocks may be released; 0 if the file is not closed
    std::vector<std::pair<BlockTree, Claim>> last_trees;  // beyond the room of the history, or spare on another host
    BlockSet to_shed;                    // the blocks that were unmet before those
  };

  using KeptBytes = std::map<Bytes, std::map<NodeId, std::uint64_t>>;  // by file id and member

  std::vector<NodeId> away() const;
  bool bears_absence() const;
  bool keeps_all_for_clone() const;
  bool may_go_on() const;
  bool is_first_owner(std::uint16_t partition) const;
  bool looks_at(std::uint16_t partition) const;
  bool is_old(std::uint64_t put_at) const;
  void go_on();
  bool next_work();
  void go_on_after(const Bytes& last);
  bool is_write_waiting() const { return shedding_.duty().lacking_bytes.has_value(); }
  bool is_counting() const { return is_write_waiting() || shedding_.duty().wants_count; }
  bool is_short() const { return is_counting() || shedding_.duty().is_tight; }
  bool is_pass_due();
  bool begin_pass();
  void end_pass();
  bool fits_last_work(const BlockKey& key) const;
  void take(const std::vector<Item>& items);
  void begin(Work work);
  Claim claim_of(const TreeRef& ref, bool is_closed, bool is_for_own_disk) const;
  void add_unused(std::vector<TreeRef> refs, bool is_closed);
  bool ask_for_end();
  /// Whether a version may be on its way for a block that was put then, if its file is not known to be closed.
  bool is_recent(std::uint64_t put_at) const { return !is_old(put_at) || !contacts_.senders_of(put_at).empty(); }
  bool is_released(std::uint64_t put_at) const;
  void add(const BlockTree& tree, Claim claim, std::vector<NodeId> kept_for = {}, bool only_marks = false);
  void meet(const Digest256& hash, const Path& path);
  void count(const Digest256& hash, const Block& block, Claim claim);
  bool frees_its_bytes(const Digest256& hash);
  void keep_marked();
  /// Returns at most `limit` of them, from the hash `from` on.
  BlockSet unmet_blocks(const Digest256& from = {}, std::size_t limit = SIZE_MAX) const;
  void ask_all();
  /// `from`: the unmet blocks from this hash on are still to be named to that member.
  void ask_for_trees(NodeId node, Bytes after, const std::optional<Digest256>& from);
  void listed(const std::optional<Digest256>& from, const Response<ListTreesReply>& got);
  void follow_path();
  void follow(const SharedBytes& node);
  void fetch_next();
  void give_up();
  bool has_new_refs() const;
  void finish();
  void shed();
  void erase(const BlockSet& set, bool takes_released);

  const Contacts& contacts_;
  TreeRefs& refs_;
  Shedding& shedding_;
  ChangedFiles& changed_files_ = disk_.changes.changed_files(this);
  SpaceAccount& account_ = disk_.changes.account(this);
  std::uint64_t passes_ = 0;
  bool has_counted_all_ = false, was_counting_ = false;
  std::optional<std::uint64_t> awaited_sweeps_;        // by the next pass, while is_counting()
  std::set<Bytes> yielding_;                           // files of the present pass
  std::shared_ptr<const std::set<Bytes>> past_files_;  // see SpaceView
  std::optional<ChangedFiles> files_;  // of the present pass
  // Files with blocks whose use may end without any change here. They are looked at less and less often.
  std::set<Bytes> unsettled_;
  std::int64_t unsettled_ms_ = 0, unsettled_pause_ms_ = 0;
  ContactBook book_;                              // as in the last tick
  UpkeepState::Owners layouts_;                   // the same
  KeptBytes kept_, kept_in_pass_;
  std::uint32_t partition_ = 0;  // the present one; kPartitions: the pass has ended
  Bytes after_;                  // blocks up to this key of the partition are done
  bool is_in_changed_file_ = false;  // that key is of a file of the pass
  std::deque<Work> queue_;       // old blocks that wait for their turn
  bool may_grow_ = false;        // the next page may have more blocks for the last one
  std::optional<Work> work_;
  LruMap<Bytes, SharedBytes> upper_nodes_;  // of this pass, by their hashes: each span needs them again
  std::int64_t next_ms_ = 0;
  std::int64_t hurries_until_ms_ = 0;
  std::int64_t began_ms_ = 0;  // the present pass
  std::int64_t settled_ms_ = 0;  // until then mounts of members that were away may not have named their open files
  bool syncs_ = false;           // the last erasure is not on disk yet
  std::size_t looks_ = 0;        // at blocks that were counted
  std::size_t steps_ = 0;        // left in this round
};

}  // namespace kinfs::cluster
