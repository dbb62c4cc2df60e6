// The layouts that count now, and how far each member has come with the latest. All hosts agree on this by telling each
// other all that they know of it.
//
// A change of members is a *record*. The host that makes it puts it on top of the *heads*: the records on top of which
// that host knows no other. Records made on two sides of a cut are both heads. The layout that follows from both is
// computed and never sent, so that all hosts that know the same records know the same head. A computed head becomes a
// record itself once a host goes by it.
//
// The *active* layouts are the base, by which all members read, each record after it, and the head. A write must reach
// its quorum in each of them.
//
// Two sides of a cut may decide on changes that leave no member, or excuse hosts that excused hosts of the other side.
// Then only the later of the two records counts.
//
// Three trackers follow each member, as in Garage, where Jepsen showed that fewer of them lose data. A member has
//  - *acked* the head when it has the head on disk, and no write that began without the head is under way;
//  - *synced* the head when all have acked it, and all data of this member is at all of the head's owners;
//  - turned to *reading* by the head when all have synced it.
// When all members read by the head, it becomes the base, and the layouts before it are forgotten. A tracker names its
// layout, so the steps begin anew with a later head. A host that is away delays nothing but the end of the change. A
// host that will never return is excused, and nothing waits for it. A roaming host owns nothing, so it takes no
// steps, unless it leaves or becomes a near host (can_go_without).
//
// A record is *vacant* if it leaves no near host, as when the only server is excused. It never becomes the base, so the
// change goes on until a near host comes. Roaming hosts could not own the data instead: they may never meet.
//
// The history merges as a state-based CRDT (Shapiro et al. 2011, section 3.1): in any order, any number of times.
//
// Threading: none.
#pragma once

#include <map>
#include <set>
#include <vector>

#include "storage/model/layouts.h"

namespace kinfs::cluster {

class LayoutHistory {
 public:
  /// For a host that knows no layout yet: the base has the number 0.
  LayoutHistory() = default;
  /// Begins with the first layout of a cluster, by which all members read.
  explicit LayoutHistory(LayoutRecord base);
  /// From the result of layouts(), perhaps of another host. Leaves out records whose parents are missing.
  explicit LayoutHistory(Layouts layouts);
  Layouts layouts() const;

  const LayoutRecord& base() const { return base_; }
  const LayoutRecord& head() const { return head_; }
  bool changing() const { return head_.id != base_.id; }
  /// The base first, the head last.
  std::vector<const LayoutRecord*> active() const;
  bool is_active(const LayoutId& id) const { return knows(id) || id == head_.id; }
  /// Returns the latest active layout such that all members have acked it or one that follows from it. Writes under an
  /// earlier layout are refused: their coordinator was excused and does not know it yet, and reads by this layout would
  /// miss its quorum.
  LayoutId floor() const;
  /// Whether `id` is active, and `floor` or made on top of it.
  bool follows(const LayoutId& id, const LayoutId& floor) const;
  bool is_member(NodeId node) const;
  /// Whether the node `self` serves reads of `from` by the active layout `id`. False when one of the two is not waited
  /// for, as after it was excused: other members may have forgotten the layout, and write without it. Also false when
  /// `from` joins and `self` already reads by a later layout: others may do so too, from before they heard of `from`.
  bool serves_read(const LayoutId& id, NodeId from, NodeId self) const;
  /// Returns the layout by which the node `self` reads: the head once all have synced it, else the last one by which it
  /// said to read. It does not go back to the base when another change follows, since other members may have forgotten
  /// the base. A host that joins reads by the latest layout by which it knows a member to read: the member that
  /// admitted it is among them, and the layout is not forgotten without that one.
  const LayoutRecord& reading(NodeId self) const;

  /// Makes a record that gives these hosts these parts and shares, and finds owners by `rule` or a later one. The
  /// record is the head now; returns its id.
  LayoutId change(const Roles& roles, PlacementRule rule = kCommonRule);
  /// Merges the knowledge of another host, and returns whether there was news. That host may know `self` from before
  /// it lost its disk, and must believe what it says from now on.
  bool merge(const LayoutHistory& other, NodeId self);

  enum class Step { kAcked, kSynced, kRead };
  /// `self` has done this step with the head.
  void say(NodeId self, Step step);
  /// Whether this member has done this step with the head.
  bool has(NodeId node, Step step) const;
  /// Returns the members that have not done this step with the head, without those that are excused or not needed.
  /// Empty while nothing changes.
  std::set<NodeId> missing(Step step) const;
  /// Whether `node` is a member in an active layout, and not excused.
  bool waits_for(NodeId node) const;
  /// Whether changes end without `node`: it stays a member, and roams in each active layout that has it.
  bool can_go_without(NodeId node) const;
  /// Whether `node` joins, and no step gives it the data: it roams, or all near hosts of the base are lost. It then
  /// fetches the data as a host with a new disk does (OwnDisk).
  bool fills_itself(NodeId node) const;
  /// Whether an active record has no near host, although the base has one.
  bool is_vacant(const LayoutRecord& record) const;
  /// Returns a vacant record with the near hosts of the base, which stay its owners.
  LayoutRecord with_former_owners(LayoutRecord record) const;
  /// Whether the head has another near host than `node`.
  bool has_near_host_besides(NodeId node) const;
  /// Makes the latest layout by which all members read the base, even if more has changed since. Returns whether the
  /// base changed. `last` is the step that members must have done.
  bool settle(Step last = Step::kRead);

  const std::map<NodeId, Tracker>& trackers() const { return trackers_; }
  bool operator==(const LayoutHistory& other) const {
    return base_ == other.base_ && records_ == other.records_ && head_ == other.head_ && trackers_ == other.trackers_;
  }

 private:
  /// The records that no other was made on top of; the base when there are none.
  std::vector<LayoutId> heads() const;
  /// Whether all members of `id` and of the layouts before it have done this step with `id` or a later layout.
  bool all_did(Step step, const LayoutId& id) const;
  /// Whether each other active layout is an ancestor of `id`, or follows from it.
  bool stands_alone(const LayoutId& id) const;
  /// The layout `id` and its ancestors, as far as they are active.
  std::set<LayoutId> with_ancestors(const LayoutId& id) const;
  /// Computes the layout that follows from all heads.
  LayoutRecord together() const;
  bool knows(const LayoutId& id) const { return id == base_.id || records_.contains(id); }
  /// Makes `base` the base of records_.
  void begin_at(LayoutRecord base);
  void drop_orphans();
  void drop_strangers();
  bool is_bounded() const;
  bool stands(const LayoutRecord& record) const;
  /// Makes a computed head a record once a member goes by it, so that it stays active when another follows.
  void keep_head();

  LayoutRecord base_;
  std::map<LayoutId, LayoutRecord> records_;  // made since the base
  LayoutRecord head_;
  std::map<NodeId, Tracker> trackers_;
};

bool is_member(const LayoutRecord& record, NodeId node);
/// Merges the parts and shares of all hosts: the later change of each wins. But an excused host stays excused.
Roles merge(const Roles& a, const Roles& b);

}  // namespace kinfs::cluster
