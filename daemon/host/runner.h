// Runs a Node on a Platform. It gives the node one input, then carries out the effects in order, then gives the next.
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
// Threading: the thread of the host.
#pragma once

#include <cstdint>
#include <functional>
#include <vector>

#include "cluster/core/node.h"
#include "daemon/host/platform.h"
#include "storage/disk/store.h"

namespace kinfs::daemon {

/// The receivers of the effects that stay in the host. They must not call the node, which is in the middle of its
/// effects.
struct Outputs {
  /// Applies a batch to the store, and may add to it.
  std::function<Result<void>(Batch&)> apply;
  std::function<void(std::uint64_t client, cluster::Answer answer)> reply;
  std::function<void(const BlockKey&)> block_saved = [](const BlockKey&) {};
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

/// Carries out one round of effects. Returns the first failure of each origin that failed, in their order.
std::vector<SaveFailure> carry_out(std::vector<cluster::Effect> effects, Store& store, Platform& platform,
                                   const Outputs& outputs);

class Runner {
 public:
  /// The node, the store and the platform must outlive the Runner.
  Runner(cluster::Node& node, Store& store, Platform& platform, Outputs outputs)
      : node_(node), store_(store), platform_(platform), outputs_(std::move(outputs)) {}

  /// Starts the node and carries out its first effects. Fails when a Save among them fails.
  Result<void> start();
  void receive(cluster::Message message);
  /// Outputs::reply gets the answer and `client`, unless `ttl_ms` passes first.
  void request(std::uint64_t client, cluster::Request request, std::uint32_t ttl_ms, bool is_for_program = false);
  void tick();
  /// Ends Platform::sync() for these tokens.
  void synced(std::vector<std::uint64_t> tokens, Result<void> outcome);

  const FailedSaves& failed_saves() const { return failed_saves_; }

 private:
  void drain();
  cluster::Time now() { return platform_.now(); }

  cluster::Node& node_;
  Store& store_;
  Platform& platform_;
  Outputs outputs_;
  FailedSaves failed_saves_;
  std::vector<std::uint64_t> put_off_;  // tokens of a sync() that waits for room on the disk
  std::int64_t put_off_ms_ = 0;         // mono_ms, when the first of them was put off
  bool was_put_off_ = false;            // whether the last sync() was
  std::int64_t last_report_ms_ = -1;    // of a failed save; a full disk fails thousands of times a second
  bool broken_ = false;
};

}  // namespace kinfs::daemon
