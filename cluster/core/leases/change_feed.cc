#include "cluster/core/leases/change_feed.h"

#include <algorithm>
#include <utility>

namespace kinfs::cluster {
namespace {
constexpr std::int64_t kMostWaitMs = 4000;   // of a sole mount, for a change
constexpr std::int64_t kLeaseWaitMs = 500;   // of another mount
constexpr std::int64_t kMountGoneMs = 2000;  // after its last question or answer, on a roaming host
constexpr std::int64_t kMountForgottenMs = 3'600'000;
constexpr std::size_t kMostChanges = 65'536;
}  // namespace

bool ChangeFeed::works_alone() const {
  return ring_.placement.reading().roams(run_.config.self) && ring_.roams() && !disk_.dots.lacks_any();
}

bool ChangeFeed::is_sole(const Mount& mount) const {
  return works_alone() && std::ranges::all_of(mounts_, [&](const auto& entry) {
           const auto& other = entry.second;
           return &other == &mount || (!other.waiting && run_.now.mono_ms - other.asked_ms >= kMountGoneMs);
         });
}

/// The longest lease that a mount can get now. A change of members waits for the end of all leases.
std::int64_t ChangeFeed::lease_ms() const {
  if (!works_alone()) return holder_.current_for_ms();
  return ring_.placement.history().changing() ? 0 : kReadLeaseMs;
}

void ChangeFeed::answer(Mount& mount, Changes changes) {
  if (mount.waiting) net_.answer(run_.new_id(), *mount.waiting, std::move(changes));
  mount.waiting.reset();
  mount.asked_ms = run_.now.mono_ms;
}

void ChangeFeed::begin_anew(Mount& mount) {
  mount.before = std::max(mount.last() + 1, run_.new_id());
  mount.changes.clear();
  mount.has_gap = true;
}

void ChangeFeed::ask(const Asker& asker, const ChangesRequest& request) {
  disk_.changes.set_has_followers(this, true);
  auto& mount = mounts_[request.client];
  answer(mount, {});  // to a question over a connection that broke
  mount.waiting = asker;
  mount.asked_real_ms = run_.now.real_ms();
  mount.wants_lease = run_.config.leases ? std::optional(request.wants_lease) : std::nullopt;
  mount.wants_queue = request.wants_queue;
  if (mount.wants_lease == true) holder_.want();
  // A mount that is denied a new lease still trusts its old one.
  if (!request.wants_lease) mount.leased_until_ms = 0;
  if (mount.before == 0 || request.after < mount.before || request.after > mount.last()) {
    begin_anew(mount);
    mount.has_gap = request.after == 0 || !run_.bug(PlantedBug::kHideGap);
    return;
  }
  mount.changes.erase(mount.changes.begin(),
                      mount.changes.begin() + static_cast<std::ptrdiff_t>(request.after - mount.before));
  mount.confirmed = mount.before = request.after;
}

void ChangeFeed::collect() {
  for (const auto& change : disk_.changes.take_changed()) {
    for (auto& [client, mount] : mounts_) {
      if (client != change.writer) mount.changes.push_back(change.key);
      if (mount.changes.size() > kMostChanges) begin_anew(mount);
    }
  }
}

void ChangeFeed::go_on() {
  collect();
  for (auto& [client, mount] : mounts_) {
    if (mount.waiting) go_on(mount);
  }
  std::erase_if(mounts_, [this](const auto& entry) {
    const auto& mount = entry.second;
    return !mount.waiting && run_.now.mono_ms - mount.asked_ms > (mount.has_gap ? kMountGoneMs : kMountForgottenMs);
  });
  disk_.changes.set_has_followers(this, !mounts_.empty());
}

void ChangeFeed::go_on(Mount& mount) {
  const bool was_sole = std::exchange(mount.is_sole, is_sole(mount));
  if (!mount.is_sole && !mount.wants_lease) {
    begin_anew(mount);
    return answer(mount, {});
  }
  const auto count = std::min(mount.changes.size(), kMaxChangedRows);
  const bool wants = !mount.is_sole && mount.wants_lease == true;
  const auto for_ms = wants && count == mount.changes.size() ? lease_ms() : 0;
  const auto until_ms = for_ms == 0 ? 0 : run_.now.real_ms() + for_ms;
  const bool has_news =
      count > 0 || mount.has_gap || was_sole != mount.is_sole || until_ms >= mount.leased_until_ms + kReadRenewalMs / 2;
  if (!has_news && (wants || mount.is_sole)) {
    const auto most_ms =
        std::min(wants ? kLeaseWaitMs : kMostWaitMs, (mount.waiting->deadline_ms - mount.asked_ms) / 2);
    if (run_.now.mono_ms < mount.asked_ms + most_ms) return run_.rest.tick_by(mount.asked_ms + most_ms);
  }
  Changes out{mount.before + count, std::exchange(mount.has_gap, false)};
  for (std::size_t i = 0; i < count; ++i)
    out.rows.emplace_back(mount.changes[i].partition_key, mount.changes[i].sort_key);
  if (run_.bug(PlantedBug::kHideChanges) && count > 1) out.rows.pop_back();
  if (!mount.is_sole) out.lease_ms = static_cast<std::uint32_t>(for_ms == 0 ? 0 : until_ms - mount.asked_real_ms);
  mount.leased_until_ms = std::max(mount.leased_until_ms, until_ms);
  answer(mount, std::move(out));
}

bool ChangeFeed::has_leases() const {
  return std::ranges::any_of(mounts_, [this](const auto& entry) { return has_lease(entry.second); });
}

bool ChangeFeed::wants_queue() const {
  return std::ranges::any_of(mounts_, [](const auto& entry) { return entry.second.wants_queue; });
}

std::optional<ClientId> ChangeFeed::queue_owner() const {
  const auto follows = [this](const auto& entry) {
    return entry.second.is_sole ? is_sole(entry.second) : has_lease(entry.second);
  };
  if (std::ranges::count_if(mounts_, follows) != 1) return std::nullopt;
  const auto& [client, mount] = *std::ranges::find_if(mounts_, follows);
  if (!mount.wants_queue || mount.has_gap || (!works_alone() && !holder_.has_writes())) return std::nullopt;
  return client;
}

ChangeFeed::Marks ChangeFeed::unconfirmed(std::optional<ClientId> writer) {
  collect();
  Marks out;
  for (const auto& [client, mount] : mounts_) {
    if (client != writer && has_lease(mount) && mount.confirmed < mount.last()) out.emplace_back(client, mount.last());
  }
  return out;
}

bool ChangeFeed::waits_for(const Marks& marks) const {
  return std::ranges::any_of(marks, [this](const auto& mark) {
    const auto it = mounts_.find(mark.first);
    return it != mounts_.end() && has_lease(it->second) && it->second.confirmed < mark.second;
  });
}

}  // namespace kinfs::cluster
