// Runs a Node on an event loop. It gives the node one input, then carries out the effects in order, then gives the
// next.
//
// Invariants:
//  - A Save is in the store before any later effect is sent or answered.
//  - When a Save or SaveBlock fails, the later effects of its origin in that round are skipped, and the node is told
//    before any other input. Other origins of the round go on.
//  - A sync() that began before a token was asked for does not complete that token.
//  - A sync() that the store puts off (Errc::kBusy) is repeated.
//  - After a failed sync() nothing is confirmed any more. The kernel may have dropped the pages that it could not
//  write,
//    so a second attempt would succeed without writing them. The daemon ends, and comes back as after a crash.
//
// Threading: everything runs on the loop's thread, but store.sync() on a thread that the Runner owns.
#pragma once

#include <condition_variable>
#include <cstdint>
#include <functional>
#include <memory>
#include <mutex>
#include <thread>
#include <vector>

#include "cluster/core/node.h"
#include "cluster/net/event_loop.h"
#include "storage/disk/store.h"

namespace kinfs::daemon {

/// The receivers of effects that leave the process.
struct Outputs {
  std::function<void(const cluster::Message&)> send;
  std::function<void(std::uint64_t client, cluster::Answer answer)> reply;
  /// The hosts to speak with from now on.
  std::function<void(const std::vector<Member>&)> members;
  /// Called once, on the loop's thread, when the store cannot be trusted any more.
  std::function<void(const Error&)> fatal;
  /// The store has taken the batch. Must not call the node, which is in the middle of its effects.
  std::function<void(const Batch&)> saved = {};
  /// Applies a batch in place of the store, and may add to it. Must not call the node either.
  std::function<Result<void>(Batch&)> apply = {};
};

/// Saves that failed since start. Those for want of room end by themselves when there is room again.
struct FailedSaves {
  std::uint64_t all = 0;
  std::uint64_t for_room = 0;
  std::int64_t last_for_room_ms = -1;  // mono_ms
};

struct SaveFailure {
  std::uint64_t origin = 0;
  Error error;
};

/// Syncs in groups: one store.sync() covers all tokens of one round of the loop. While it runs, further tokens gather
/// for the next one.
class SyncThread {
 public:
  /// Calls `done` on the loop's thread after each sync, with its tokens in the order of ask().
  SyncThread(cluster::EventLoop& loop, Store& store,
             std::function<void(std::vector<std::uint64_t>, Result<void>)> done);
  /// Does not sync the tokens that still wait.
  ~SyncThread();
  /// On the loop's thread.
  void ask(std::uint64_t token);

 private:
  void run();

  bool hand_over();

  cluster::EventLoop& loop_;
  Store& store_;
  std::function<void(std::vector<std::uint64_t>, Result<void>)> done_;
  std::vector<std::uint64_t> asked_;                            // in this round; the loop's
  std::shared_ptr<bool> alive_ = std::make_shared<bool>(true);  // the loop's hooks outlive this
  std::mutex mutex_;
  std::condition_variable wake_;
  std::vector<std::uint64_t> waiting_;
  bool stop_ = false;
  std::thread thread_;
};

/// Carries out one round of effects. `ask_sync` gets the tokens. Returns the first failure of each origin that failed,
/// in their order.
std::vector<SaveFailure> carry_out(std::vector<cluster::Effect> effects, Store& store, const Outputs& outputs,
                                   const std::function<void(std::uint64_t)>& ask_sync);

class Runner {
 public:
  /// The loop, the node and the store must outlive the Runner.
  Runner(cluster::EventLoop& loop, cluster::Node& node, Store& store, Outputs outputs);

  /// Starts the node and carries out its first effects. Fails when a Save among them fails.
  Result<void> start();
  void receive(cluster::Message message);
  /// Outputs::reply gets the answer and `client`, unless `ttl_ms` passes first.
  void request(std::uint64_t client, cluster::Request request, std::uint32_t ttl_ms);
  void tick();

  static cluster::Time now();
  static constexpr std::int64_t kTickMs = 10;
  const FailedSaves& failed_saves() const { return failed_saves_; }

 private:
  void drain();
  void on_synced(std::vector<std::uint64_t> tokens, Result<void> outcome);

  cluster::Node& node_;
  Store& store_;
  Outputs outputs_;
  FailedSaves failed_saves_;
  std::vector<std::uint64_t> put_off_;  // tokens of a sync() that waits for room on the disk
  std::int64_t put_off_ms_ = 0;         // mono_ms, when the first of them was put off
  bool was_put_off_ = false;            // whether the last sync() was
  std::int64_t last_report_ms_ = -1;  // of a failed save; a full disk fails thousands of times a second
  bool broken_ = false;
  SyncThread sync_;
};

}  // namespace kinfs::daemon
