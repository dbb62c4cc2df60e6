// Stands between the node and the transport, for `kinfs pause` and `kinfs limit`. The node sees a cut or a thin line,
// and copes as it does with a real one. The settings lie in the data directory, so a restart does not use up a metered
// line.
//
// Limits hold only if one of the two hosts roams. Near hosts wait for each other, and would take a slow one for dead.
//
// Threading: the loop's thread.
#pragma once

#include <map>
#include <string>
#include <vector>

#include "daemon/base/status.h"
#include "daemon/serve/rate_limit.h"

namespace kinfs::daemon {

class Line {
 public:
  struct Ends {
    std::function<void(const cluster::Message&)> send;
    std::function<void(cluster::Message)> receive;
    std::function<bool(NodeId)> is_far;
    std::function<void()> changed;  // a pause has begun or ended
  };
  /// Logs and ignores settings that cannot be read.
  Line(const std::string& data_dir, Ends ends);

  void send(const cluster::Message& message);
  void receive(cluster::Message message);
  /// Call it every few milliseconds unless idle(), and else once a second.
  void tick();
  bool is_paused() const { return is_paused_; }
  bool idle() const { return out_.idle() && in_.idle(); }

  /// Takes words NAME=NUMBER: "send" and "receive" in bytes a second, and "pause" as the Unix time of its end, or -1
  /// for no end. 0 turns each off. Returns once they are on disk. Fails with kInvalid, and then changes nothing; or
  /// with kIo, and then they hold until the daemon ends.
  Result<void> set(const std::vector<std::string>& words);
  /// Sets the pause and the limits in Status::line. A pause is a problem.
  void report(Status& status) const;

 private:
  Result<void> take_settings(const std::vector<std::string>& words);
  bool should_pause() const;

  std::string file_;
  Ends ends_;
  std::map<std::string, std::int64_t> settings_{{"pause", 0}, {"send", 0}, {"receive", 0}};
  bool is_paused_ = false;
  RateLimit out_{ends_.send}, in_{ends_.receive};
};

}  // namespace kinfs::daemon
