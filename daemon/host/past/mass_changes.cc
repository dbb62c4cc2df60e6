#include "daemon/host/past/mass_changes.h"

#include <algorithm>

#include "fs/format/links.h"

namespace kinfs::daemon {
namespace {

constexpr std::size_t kMostMassChanges = 8;
constexpr std::size_t kMostNamesOfBurst = 100'000;
constexpr std::int64_t kMassChangeShownNs = 3 * fs::kDayNs;

}  // namespace

void MassChanges::add(const PastArrival& arrival) {
  const auto& record = arrival.record;
  if (arrival.changed_by.empty()) return;
  const auto went_ns = std::min(record.went_ns, record.received_ns);
  const auto name = std::hash<Bytes>()(Bytes(bytes_view(arrival.directory)) + record.name) +
                    (record.fate == fs::Fate::kRemoved ? 1 : 0);
  auto& burst = bursts_[arrival.changed_by];
  auto& change = burst.change;
  // The command that undoes it must name a time at which the files were there.
  const bool is_newer = !burst.is_mass() && !burst.names.contains(name) && arrival.mtime_ns > change.began_ns &&
                        record.fate != fs::Fate::kMoved;
  if (is_newer || went_ns > change.ended_ns + fs::kRemovalPauseNs || went_ns < change.began_ns - fs::kRemovalPauseNs) {
    auto before = std::exchange(burst, {{arrival.changed_by, went_ns}});
    if (before.is_mass()) ended_.push_back(std::move(before));
  }
  // A log that grows all the time must not make one burst of a whole day.
  if (burst.names.contains(name)) return;
  if (burst.names.size() < kMostNamesOfBurst) burst.names.insert(name);
  change.began_ns = std::min(change.began_ns, went_ns);
  change.ended_ns = std::max(change.ended_ns, went_ns);
  // The names of a linked file count for its removal.
  if (fs::may_be_directory(record.version.value) ||
      (record.name == fs::kBodyName && record.fate != fs::Fate::kReplaced))
    return;
  const bool is_first_name = change.moved == 0 || record.fate == fs::Fate::kMoved;
  if (is_first_name && !burst.is_mass()) change.sample = {{arrival.directory, record.name}};
  ++(record.fate == fs::Fate::kMoved     ? change.moved
     : record.fate == fs::Fate::kRemoved ? change.removed
                                         : change.overwritten);
  if (burst.directories.size() < kMostNamesOfBurst) burst.directories.insert(arrival.directory);
}

void MassChanges::restored(const fs::NamePlace& place) {
  const auto is_undone = [&](const fs::MassChange& one) { return one.sample.place == place; };
  has_changed_ |= std::erase_if(all_, is_undone) != 0;
  std::erase_if(bursts_, [&](const auto& one) { return is_undone(one.second.change); });
}

void MassChanges::publish(Burst& burst, const WayTo& way_to) {
  if (!burst.is_mass() || burst.directories.empty()) return;
  auto& change = burst.change;
  for (const auto& id : std::exchange(burst.directories, {})) {
    auto way = way_to(id);
    if (change.way.empty()) change.way = way;
    const auto fork =
        std::ranges::mismatch(change.way, way, {}, &fs::DirectoryName::place, &fs::DirectoryName::place).in1;
    if (fork != change.way.begin()) change.way.erase(fork, change.way.end());
  }
  std::erase_if(all_, [&](const fs::MassChange& one) {
    return one.host == change.host && one.began_ns >= change.began_ns && one.ended_ns <= change.ended_ns;
  });
  if (all_.size() >= kMostMassChanges) all_.erase(all_.begin());
  if (!change.way.empty()) all_.push_back(change);
  has_changed_ = true;
}

bool MassChanges::update(const WayTo& way_to, std::int64_t wall_ns) {
  for (auto& burst : std::exchange(ended_, {})) publish(burst, way_to);
  for (auto& [host, burst] : bursts_) publish(burst, way_to);
  // A laptop may bring a change that is weeks old, so the days count from now.
  for (auto& one : all_) one.noticed_ns = one.noticed_ns == 0 ? wall_ns : one.noticed_ns;
  has_changed_ |= std::erase_if(all_, [&](const auto& one) {
                    return std::abs(wall_ns - one.noticed_ns) > kMassChangeShownNs;
                  }) != 0;
  return std::exchange(has_changed_, false);
}

}  // namespace kinfs::daemon
