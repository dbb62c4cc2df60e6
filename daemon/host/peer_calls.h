// Sends commands to the daemons of other hosts, beside the node. A daemon that does not know the command refuses it.
//
// Threading: the loop's thread.
#pragma once

#include <functional>
#include <map>

#include "cluster/core/node.h"

namespace kinfs::daemon {

class PeerCalls {
 public:
  using Send = std::function<void(const cluster::Message&)>;
  /// Returns nullopt for a command that is not served here.
  using Serve = std::function<std::optional<cluster::Answer>(const cluster::AdminRequest&)>;
  PeerCalls(const cluster::Node& node, Send send, Serve serve)
      : node_(node), send_(std::move(send)), serve_(std::move(serve)) {}

  /// Returns the text of the answer. Fails with kUnavailable if none comes in time.
  Task<Result<std::string>> ask(NodeId host, cluster::AdminRequest command, std::uint32_t patience_ms);
  /// Returns whether the message was for this object.
  bool receive(const cluster::Message& message);
  void tick();
  /// Ends all calls, and each new one at once.
  void close();
  bool idle() const { return asked_.empty(); }

 private:
  struct Asked {
    std::int64_t until_ms = 0;
    Promise<cluster::Answer> answered;
  };
  const cluster::Node& node_;
  const Send send_;
  const Serve serve_;
  std::map<std::pair<NodeId, std::uint64_t>, Asked> asked_;
  std::uint64_t last_id_ = 0;
  bool is_closed_ = false;
};

}  // namespace kinfs::daemon
