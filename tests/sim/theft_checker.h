// The checker for stolen hosts. It follows from outside which host must know of which theft:
//  - the host that has answered the report of a theft knows of it, for as long as it has its disk;
//  - a host that takes a message knows of all thefts that the sender knew of when it sent the message;
//  - a host that is started anew still knows of those that are on its disk.
// A host that knows of a theft sends nothing to the stolen host, and takes nothing from it.
#pragma once

#include <functional>
#include <map>
#include <set>
#include <string>

#include "cluster/core/message.h"

namespace kinfs::sim {

class TheftChecker {
 public:
  using Thefts = std::set<NodeId>;

  /// The host `at` has answered that `stolen` is shut out.
  void reported(NodeId stolen, NodeId at);
  /// Call it when a message leaves. Pass the result to took() if the receiver takes the message.
  Thefts sends(const cluster::Message& message);
  void took(NodeId from, NodeId to, const Thefts& known_to_sender);
  void started(NodeId host, const Bans& on_disk);
  void lost_disk(NodeId host) { reported_.erase(host); }

  std::function<void(const std::string&)> violation = [](const std::string&) {};
  Thefts stolen;  // these hosts never learn that they are out, so the world ends them with the other faults

 private:
  std::map<NodeId, Thefts> known_, reported_;
};

}  // namespace kinfs::sim
