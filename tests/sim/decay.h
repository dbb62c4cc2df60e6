// Takes copies away, for mixed_workload.h: blocks rot, disks are replaced, and hosts leave.
//
// While the programs work, it harms one host, and takes only what a second one has. So all promises must still hold.
// After these have been judged, it destroys last copies too, and copy_checker.h judges.
//
// Threading: none; everything happens in the events of the World.
#pragma once

#include "sim/disk_truth.h"
#include "sim/mount.h"

namespace kinfs::sim {

class Decay {
 public:
  struct Kinds {
    bool rot = false, new_disks = false, leaves = false;
    std::int64_t clock_ms = 0;  // no clock is ever further ahead
  };
  /// The first `mounted` hosts have mounts, and so do not leave while the programs work.
  Decay(World& world, Kinds kinds, std::size_t mounted);

  /// Returns the host that is to leave while the programs work.
  std::optional<std::size_t> leaver() const { return leaver_; }
  /// Begins the harmless faults. `on_new_disk` is told before that host starts again.
  void begin(std::int64_t end_us, std::function<void(std::size_t host)> on_new_disk);
  /// Whether a host has yet to leave.
  bool is_busy() const { return leaver_ && !world_.gone(*leaver_); }
  /// Call these two for all hosts from begin() on.
  void saved(std::size_t host, const Batch& batch);
  void lost_power(std::size_t host);

  /// The last phase. All hosts must run, and reach each other. It writes some files through `mount`, and ends it.
  void finish(SimMount& mount);

 private:
  template <class Range>
  auto any_of(const Range& all) {
    return *std::next(all.begin(), world_.between(0, std::ssize(all) - 1));
  }
  HostSet near_hosts_but(std::size_t host) const;
  bool has_spare(const BlockKey& key) const;
  bool is_disk_spare() const;
  void rot_spare_blocks();
  void replace_spare_disk();
  Task<bool> hand_history_over(std::size_t host);
  Task<Unit> leave(std::size_t host);
  void dismiss(std::size_t host);

  void write_photos(SimMount& mount);
  void rot_but_on(const TrueFile::Block& block, const HostSet& spared);
  void rot_files();
  void make_room_for(std::size_t leaver);
  void remove_host();
  void replace_any_disk();
  void await_copying();
  void check();

  World& world_;
  const Kinds kinds_;
  std::optional<std::size_t> leaver_;
  std::size_t frail_ = 0;
  std::int64_t end_us_ = 0;
  bool is_finishing_ = false;
  std::function<void(std::size_t host)> on_new_disk_;
  std::map<std::pair<RowKey, EventId>, HostSet> histories_;  // the hosts that have stored each version
};

}  // namespace kinfs::sim
