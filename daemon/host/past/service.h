// Answers the questions of mounts about the history (fs/past/records.h), and passes on those for other hosts. Hosts
// also tell each other how much room they give to the blocks of the past. Nothing is sent below format level 2, where a
// member may not know these questions.
//
// Threading: the thread of the node.
#pragma once

#include <functional>

#include "cluster/client/client.h"
#include "cluster/core/node.h"
#include "daemon/host/past/history.h"
#include "daemon/host/past/peers.h"
#include "fs/rows/env.h"

namespace kinfs::daemon {

class PastService {
 public:
  using Send = std::function<void(const cluster::Message&)>;
  using Reply = std::function<void(cluster::Answer)>;
  using NamesOf = std::function<std::vector<fs::NamePlace>(const fs::DirectoryId&)>;
  PastService(History& history, cluster::Node& node, Client& client, fs::Env& env, Send send, NamesOf names_of)
      : history_(history),
        node_(node),
        client_(client),
        env_(env),
        send_(std::move(send)),
        names_of_(std::move(names_of)) {}

  static bool is_question(const cluster::Request& request);
  /// Takes such a request of this host. Calls `reply` once, perhaps later; see PastPeers::ask.
  void ask(const cluster::Request& request, const Reply& reply);
  /// Returns false if the message is for the node.
  bool receive(const cluster::Message& message);
  /// Call it several times a second, unless idle().
  void tick();
  bool idle() const { return peers_.idle() && !is_trimming_; }

 private:
  Result<Bytes> answer(const fs::PastQuestion& question);
  Task<Result<Bytes>> fetch_orders();
  void send(NodeId to, std::uint64_t id, const Bytes& question);
  void look_at_others();
  bool may_send() const { return node_.format_level() >= FormatLevel::kComplete; }
  PastRoom room_for_others() const;

  History& history_;
  cluster::Node& node_;
  Client& client_;
  fs::Env& env_;
  const Send send_;
  const NamesOf names_of_;
  // The highest bit keeps these ids apart from the node's.
  PastPeers peers_{static_cast<std::uint64_t>(env_.wall_ns()) | 1ULL << 63, std::bind_front(&PastService::send, this)};
  std::int64_t next_ms_ = 0;
  bool is_trimming_ = false;
  bool may_lack_orders_ = false;
};

}  // namespace kinfs::daemon
