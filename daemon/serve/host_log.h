// Decides what the daemon's log says about other hosts: which ones come and go, join, leave, and are shut out.
//
// A host on a bad line may come and go every few seconds. The log has at most kMostLines such lines about one host in
// an hour, and then the state that the host has come to. An absence becomes a warning only when it lasts longer than a
// restart.
//
// Threading: the thread of the node.
#pragma once

#include <cstdint>
#include <functional>
#include <map>
#include <optional>
#include <set>
#include <string>
#include <utility>

#include "cluster/core/node.h"
#include "cluster/net/refusal_log.h"

namespace kinfs::daemon {

class HostLog {
 public:
  /// Writes one line to the log.
  using Write = std::function<void(bool is_warning, const std::string& line)>;
  /// `node` has started. Changes of members from before that are not logged.
  HostLog(const cluster::Node& node, Write write);
  /// Logs what has changed since the last call.
  void look(std::int64_t mono_ms);
  /// A message of `host` has come, or a request of one of its mounts was refused. Logs that if it is a former member.
  void heard(NodeId host, std::int64_t mono_ms);

  static constexpr int kMostLines = 20;
  static constexpr std::int64_t kRestartMinutes = 5;

 private:
  struct Presence {
    bool is_up = false;  // as the log says
    std::int64_t hour_began_ms = 0;
    int lines = 0;  // in that hour
    std::optional<std::int64_t> warning_due_ms;
    std::uint32_t format = kFormatNumber;
  };
  void look_at_presence(const cluster::PeerView& peer, std::int64_t mono_ms);
  void look_at_members();
  void remember_parts();

  const cluster::Node& node_;
  Write write_;
  std::map<NodeId, Presence> presence_;
  LayoutId layout_;
  std::map<NodeId, Role::Part> parts_;  // in `layout_`
  std::set<NodeId> banned_;
  cluster::RefusalLog refusals_;
};

}  // namespace kinfs::daemon
