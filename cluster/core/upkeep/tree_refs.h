// Keeps the store's list of references (TreeRef) up to date: the trees of blocks that versions name, and so need.
//
// A host that saves a row saves references to its trees in the same batch (Effects::save). A sweep over the list
// notices from time to time that a row names a tree no more, and marks the reference. A later sweep drops it,
// reclaim_after_ms after that: a program may have opened the file before, and write on top of the content that it read.
// So each member has a reference to every tree that one of its versions names, or has named not long ago. The store is
// synced between the two sweeps, so that no power cut brings the version back without its reference. A reference stays
// for longer while another member may need it (contacts.h). There are no sweeps while no large file changes and nothing
// runs out.
//
// A short disk cannot wait for that long. Mounts hold a file within two seconds of its opening, and say when they have
// closed it (Hold). So a file is *closed* here if no client holds it, and kClosedAfterMs have passed since its last
// version or hold has ended. The references of a closed file then stay, but they give way to a write (reclaimer.h).
//
// A file is *settled* if a sweep has found all of its references in use, and no save has touched them since. Sweeps
// pass over settled files. After a start without an UpkeepState, the first sweep reads all references.
//
// Times are of the node's age (NodeMeta::age_ms). Setting the clock does not change it, and it stands still while the
// node does not run. So a reference may stay for longer than reclaim_after_ms, never for less. The age goes on while
// the machine sleeps; nothing runs out then until clients have had the time to renew their references.
//
// Threading: none.
#pragma once

#include <algorithm>
#include <cstdint>
#include <optional>
#include <set>

#include "cluster/core/network/network.h"
#include "cluster/core/upkeep/contacts.h"

namespace kinfs::cluster {

/// Returns the hashes that `trees` name on their ways into one span of their file; nullopt if `store` lacks a node
/// there.
std::optional<std::set<Digest256>> blocks_of_trees(const Reader& store, const std::set<BlockTree>& trees,
                                                   const BlockKey& span);
/// The same for all references to the file of `key`; also nullopt if they are too many, or cannot be read.
std::optional<std::set<Digest256>> referenced_blocks(const Reader& store, const BlockKey& key);
/// The same for all references, however many, but those of the history and those that another host keeps for a third
/// one, or has ended. `with_past` adds those that the history still has.
std::optional<std::set<Digest256>> blocks_in_use(const Reader& store, const BlockKey& key, bool with_past = false);
/// Whether a client of this host holds the tree, and has not said that it is done.
bool is_held_by_client(const TreeRef& ref);
/// Whether a member has named the tree because a version or a program there uses it, or has passed that on.
inline bool is_named_as_open(const TreeRef& ref) { return ref.kept_for != NodeId{} && !ref.has_ended; }
/// As Reader::tree_refs, for the references of `files`, which are named by tree_ref_prefix().
Result<TreeRefPage> refs_of_files(const Reader& store, const ChangedFiles& files, ByteView after, std::size_t limit);

class TreeRefs : Uses<Run, OwnDisk, Effects, Network> {
 public:
  /// The members for which the last sweep found references.
  struct Kept {
    std::set<NodeId> replaced;  // of versions that were live here since the member's last inventory
    std::set<NodeId> named;     // that an inventory has named for the member, or that the member has named
  };

  static constexpr std::uint32_t kClosedAfterMs = 5000;

