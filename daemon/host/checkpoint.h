// Keeps the work that the upkeep has left on the disk, so that the next start need not read the store to find it.
//
// A checkpoint is written some seconds after the last change, and at the close. The store drops it with the next
// change (storage/disk/checkpoint.h). So only a crash in the middle of work leaves none. The start after that goes
// through all references, blocks and rows in the background. A checkpoint needs no sync: its loss costs no more.
//
// Threading: the thread of the node.
#pragma once

#include <cstdint>
#include <functional>
#include <optional>

#include "daemon/host/platform.h"
#include "daemon/host/service.h"

namespace kinfs::daemon {

/// The work that the watch over copies has left (copies/watch.h).
struct WatchState {
  cluster::UpkeepState::Files files;  // by tree_ref_prefix()
  std::uint64_t duty = 0;             // a digest of the partitions that the host owns
  static auto fields(auto& v) { return std::tie(v.files, v.duty); }
};

struct Checkpoint {
  cluster::UpkeepState upkeep;
  bool is_mended = false;  // the menders had nothing to look at
  std::uint64_t boot = 0;  // NodeMeta::boot of its run; old data may have the checkpoint of an earlier run
  WatchState copies = {};
  static constexpr int kFirstFields = 3;
  static auto fields(auto& v) { return std::tie(v.upkeep, v.is_mended, v.boot, v.copies); }

  /// Call it before the node starts. Returns nullopt if the store has no checkpoint that still holds.
  static std::optional<Checkpoint> read(const Store& store);
};

class CheckpointWriter : public Service {
 public:
  /// Make it after the node has started. `present` returns the state now, without Checkpoint::boot.
  CheckpointWriter(Store& store, Platform& platform, std::function<Checkpoint()> present);

  void saved(const Batch& batch) override;
  void tick() override;
  std::int64_t tick_ms() const override { return 500; }
  void close() override { write(/*is_last=*/true); }

 private:
  void write(bool is_last);

  Store& store_;
  Platform& platform_;
  const std::function<Checkpoint()> present_;
  const std::uint64_t boot_;
  std::int64_t changed_ms_;       // when the node last changed the store, or started
  std::int64_t due_ms_ = 0;       // of the next look
  std::int64_t earliest_ms_ = 0;  // of the next write
};

}  // namespace kinfs::daemon
