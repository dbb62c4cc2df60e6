// The other hosts, as the history sees them: which of them answer its questions, and the room that they give to the
// blocks of the past. Does no I/O, and has no clock.
#pragma once

#include <functional>
#include <map>

#include "daemon/host/past/owners.h"
#include "daemon/host/peer_calls.h"
#include "fs/past/calls.h"

namespace kinfs::daemon {

struct PastPeer {
  NodeId id{};
  std::string name;
  bool is_up = false;
  bool is_near = false;
  bool is_full = false;       // its disk takes no more blocks
  std::int64_t heard_ms = 0;  // of its last message, by the clock of `now_ms`
};

class PastPeers {
 public:
  static constexpr std::int64_t kRepeatMs = 3000;
  static constexpr std::int64_t kAnswerMs = 2 * kRepeatMs;  // less than a mount waits
  explicit PastPeers(PeerCalls& calls) : calls_(calls) {}

  /// Sets all other members, and whether this host is near.
  void set(const std::vector<PastPeer>& peers, bool is_near);
  std::vector<std::string> names() const;
  /// Calls `reply` once, perhaps at once. A host that is away gives kUnavailable. Between near hosts, one that sends
  /// other messages but no answer gives kTimeout.
  void ask(const fs::PastQuestion& question, std::int64_t now_ms, Respond<fs::AnyPastCall> reply);

  /// Tells this host's room to the hosts in reach that do not know it.
  void tell_room(const PastRoom& room, std::int64_t now_ms);
  /// Takes the question `id` of another host, which tells its room. Returns `own`, as the answer.
  PastRoom swap_rooms(NodeId from, std::uint64_t id, const PastRoom& told, const PastRoom& own);
  /// Returns the near hosts, in reach or not.
  std::vector<PastOwner> near_hosts() const;

 private:
  struct Other {
    PastPeer peer;
    std::int64_t silent_until_ms = 0;
    std::optional<PastRoom> told;  // of this host
    PastRoom room;
    std::uint64_t room_id = 0;  // of its question that told the room last
    bool is_being_told = false;
    bool has_answered = false;  // since it last counted as up: the answer of a host that is back precedes that news
  };
  template <Endpoint E>
  void send(NodeId to, const fs::PastQuestion& question, std::int64_t now_ms, Respond<E> reply);

  PeerCalls& calls_;
  std::map<NodeId, Other> others_;
  bool is_near_ = false;
};

}  // namespace kinfs::daemon