  TreeRefs(Uses shared, const Contacts& contacts) : Uses(shared), contacts_(contacts) {}
  /// See Node::resume() and Node::upkeep_state().
  void resume(const UpkeepState& state);
  void add_to(UpkeepState& state) const;
  /// Call it before anything has saved in this tick.
  void tick();
  /// Keeps the trees of files that a client has open, as if their versions had been replaced now. The client repeats
  /// the request until it closes the files. See Hold.
  void hold(const Asker& asker, HoldTreesRequest request);
  /// Whether a version here names the tree.
  bool in_use(const TreeRef& ref) const;
  /// Whether a program of this host may write on top of the tree of a reference that is not live.
  bool may_be_open(const TreeRef& ref) const;
  /// Whether a reference that is not live would be dropped now, if no other member needed it.
  bool has_ended(const TreeRef& ref) const;
  /// Returns kClosedAfterMs, or less if references are kept for a short time anyway.
  std::uint32_t closed_after_ms() const { return std::min(kClosedAfterMs, run_.config.reclaim_after_ms / 2); }
  /// Whether this reference shows that its file is not closed on this host.
  bool is_open(const TreeRef& ref) const;
  /// Whether this host has just woken, and its mounts may not have named their open files yet.
  bool has_just_woken() const;
  /// Whether that is so, and clients put blocks shortly before the sleep. No reference may name these yet.
  bool may_have_slept_in_a_write() const;
  /// The time that mounts get for that.
  std::int64_t settle_ms() const;

  /// Asks for a sweep although nothing may have changed: at the usual time, or `at_once`.
  void sweep_again(bool at_once);
  /// Asks for a sweep at once, which gives the reclaimer all files with references that have yet to run out.
  void sweep_for_count();
  /// Whether that was called just now. Questions to other hosts are urgent then.
  bool is_counting() const { return run_.now.mono_ms < counts_until_ms_; }
  /// Another host is counting its space. Makes only short pauses between the sweeps of the next seconds.
  void hurry();
  /// The history has marked a reference of this file as unused.
  void released(const Bytes& file_id);
  /// Returns the files that are not settled; nullopt if they are too many to read at once.
  std::optional<ChangedFiles> unsettled() const;
  /// An inventory of `node` is complete. `has_changed`: it has made or dropped references.
  void listed(NodeId node, bool has_changed);
  /// Counts the sweeps that have ended.
  std::uint64_t sweeps() const { return sweeps_; }
  /// See Pong::needs_stamp.
  std::uint32_t needs_stamp() const { return needs_stamp_; }
  const Kept& kept() const { return kept_; }

 private:
  struct Sweep {
    Bytes after;  // references up to this key are swept
    std::int64_t began_ms = 0;
    bool has_departure = false;  // a member has left since the last sweep
    Kept kept;
    ChangedFiles files;
  };
  std::optional<bool> is_named_by_row(const TreeRef& ref) const;
  ChangedFiles all_unsettled() const;
  void notice_sleep();
  void close(VolumeId volume, const Bytes& file_id, const Bytes& holder, Batch& batch);
  std::uint64_t open_for_ms(const TreeRef& ref) const;
  void runs_out(const TreeRef& ref);
  bool has_run_out(const TreeRef& ref, std::uint64_t after_ms) const;
  void sweep(TreeRef ref, Batch& batch);
  void end_sweep();

  const Contacts& contacts_;
  ChangedFiles& unswept_ = disk_.changes.unswept_files(this);
  std::optional<Sweep> sweep_;
  bool syncs_ = false;       // the rows that the last sweep read are on their way to the disk
  bool counts_ = false;      // see sweep_for_count()
  bool is_wanted_ = true;    // a sweep, even if no row has changed
  std::uint64_t saves_ = 0;  // ChangeLog::tree_saves when the last sweep began
  ContactBook swept_book_;   // the contacts at that time
  std::uint64_t sweeps_ = 0;
  std::uint32_t needs_stamp_ = 1;
  Kept kept_;
  std::int64_t next_ms_ = 0, counts_until_ms_ = 0, hurries_until_ms_ = 0;
  std::optional<std::uint64_t> asleep_at_;  // the age before the last sleep, until settled_ms_
  std::uint64_t tick_at_ = 0;               // the age in the last tick
  std::int64_t settled_ms_ = 0;
  std::uint64_t blocks_put_ = 0;              // Counters::blocks_put in the last tick
  std::optional<std::int64_t> block_put_ms_;  // when that changed last
  std::optional<std::uint64_t> runs_out_at_;  // the age at which the next reference runs out
};

}  // namespace kinfs::cluster
