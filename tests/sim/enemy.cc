#include "sim/enemy.h"

#include <fmt/format.h>

namespace kinfs::sim {

void Enemy::run_until(std::int64_t end_us) {
  end_us_ = end_us;
  if (world_.has_slow_disk()) {
    const auto host = any_host();
    const auto sync_ms = world_.between(100, world_.chance() < 0.5 ? 1500 : 5000);
    world_.trace(fmt::format("each sync of host{} takes {} ms", host + 1, sync_ms));
    world_.slow_disk(host, sync_ms * 1000);
  }
  next();
}

void Enemy::next() {
  world_.after(world_.between(300'000, 4'000'000), [this] {
    if (world_.now_us() >= end_us_) return;
    if (world_.disk_faults() && world_.chance() < 0.2) world_.back_up(some_host());
    if (world_.bit_flips() && world_.chance() < 0.5) world_.flip_a_bit(some_host());
    if (world_.bit_flips() && world_.chance() < 0.1) lose_rows(some_host());
    strike();
    next();
  });
}

void Enemy::cut_off(std::size_t host) {
  ++world_.faults.cuts;
  if (world_.has_trips() && world_.chance() < 0.6) {
    world_.begin_trip();
    return world_.after(2'000'000 + lasting(), [this] { world_.heal(); });
  }
  world_.trace(fmt::format("host{} is cut off", host + 1));
  world_.isolate(host);
  world_.after(lasting(), [this] { world_.heal(); });
}

bool Enemy::may_strike_with(double dice) const {
  if (dice < 0.40) return kinds_.cuts;
  if (dice < 0.76) return kinds_.crashes;
  if (dice < 0.86) return kinds_.pauses;
  return dice < 0.93 ? kinds_.full_disks : kinds_.most_clock_error_ms != 0;
}

void Enemy::strike() {
  const auto host = some_host();
  auto dice = world_.chance();
  for (int tries = 0; tries < 20 && !may_strike_with(dice); ++tries) dice = world_.chance();
  if (!may_strike_with(dice)) return;
  if (dice < 0.25) return cut_off(host);
  if (dice < 0.40) {
    const auto other = any_host();
    ++world_.faults.one_way_cuts;
    world_.trace(fmt::format("host{} -> host{} is cut", host + 1, other + 1));
    world_.cut(host, other);
    return world_.after(lasting(), [this] { world_.heal(); });
  }
  if (dice < 0.72) return crash(host, dice < 0.60);
  if (dice < 0.76) {  // everything at once
    const bool power = world_.chance() < 0.5;
    for (std::size_t h = 0; h < world_.hosts(); ++h) crash(h, power);
    return;
  }
  if (dice < 0.86) {
    world_.pause(host, true);
    return world_.after(world_.between(200'000, 3'000'000), [this, host] { world_.pause(host, false); });
  }
  if (dice < 0.93) {
    // A third of them fill all disks for a moment: then nobody takes over what one refuses.
    const bool all = world_.chance() < 0.33;
    for (std::size_t h = 0; h < world_.hosts(); ++h) {
      if ((all && may_harm(h)) || h == host) world_.fill_disk(h, true);
    }
    return world_.after(all ? world_.between(5'000, 400'000) : lasting(), [this, host, all] {
      for (std::size_t h = 0; h < world_.hosts(); ++h) {
        if (all || h == host) world_.fill_disk(h, false);
      }
    });
  }
  // Not together: a host with an old disk relies on a clock that claims to be set.
  if (world_.disk_faults()) return lose_disk(host);
  ++world_.faults.clock_jumps;
  world_.set_clock(host, world_.between(-kinds_.most_clock_error_ms, kinds_.most_clock_error_ms));
}

void Enemy::crash(std::size_t host, bool power_cut) {
  if (!may_harm(host)) return;
  const bool loses_power = power_cut && cuts_power_ && world_.up(host);
  world_.crash(host, loses_power);
  if (loses_power && on_power_cut) on_power_cut(host);
  world_.after(world_.between(50'000, 5'000'000), [this, host] { world_.restart(host); });
}

void Enemy::lose_rows(std::size_t host) {
  world_.lose_rows(host);
  if (!world_.up(host)) world_.after(world_.between(50'000, 2'000'000), [this, host] { world_.restart(host); });
}

void Enemy::lose_disk(std::size_t host) {
  const auto dice = world_.chance();
  world_.set_clock(host, 0);
  if (dice < 0.4) {
    world_.empty_disk(host);
  } else {
    world_.restore_disk(host);
    if (dice < 0.7 && !world_.up(host)) world_.restore_clock(host);
  }
  if (!world_.up(host)) world_.after(world_.between(50'000, 5'000'000), [this, host] { world_.restart(host); });
}

std::size_t Enemy::some_host() {
  for (;;) {
    if (const auto host = any_host(); may_harm(host)) return host;
  }
}

std::size_t Enemy::any_host() {
  return static_cast<std::size_t>(world_.between(0, static_cast<std::int64_t>(world_.hosts()) - 1));
}

}  // namespace kinfs::sim
