// Erases blocks that no version needs: blocks of files that were removed or written over, and blocks that were put for
// a version that never came.
//
// Each host that has a block looks at it from time to time, and again only after a change to its file. A block is
// needed in three cases:
//  - It was put lately, by the host's own age (Store::put_block): a version that names it may be on its way.
//  - A tree of blocks leads to it, and any member has a reference to the tree (tree_refs.h): an owner of the row, a
//  host
//    that keeps the row in an owner's place, or a host whose client holds the file open.
//  - A member that is away may need it (contacts.h). The hosts that have met this member keep references for it.
// All members in reach are asked, not only the owners. When one of these does not answer, or a node of a tree cannot be
// read, no block of that file is erased. The first owner in reach has the hosts that it asked erase the other blocks
// too, but each keeps those that were put there lately.
//
// Without a record of contacts, the first owner alone looks, and only while all members are in reach.
//
// Why no needed block is erased:
//  - A version is put after its blocks. It may use blocks of an older version without putting them again. References to
//    the older version stay on each host for reclaim_after_ms after the version has left the row. A mount that works on
//    a file for longer has them held, or puts those blocks again (Client::hold_trees).
//  - So a block that was not put lately, and to which no reference leads, can only be needed again after it was put
//    again. Each owner that this later put reached keeps it, however long the pass and its last message take.
//  - References move with rows, but the old ones stay for as long. So while the members are asked one after the other,
//    one of them has the reference.
//  - A reference is erased only after the replacement of its version is on disk. No power cut brings the version back
//    without it.
//
// An owner that missed the message still has the block, and anti-entropy gives it to the others again. The block keeps
// its age, so one of the next passes erases it. Otherwise two owners could give it to each other for ever.
// A host that is short of room compares no blocks (room.h), so it always looks at its own blocks itself.
//
// Threading: none.
#pragma once

#include <cstdint>
#include <deque>
#include <map>
#include <optional>
#include <set>
#include <vector>

#include "cluster/core/core.h"
#include "cluster/core/upkeep/contacts.h"
#include "cluster/core/upkeep/tree_refs.h"

namespace kinfs::cluster {

class Reclaimer {
 public:
  Reclaimer(Core& core, const Contacts& contacts, const TreeRefs& refs)
      : core_(core), contacts_(contacts), refs_(refs) {}
  /// See Node::resume() and Node::upkeep_state().
  void resume(const UpkeepState& state);
  void add_to(UpkeepState& state) const;
  /// Call it before anything has saved in this tick.
  void tick();
  SpaceView view() const;
  /// Makes only short pauses between the passes of the next half minute.
  void hurry();

  // Questions and orders of other nodes.
  void list_trees(const Message& message, const ListTrees& of);
  void reclaim(const Message& message, const Reclaim& what);

 private:
  /// A node on the way from the root of a tree down to the present span.
  struct Path {
    std::uint8_t level = 0;
    std::uint64_t index = 0;  // among the nodes of its level
    Digest256 hash{};
    std::vector<NodeId> kept_for = {};  // the members that are away, if the tree is kept for these alone
  };
  /// Old blocks of one file and one span.
  struct Work {
    BlockSet of;                // without hashes
    std::map<Digest256, std::uint32_t> unmet;  // blocks to which no tree has led yet, with their sizes
    std::set<BlockTree> trees;  // already looked at
    std::deque<Path> paths;     // to follow
    OpenCalls lists;            // members that have not sent all their references
    std::optional<std::vector<NodeId>> asked;  // the members in reach, once they are asked
    OpenCalls fetch;                           // the question for the node of the first path
    std::vector<NodeId> left;                  // owners to ask for that node next
  };

  using KeptBytes = std::map<Bytes, std::map<NodeId, std::uint64_t>>;  // by file id and member

  std::vector<NodeId> away() const;
  bool bears_absence() const;
  bool may_go_on() const;
  bool is_first_owner(std::uint16_t partition) const;
  bool looks_at(std::uint16_t partition) const;
  bool is_old(std::uint64_t put_at) const;
  void go_on();
  bool next_work();
  void go_on_after(const Bytes& last);
  bool begin_pass();
  void end_pass();
  void take(const std::vector<Item>& items);
  void begin(Work work);
  void add(const BlockTree& tree, std::vector<NodeId> kept_for = {});
  void meet(const Digest256& hash, const std::vector<NodeId>& kept_for);
  BlockSet unmet_blocks() const;
  void ask_all();
  void ask_for_trees(NodeId node, Bytes after);
  void listed(const Response<ListTreesReply>& got);
  void follow_path();
  void follow(const Bytes& node);
  void fetch_next();
  void give_up();
  void finish();
  void erase(const BlockSet& set);

  Core& core_;
  const Contacts& contacts_;
  const TreeRefs& refs_;
  ChangedFiles& changed_files_ = core_.changed_files(this);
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
  std::optional<Work> work_;
  std::int64_t next_ms_ = 0;
  std::int64_t hurries_until_ms_ = 0;
  std::int64_t began_ms_ = 0;  // the present pass
  std::int64_t settled_ms_ = 0;  // until then mounts of members that were away may not have named their open files
  bool syncs_ = false;           // the last erasure is not on disk yet
  std::size_t steps_ = 0;        // left in this round
};

}  // namespace kinfs::cluster
