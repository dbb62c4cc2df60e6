// Shuts removed and stolen hosts out: makes bans, learns of those that other nodes made, and keeps them on disk.
//
// A node takes no message from a banned host, and sends it none. Invariants:
//  - A node that takes a message knows all bans of its sender from then on (ban_list.h). So nothing that was written
//    after a ban reaches the banned host by way of a third one.
//  - A ban never ends. A host that a stolen one let in, unknown to the node that made the ban, is banned too.
//  - A banned host gets excused, by the node that made the ban or else by any member.
//
// Bans are no part of the layouts. A merge of layouts may undo an excuse (layout_history.h), and a cluster that is
// listed in its configuration has one layout for ever.
//
// Threading: none.
#pragma once

#include <functional>
#include <optional>
#include <string>
#include <vector>

#include "cluster/core/members/membership.h"
#include "cluster/core/network/network.h"

namespace kinfs::cluster {

class BanKeeper : Uses<Run, Ring, OwnDisk, Effects, Network> {
 public:
  BanKeeper(Uses shared, Membership& membership) : Uses(shared), membership_(membership) {}
  /// Takes the bans from the record on disk. Call it after Membership::start.
  void start(const NodeMeta& meta);
  /// Bans the host with that name or id, which may be a former member. Answers with Admitted once the ban is on disk.
  void ban(const Asker& asker, const ChangeMemberRequest& request);
  /// Merges the bans that came with a message. Call it before anything else of the message is used.
  void heard(const Message& message);
  /// Merges bans of a sender that is trusted.
  void take(const Bans& bans);
  /// Whether the sender would be banned here once its bans and its layouts, `theirs`, are merged.
  bool would_ban_sender(const Message& message, const LayoutHistory& theirs) const;
  /// Bans the hosts that stolen ones have let in. Call it when the layouts may have changed.
  void look_at_layouts();
  void tick();
  std::vector<BanView> view() const;

 private:
  /// Fails with kNotFound, and with kInvalid when several hosts have or had that name. A removal then means
  /// the member, if that is a near host which is down.
  Result<NodeId> find(const std::string& host, bool is_theft) const;
  /// Returns `bans`, and bans of the hosts that the stolen ones have let in since, as far as `history` tells.
  Bans with_accomplices(Bans bans, const LayoutHistory& history) const;
  /// Goes by `next` from now on. Returns whether that changes anything; the caller must save then.
  bool adopt(Bans next);
  /// `done` gets the error if the disk does not take the bans. tick() then tries again.
  void save(const std::function<void(std::optional<Error>)>& done = {});
  void tell_all();
  /// Returns a banned host that the layouts still count on.
  std::optional<NodeId> to_excuse() const;

  Membership& membership_;
  std::optional<std::int64_t> save_at_ms_;    // after a save that failed
  std::optional<std::int64_t> excuse_at_ms_;  // while to_excuse() finds a host
};

}  // namespace kinfs::cluster
