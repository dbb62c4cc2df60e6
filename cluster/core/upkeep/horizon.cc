#include "cluster/core/upkeep/horizon.h"

#include <algorithm>
#include <limits>

namespace kinfs::cluster {
namespace {
constexpr std::int64_t kStepsPerLag = 10;
constexpr std::int64_t kDiskAwakeMs = 3000;      // after a save
constexpr std::int64_t kMaxLimitMs = 1ll << 44;  // no clock that anybody has set
}  // namespace

void Horizon::start() {
  durable_ = disk_.dots.horizon();
  // Not from the hybrid clock, which is ahead for ever where the wall clock once was.
  if (!disk_.dots.nothing_lost()) guess_ = behind(Hlc::from_ms(run_.now.wall_ms));
  // Those that were given during a change of members may be on the disk before the limit over them.
  for (Shard shard = 0; shard < kShards; ++shard) learned_ = std::max(learned_, disk_.dots.floor(shard));
  give_dates();
}

Hlc Horizon::behind(Hlc clock) const {
  const std::int64_t lag_ms = run_.config.reap_after_ms;
  return lag_ms == 0 ? Hlc{} : Hlc::from_ms(std::max<std::int64_t>(0, clock.physical_ms() - lag_ms));
}

void Horizon::clock_of(NodeId node, Hlc clock) {
  auto& known = clocks_[node];
  if (clock > known.clock) known = {clock, run_.now.real_ms()};
}

std::int64_t Horizon::time_ms() const {
  std::vector<std::int64_t> all{run_.now.wall_ms};
  for (const auto& [node, heard] : clocks_) {
    all.push_back(heard.clock.physical_ms() + run_.now.real_ms() - heard.real_ms);
  }
  // Takes the earlier of two, so that a clock that is ahead does not win.
  const auto middle = all.begin() + static_cast<std::ptrdiff_t>((all.size() - 1) / 2);
  std::nth_element(all.begin(), middle, all.end());
  return run_.now.wall_ms - *middle > HlcClock::kMaxAheadMs ? *middle : run_.now.wall_ms;
}

Hlc Horizon::candidate() const {
  // Hybrid clocks are ahead of it after a start, and a disk that is new or an older one knows of the wall clock alone.
  Hlc least = behind(Hlc::from_ms(run_.now.wall_ms));
  // Two laptops may never meet. The horizon of any member is behind the clocks of both.
  Hlc highest;
  for (const auto& [node, horizon] : horizons_) highest = std::max(highest, horizon);
  for (const auto node : ring_.placement.hosts()) {
    if (node == run_.config.self) continue;
    const auto heard = clocks_.contains(node) ? behind(clocks_.at(node).clock) : Hlc{};
    least = std::min(least, ring_.peers.healthy(node) ? heard : std::max(heard, highest));
  }
  return least;
}

/// Others may have floors above what a put made now would get for its clock: to forget that with a restart, while they
/// are away, would have them take that put for removed long ago.
bool Horizon::is_ahead() const {
  return learned_ > std::max(disk_.dots.horizon(), behind(Hlc::from_ms(run_.now.wall_ms)));
}

void Horizon::tick() {
  give_dates();
  const std::int64_t lag_ms = run_.config.reap_after_ms;
  if (lag_ms == 0) return;
  const auto now_ms = run_.now.mono_ms;
  const auto step_ms = std::max<std::int64_t>(1, lag_ms / kStepsPerLag);
  if (effects_.saved_in() > std::exchange(looked_in_, run_.round()) || effects_.saved_in() == run_.round()) {
    saved_ms_ = now_ms;
    to_pass_ = std::min(run_.clock.last(), Hlc::from_ms(run_.now.wall_ms + lag_ms));
  }
  const bool is_urgent = is_ahead();
  const bool joins_saves = now_ms - saved_ms_ <= std::min(kDiskAwakeMs, step_ms) && now_ms - raised_ms_ >= step_ms;
  if (now_ms < next_ms_ && !is_urgent && !joins_saves) return;
  next_ms_ = now_ms + step_ms;
  const auto& hosts = ring_.placement.hosts();
  std::erase_if(horizons_, [&](const auto& known) { return !hosts.contains(known.first); });
  std::erase_if(clocks_, [&](const auto& known) { return !hosts.contains(known.first); });
  const auto& history = ring_.placement.history();
  // The learned limit counts while the members change too, and for a host that is only joining.
  if (history.changing() || !history.is_member(run_.config.self)) return raise_limit(learned_);
  if (hosts.size() <= ring_.placement.head().replicas()) reached(to_reach());
  const auto limit = std::max({candidate(), disk_.dots.horizon(), learned_});
  const bool passes_last_save = durable_ < to_pass_ && to_pass_ <= limit && !run_.bug(PlantedBug::kStopHorizon);
  if (is_urgent || joins_saves || passes_last_save) return raise_limit(limit);
  // Others may wait for this horizon. It goes no further than theirs, or they would follow it in turn.
  if (durable_ <= behind(limit)) raise_limit(learned_);
}

/// A limit may be ahead of all others' clocks, where this one's is: then what others write would be forgotten.
Hlc Horizon::to_reach() const {
  return disk_.store.hint_count(kJournal) == 0 ? std::min(durable_, candidate()) : Hlc{};
}

void Horizon::look_begins() { look_from_ = to_reach(); }

void Horizon::raise_limit(Hlc limit) {
  if (limit <= durable_) return;
  raised_ms_ = run_.now.mono_ms;
  const auto origin = run_.new_id();
  effects_.save(origin, {.meta = disk_.dots.with_horizon(this, limit)});
  effects_.after_sync(origin, [this, limit] { durable_ = std::max(durable_, limit); });
}

void Horizon::look_found(Hlc oldest) {
  if (look_from_ && oldest <= *look_from_) look_from_.reset();
}

void Horizon::look_ended(bool to_the_end) {
  const auto from = std::exchange(look_from_, std::nullopt);
  if (from && to_the_end) reached(*from);
}

void Horizon::reached(Hlc clock) {
  auto& own = horizons_[run_.config.self];
  own = std::max(own, clock);
}

void Horizon::add_to(Gossip& gossip) const {
  gossip.horizons.assign(horizons_.begin(), horizons_.end());
  gossip.limit = run_.bug(PlantedBug::kKeepLimit) ? Hlc{} : std::max(disk_.dots.horizon(), learned_);
  // Floors do not wait for the horizon of a host that is no member.
  gossip.covers_all_floors = can_date_ && ring_.placement.history().is_member(run_.config.self);
  gossip.dates_sum = disk_.dots.dates().sum();
}

void Horizon::give_dates() {
  const auto self = run_.config.self;
  // The limit of any member is above all floors, unless that member was restored too.
  can_date_ = can_date_ || run_.bug(PlantedBug::kDateByClock) ||
              (ring_.placement.head().id().number != 0 && std::ranges::includes(limits_from_, ring_.placement.hosts()));
  if (!can_date_ || dated_sum_ == disk_.dots.dates().sum() || run_.bug(PlantedBug::kGiveNoDates)) return;
  auto date = std::max(run_.next_clock(), Hlc{limit().value + 1});
  if (run_.bug(PlantedBug::kDateBelowLimit)) date = Hlc::from_ms(run_.now.wall_ms);
  std::vector<DotDates::Range> dated;
  for (const auto& range : disk_.dots.dates().ranges()) {
    if (range.dots.key == self && range.date == DotDates::kNone) dated.push_back({range.dots, date});
  }
  disk_.dots.add_dates(this, dated);
  dated_sum_ = disk_.dots.dates().sum();
}

void Horizon::heard(NodeId from, const Gossip& gossip, Hlc clock) {
  if (gossip.is_whole()) limits_from_.insert(from);
  // Floors may still rise to a horizon of this node's former life that the sender has not heard. That lies behind the
  // sender's clock. So do the floors that have risen since the sender was excused, if it does not know of that yet.
  const bool is_behind = Hlc::from_ms(run_.now.wall_ms) <= behind(clock);
  can_date_ |= (gossip.covers_all_floors && !is_behind) || run_.bug(PlantedBug::kTrustAnyLimit);
  disk_.dots.add_dates(this, gossip.dates.ranges());
  // Whatever the sender's clock is: it may have the floors of another, which was ahead.
  if (gossip.limit.physical_ms() < kMaxLimitMs) learned_ = std::max(learned_, gossip.limit);
  for (const auto& [node, horizon] : gossip.horizons) {
    if (horizon > clock) continue;
    guess_ = {};
    learned_ = std::max(learned_, horizon);
    if (node == run_.config.self || !ring_.placement.hosts().contains(node)) continue;
    auto& known = horizons_[node];
    known = std::max(known, horizon);
    if (node == from && horizon != Hlc{}) first_told_.try_emplace(node, known);
  }
}

bool Horizon::has_risen(NodeId node) const {
  return first_told_.contains(node) && horizons_.contains(node) && horizons_.at(node) > first_told_.at(node);
}

Hlc Horizon::least() const {
  Hlc least{std::numeric_limits<std::uint64_t>::max()};
  for (const auto node : ring_.placement.hosts()) {
    const auto it = horizons_.find(node);
    least = std::min(least, it == horizons_.end() ? Hlc{} : it->second);
  }
  return least;
}

}  // namespace kinfs::cluster
