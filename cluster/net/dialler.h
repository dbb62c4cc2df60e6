// The connections that this host makes to one peer.
//
// A connection outlives a gap in the line, since a new one takes five round trips. But TCP may then be silent for as
// long again as the gap was. So while a connection is stalled, a spare one is dialled, and carries the messages until
// the first moves again or breaks. A host that is away is dialled only while there are messages for it.
//
// The address that worked last gets a head start. Then all others are tried side by side, and the first one at which
// the peer proves its key wins. So a wrong address does no harm.
//
// Threading: the loop's thread.
#pragma once

#include <deque>
#include <functional>
#include <map>
#include <string>
#include <vector>

#include "cluster/net/event_loop.h"
#include "cluster/net/names.h"
#include "cluster/net/zmq_line.h"
#include "storage/model/records.h"

namespace kinfs::cluster {

class Dialler {
 public:
  /// All diallers of a transport share this, and it outlives them.
  struct Shared {
    EventLoop& loop;
    ZmqContext& context;
    const KeyPair& keys;
    std::uint64_t& dialled;                      // counts the connections that are made anew
    std::function<void()> lines_change = [] {};  // a connection has begun or ended
    Names names = {};
    std::size_t trials = 0;                   // that are open
    std::deque<const Dialler*> waiting = {};  // for room among these
  };
  /// Calls `ready` when a connection may have brought a message, or take one. `member.address` is tried for ever.
  Dialler(Shared& shared, Member member, std::function<void()> ready);
  ~Dialler() { shut(); }
  Dialler(const Dialler&) = delete;
  Dialler& operator=(const Dialler&) = delete;

  /// Dials for the first time. Fails with kRefused if the address is invalid.
  Result<void> start() { return open(line_); }
  /// Sets the address that the peer names as its own, and dials if that is new.
  void set_announced(const std::string& address);
  /// Sets the further addresses at which the peer may be.
  void set_learned(std::vector<std::string> addresses);
  /// There is a message for the peer.
  void want();
  /// Call it several times a second while there is traffic. `is_in_doubt`: another connection to the peer has stalled.
  void tick(bool has_messages, bool is_in_doubt);
  /// Closes all connections, and dials no more.
  void shut();

  /// Returns the connection that carries messages now.
  ZmqLine& carrier() { return is_stalled_ && spare_.stands() ? spare_ : line_; }
  /// Whether that one stands, and is not stalled.
  bool works() const { return is_stalled_ ? spare_.stands() : line_.stands(); }
  /// Whether the peer has said that this host is shut out, and no connection to it has stood since.
  bool is_refused() const { return is_refused_; }
  /// Returns the address that is dialled first.
  const std::string& address() const { return best_; }
  bool can_receive();
  /// Returns false if no connection has a message.
  bool receive(ZmqMessage& message);

 private:
  Result<void> open(ZmqLine& line);
  Result<void> watch(ZmqLine& line);
  void close(ZmqLine& line);
  void dial(ZmqLine& line);
  void look_at_monitors();
  void keep_spare(bool is_in_doubt);
  void reopen_if_lost();
  bool takes_turn(bool is_due);
  void search();
  void begin_trial(const std::string& address);
  void look_at_trials();
  ZmqLine end_trial(const std::string& address);

  Shared& shared_;
  const Member member_;
  const std::function<void()> ready_;
  std::string announced_, best_;
  std::vector<std::string> learned_;
  ZmqLine line_, spare_;
  std::map<std::string, ZmqLine> trials_;  // by numeric address
  bool is_stalled_ = false;                // line_, at the last tick
  bool is_wanted_ = false;                 // since it was last dialled
  bool is_shut_ = false;
  bool is_refused_ = false;
  std::int64_t stalled_ms_ = 0, dialled_ms_ = 0, next_search_ms_ = 0, search_pause_ms_ = 0;
};

}  // namespace kinfs::cluster
