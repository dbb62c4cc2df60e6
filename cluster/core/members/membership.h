// The members of the cluster: makes changes, and learns of those that other nodes made.
//
// A change is a new layout on top of those that this node knows (layout_history.h). It needs no other node's consent.
// It spreads with gossip, and merges with changes that other nodes made meanwhile. This node tells others only what is
// on its disk, so that a power cut takes back nothing that another node goes by.
//
// Threading: none.
#pragma once

#include <functional>
#include <optional>
#include <string>
#include <utility>
#include <vector>

#include "cluster/core/network/network.h"

namespace kinfs::cluster {

class Membership : Uses<Run, Ring, OwnDisk, Effects, Network> {
 public:
  struct UpkeepCalls {
    std::function<void()> members_changed;      // of AntiEntropy
    std::function<void(Gossip&)> add_horizons;  // Horizon::add_to
  };
  Membership(Uses shared, UpkeepCalls upkeep) : Uses(shared), upkeep_(std::move(upkeep)) {}
  /// Takes the members from `meta`, the record on disk. When it has none, takes them from the configuration and adds
  /// them to `meta`, which the caller saves.
  void start(NodeMeta& meta);
  /// The record of start() is on disk.
  void started();
  /// The record of start() could not be saved; tick() tries again.
  void not_saved() { saving_ = false; }
  /// Returns the name of a member, or words that say that `node` is none.
  std::string name_of(NodeId node) const;
  /// False until this node knows the members.
  bool known() const { return history().head().id.number != 0; }
  /// Whether this node is a member in the latest layout.
  bool is_member() const { return history().is_member(run_.config.self); }
  /// Returns why this host serves no requests now; nullopt when it serves them. In the first seconds without members
  /// that is kBusy, so that clients ask again.
  std::optional<Error> serves_nothing() const;
  /// Whether this host is the only member, and no change of members is under way.
  bool is_alone() const;
  /// Whether this host has left: a member knows it too, and this host has handed over all that it kept for others.
  bool has_left() const;
  bool is_excused() const;
  /// The treatment of a read or a write that another node sends under some layout.
  enum class Serving {
    kServe,
    kDefer,   // until gossip has brought the layout
    kRefuse,  // the layout counts no more
  };
  Serving serves_read(const LayoutId& layout, NodeId from) const;
  Serving serves_write(const LayoutId& layout) const;
  /// Whether that host may read data here. False for a host that left, was excused as lost, or is banned.
  bool shows_to(NodeId node) const { return !ring_.bans.has(node) && (!known() || history().waits_for(node)); }

  void admit(const Asker& asker, AdmitRequest request);
  void change(const Asker& asker, const ChangeMemberRequest& request);
  /// Excuses a host of the latest layout without checks. Does nothing while no change can be made here.
  void excuse(NodeId node);
  /// Returns why that host cannot be excused now; nullopt when it can.
  std::optional<Error> objection_to_excuse(NodeId node, bool force) const;
  /// Returns why that host cannot be removed now; nullopt when it can. A laptop can go at any time.
  std::optional<Error> objection_to_remove(NodeId node, bool force) const;
  /// The answer to a change: the members as a new host needs to know them.
  Admitted admitted() const;
  /// Sends gossip to all peers, as effects of `origin`.
  void tell_all(std::uint64_t origin);
  /// Merges the members and layouts that `from` knows.
  void heard(NodeId from, const Gossip& gossip);
  /// Returns what this node tells others, without volumes.
  Gossip gossip(bool reply) const;
  /// Asks `from` for its layouts: it has sent a message under one that this node does not know.
  void behind(NodeId from);
  void tick();

  /// Whether everything that this node knows of the members is on its disk.
  bool on_disk() const { return saved_ == begun_ && known(); }
  /// Operations with ids up to this one began before this node knew the latest layout.
  std::uint64_t head_since() const { return head_since_; }
  /// Notes that this node has done `step` with the latest layout: saves that, then tells all.
  void say(LayoutHistory::Step step);
  /// See LayoutHistory::settle.
  void settle(LayoutHistory::Step last);

 private:
  /// A change on its way to the disk, and to that of another host.
  struct Making {
    std::uint64_t id = 0;
    std::optional<Asker> asker;  // nullopt: nobody has asked for it
    NodeId node{};
    LayoutHistory history;
    std::vector<Member> members;
    std::uint64_t saved_by = 0;  // the origin that saves it first
  };
  const LayoutHistory& history() const { return ring_.placement.history(); }
  Serving serves_unknown(const LayoutId& layout) const;
  // These return why a change cannot be made here; nullopt when it can.
  std::optional<Error> objection() const;
  std::optional<Error> objection(const Member& member) const;
  std::optional<Error> too_many() const;
  std::optional<Error> objection_to_leave() const;  // of this host
  /// Finds a member by its name or its id. Fails with kNotFound.
  Result<NodeId> find(const std::string& host) const;
  void make(const std::optional<Asker>& asker, NodeId node, Role role, std::vector<Member> members);
  void made();
  /// Applies each Role::floor_limit of `next` that is news here.
  void limit_floors(const LayoutHistory& next);
  void repeat_overtaken_changes(LayoutHistory& merged) const;
  /// Replaces the older rule of a stored layout.
  void turn_to_latest_rule();
  struct Spreading;
  bool has_spread(const Spreading& made) const;
  Answer said_of(const Spreading& made) const;
  void answer_what_spread();
  void set_layouts(LayoutHistory next, const std::vector<Member>& members);
  void adopt(LayoutHistory history, const std::vector<Member>& members);
  /// Saves the members, and returns the origin of that. `tells`: tells all others once they are on disk.
  std::uint64_t save(bool tells = false);
  void save_failed(std::uint64_t origin, const Error& error);
  bool tells_of_lost_start(const std::vector<Member>& members) const;
  void remind(NodeId host, const std::vector<Member>& said);

  const UpkeepCalls upkeep_;
  LayoutHistory on_disk_;
  std::uint64_t begun_ = 0, saved_ = 0;  // number of the last record whose save began, and of the last one on disk
  bool saving_ = true;
  std::int64_t started_ms_ = 0;
  std::int64_t saved_ms_ = 0;   // when the last save began
  std::int64_t asked_ms_ = -1;  // when behind() last asked a node
  std::uint64_t head_since_ = 0;
  bool may_settle_ = true;                           // the history has changed since the last settle()
  LayoutId base_elsewhere_;                          // the base of the member that was heard last
  Role::Part part_elsewhere_ = Role::Part::kMember;  // the part that others say this node has
  std::uint64_t stored_incarnation_ = 0;             // under which earlier starts last described this host; 0: none did
  std::uint64_t first_incarnation_ = 0;              // under which this start first did
  std::optional<Making> making_;
  /// A change that is on this host's disk, and not answered until another host has it too.
  struct Spreading {
    Asker asker;
    LayoutId layout;
    NodeId node{};
    Role role;  // of that host
    std::int64_t until_ms = 0;
    bool is_elsewhere = false;  // another host has it on disk
  };
  std::vector<Spreading> spreading_;
};

}  // namespace kinfs::cluster
