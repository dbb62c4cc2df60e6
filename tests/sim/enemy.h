// Does harm to a simulated cluster at random moments: cuts off, kills and stops hosts, fills disks, turns clocks. What
// else it does follows from the options of the World.
#pragma once

#include <cstdint>

#include "sim/world.h"

namespace kinfs::sim {

class Enemy {
 public:
  /// `cuts_power`: may take what was not synced from a disk.
  explicit Enemy(World& world, bool cuts_power = true) : world_(world), cuts_power_(cuts_power) {}
  void run_until(std::int64_t end_us);
  /// From now on it harms only roaming hosts and their lines.
  void spare_near_hosts() { spares_near_hosts_ = true; }
  struct Kinds {
    bool cuts = true, crashes = true, pauses = true, full_disks = true;
    std::int64_t most_clock_error_ms = 7'200'000;  // 0: it sets no clock
  };
  void limit_to(Kinds kinds) { kinds_ = kinds; }
  /// Is told after a host has lost its power; may be empty.
  std::function<void(std::size_t host)> on_power_cut;
  /// Cuts a host off from all others for a while.
  void cut_off() { cut_off(some_host()); }
  /// Cuts the power of a host for a while.
  void cut_power() { crash(some_host(), /*power_cut=*/true); }

 private:
  void next();
  void strike();
  bool may_strike_with(double dice) const;
  void cut_off(std::size_t host);
  void crash(std::size_t host, bool power_cut);
  void lose_rows(std::size_t host);
  void lose_disk(std::size_t host);
  bool may_harm(std::size_t host) const { return !spares_near_hosts_ || world_.roams(host); }
  std::size_t any_host();
  std::size_t some_host();
  std::int64_t lasting() { return world_.between(200'000, 8'000'000); }

  World& world_;
  const bool cuts_power_;
  Kinds kinds_;
  bool spares_near_hosts_ = false;
  std::int64_t end_us_ = 0;
};

}  // namespace kinfs::sim
