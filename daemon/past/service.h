// Answers the questions of mounts about the history (fs/past/records.h), and passes on those for other hosts. Hosts
// also tell each other how much room they give to the blocks of the past. Nothing is sent below format level 2, where a
// member may not know these questions.
//
// Threading: the thread of the node.
#pragma once

#include <functional>

#include "cluster/client/client.h"
#include "cluster/core/node.h"
#include "daemon/past/history.h"
#include "fs/rows/env.h"

namespace kinfs::daemon {

class PastService {
 public:
  using Send = std::function<void(const cluster::Message&)>;
  using Reply = std::function<void(cluster::Answer)>;
  PastService(History& history, cluster::Node& node, Client& client, fs::Env& env, Send send)
      : history_(history), node_(node), client_(client), env_(env), send_(std::move(send)) {}

  static bool is_question(const cluster::Request& request);
  /// Takes such a request of this host. Calls `reply` once, perhaps later; with kUnavailable if a host is silent.
  void ask(const cluster::Request& request, const Reply& reply);
  /// Returns false if the message is for the node.
  bool receive(const cluster::Message& message);
  /// Call it several times a second, unless idle().
  void tick();
  bool idle() const { return asked_.empty() && !is_trimming_; }

 private:
  struct Asked {
    NodeId host{};
    std::int64_t until_ms = 0;
    Reply reply;
  };
  struct Other {
    std::string name;
    bool is_up = false;
    std::int64_t silent_until_ms = 0;
    std::optional<std::uint64_t> told;  // of this host's room
    std::uint64_t room = UINT64_MAX;
  };

  Result<Bytes> answer(const fs::PastQuestion& question);
  Task<Result<Bytes>> fetch_orders();
  void send(NodeId to, const fs::PastQuestion& question, Reply reply);
  void look_at_others();
  void tell_room(NodeId to, Other& other);
  std::uint64_t room_for_others() const;

  History& history_;
  cluster::Node& node_;
  Client& client_;
  fs::Env& env_;
  const Send send_;
  std::map<std::uint64_t, Asked> asked_;
  std::uint64_t last_id_ = static_cast<std::uint64_t>(env_.wall_ns()) | 1ULL << 63;  // apart from the node's ids
  std::map<NodeId, Other> others_;
  std::int64_t next_ms_ = 0;
  bool is_trimming_ = false;
  bool may_lack_orders_ = false;
};

}  // namespace kinfs::daemon
