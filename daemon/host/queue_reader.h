// The daemon's end of the queue of a mount (cluster/queue/put_queue.h). It opens the queue while the node allows that,
// gives its puts to the node in their order, and lets requests wait for them.
//
// A put that the disk refuses stays in the queue, and is tried again. Meanwhile all other puts fail with its error.
//
// Threading: the thread of the host. No call may come while the node is in the middle of its effects.
#pragma once

#include <cstdint>
#include <functional>
#include <list>
#include <memory>
#include <optional>

#include "cluster/queue/put_queue.h"
#include "daemon/host/commands.h"
#include "daemon/host/platform.h"

namespace kinfs::daemon {

class QueueReader {
 public:
  /// Gives a request to the node. The reply comes once, perhaps before the call returns.
  using Ask = std::function<void(cluster::Request, Reply)>;
  /// Gets an error if a put that it has waited for is stuck, and else whether one was degraded. It may call the host.
  using Then = std::function<void(Result<bool>)>;
  /// The conditions that a caller can wait for. Each is about the puts that are in the queue now.
  enum class Until : std::uint8_t {
    kTaken,     // the store has them
    kClosed,    // the same, and no more are added, so the node may make dots
    kDone,      // W owners have them
    kDoneSoon,  // the same, but they may gather until the next tick
    kGivenUp,   // they are done, and no more are added
  };

  /// `last`: the queue of the last run, if the store has lost nothing since. `node` and `platform` must outlive this.
  QueueReader(cluster::Node& node, Platform& platform, Ask ask, std::shared_ptr<cluster::PutQueue> last,
              cluster::PlantedBug bug);

  /// Returns true if the condition holds now. go_on() must follow.
  bool reaches(Until until);
  /// Calls `then` from a later go_on().
  void wait(Until until, Then then);
  /// Call it after each input of the node.
  void go_on();
  /// Call it before each tick of the node.
  void tick();
  /// Closes the queue for good.
  void stop();
  /// Returns the mount that the queue belongs to, if there is a queue.
  std::optional<ClientId> owner() const { return queue_ ? std::optional(queue_->owner()) : std::nullopt; }
  /// Whether no put and no caller waits.
  bool idle() const { return waiting_.empty() && (!queue_ || queue_->done() == queue_->state().head); }

 private:
  using Position = cluster::PutQueue::Position;
  struct Waiting {
    Until until;
    Position end;
    std::uint64_t degraded;  // degraded_ when it began
    Then then;
  };
  bool holds(Until until, Position end) const;
  void take();
  void answered(Position end, const cluster::Answer& answer);
  void flush();
  bool release_one();
  void offer(bool renews);

  cluster::Node& node_;
  Platform& platform_;
  const Ask ask_;
  const cluster::PlantedBug bug_;
  std::shared_ptr<cluster::PutQueue> queue_;
  Position taken_ = 0;
  bool is_asking_ = false;    // the node has a put, and has not answered
  bool has_asked_ = false;    // since the last flush began
  bool is_flushing_ = false;  // see cluster/core/rows/stream.h
  std::optional<Error> stuck_;
  std::int64_t retry_ms_ = 0;
  std::uint64_t degraded_ = 0;  // counts such answers
  std::uint64_t next_dot_ = 0;  // that the open queue has not used, as far as its puts are taken
  std::list<Waiting> waiting_;
  bool is_busy_ = false, is_stopped_ = false;
};

}  // namespace kinfs::daemon
