// Lets a member meet the host whose invitation code a person has given to it. That host may be in none of its layouts:
// a laptop that was away while the only server was replaced knows no key that still answers.
//
// The node sends gossip to that host, which knows it, and takes gossip back from that one stranger. Invariants:
//  - Nothing else is sent to the stranger or taken from it, until the layouts have it.
//  - Its gossip is refused if it is banned, or if a stolen host has let it in after its ban (bans.h).
//  - The meeting counts only when the layouts and keys are on the disk.
//
// Threading: none.
#pragma once

#include <optional>

#include "cluster/core/members/bans.h"

namespace kinfs::cluster {

class Inviter : Uses<Run, const Ring, Network> {
 public:
  Inviter(Uses shared, Membership& membership, BanKeeper& bans) : Uses(shared), membership_(membership), bans_(bans) {}
  /// See Node::meet.
  Result<bool> meet(NodeId host);
  /// Call it for each message, before those of strangers are dropped.
  void heard(const Message& message);
  void tick();

 private:
  struct Meeting {
    NodeId host{};
    std::int64_t until_ms = 0, ask_ms = 0;
    bool has_answered = false;
    std::optional<Error> refusal = {};
  };
  bool is_meeting(NodeId host) const {
    return meeting_ && meeting_->host == host && run_.now.mono_ms < meeting_->until_ms;
  }

  Membership& membership_;
  BanKeeper& bans_;
  std::optional<Meeting> meeting_;
};

}  // namespace kinfs::cluster
