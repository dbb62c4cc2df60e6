#include "daemon/host/past/mass_changes.h"

#include <algorithm>

#include "fs/format/access.h"
#include "fs/format/links.h"
#include "fs/format/tops.h"
#include "fs/merge/units.h"

namespace kinfs::daemon {
namespace {

constexpr std::size_t kMostMassChanges = 8;
constexpr std::size_t kMostNamesOfBurst = 100'000;
constexpr std::size_t kMostPlacesOfBurst = 256;
constexpr std::int64_t kMassChangeShownNs = 3 * fs::kDayNs;

void add_files(const fs::MassPlace& more, fs::MassPlace* to) {
  to->files += more.files;
  to->began_ns = std::min(to->began_ns, more.began_ns);
  to->ended_ns = std::max(to->ended_ns, more.ended_ns);
}

bool has_many_files(const std::vector<fs::MassPlace>& places) {
  std::uint64_t files = 0;
  for (const auto& one : places) files += one.fate != fs::Fate::kMoved ? one.files : 0;
  return files >= fs::kLeastMassFiles;
}

}  // namespace

void MassChanges::add(const PastArrival& arrival) {
  const auto& record = arrival.record;
  if (arrival.changed_by.empty() || fs::has_role(record.name, fs::ProgramFile::kBuilt)) return;
  const auto went_ns = std::min(record.went_ns, record.received_ns);
  const auto name = std::hash<Bytes>()(Bytes(bytes_view(arrival.directory)) + record.name) +
                    (record.fate == fs::Fate::kRemoved ? 1 : 0);
  auto& burst = bursts_[arrival.changed_by];
  auto& change = burst.change;
  // The command that undoes it must name a time at which the files were there.
  const bool is_newer = burst.files < fs::kLeastMassFiles && !burst.names.contains(name) &&
                        arrival.mtime_ns > change.began_ns && record.fate != fs::Fate::kMoved;
  if (is_newer || went_ns > change.ended_ns + fs::kRemovalPauseNs || went_ns < change.began_ns - fs::kRemovalPauseNs) {
    auto before = std::exchange(burst, {{arrival.changed_by, went_ns}});
    if (before.files >= fs::kLeastMassFiles) ended_.push_back(std::move(before));
  }
  // A log that grows all the time must not make one burst of a whole day.
  if (burst.names.contains(name)) return;
  const bool has_room = burst.names.size() < kMostNamesOfBurst;
  if (has_room) burst.names.insert(name);
  change.began_ns = std::min(change.began_ns, went_ns);
  change.ended_ns = std::max(change.ended_ns, went_ns);
  burst.is_due = true;
  if (fs::may_be_directory(record.version.value)) {
    const auto entry = fs::decode_entry(record.version.value);
    if (entry && record.fate == fs::Fate::kRemoved && has_room) burst.removed_folders.insert(entry->directory_id);
    return;
  }
  // The names of a linked file count for its removal.
  if (record.name == fs::kBodyName && record.fate != fs::Fate::kReplaced) return;
  const auto fate =
      record.fate == fs::Fate::kMoved || record.fate == fs::Fate::kRemoved ? record.fate : fs::Fate::kReplaced;
  burst.files += fate != fs::Fate::kMoved ? 1 : 0;
  const fs::MassPlace one{fate, 1, went_ns, went_ns, {}, 0, {{arrival.directory, record.name}}};
  if (const auto [known, is_new] = burst.unplaced.try_emplace({arrival.directory, fate}, one); !is_new)
    add_files(one, &known->second);
}

/// A file that was moved and then overwritten comes back under its first name alone, so all fates of its folder end.
void MassChanges::restored(const fs::NamePlace& place) {
  const auto is_sample = [&](const fs::MassPlace& one) { return one.sample.place == place; };
  for (auto& change : all_) {
    const auto found = std::ranges::find_if(change.places, is_sample);
    if (found == change.places.end()) continue;
    const auto folder = found->way.back().place.first;
    std::erase_if(change.places, [&](const fs::MassPlace& one) { return one.way.back().place.first == folder; });
    if (const auto burst = bursts_.find(change.host); burst != bursts_.end())
      std::erase_if(burst->second.places, [&](const auto& one) { return one.first.first == folder; });
    has_changed_ = true;
  }
  has_changed_ |= std::erase_if(all_, [&](const fs::MassChange& one) {
                    return one.way.empty() ? !has_many_files(one.places) : one.sample.place == place;
                  }) != 0;
}

void MassChanges::dismiss(std::uint32_t uid) {
  for (auto& one : all_) {
    if (std::ranges::count(one.dismissed_by, uid) != 0) continue;
    one.dismissed_by.push_back(uid);
    has_changed_ = true;
  }
}

MassChanges::FolderKind MassChanges::kind_of(const std::vector<fs::DirectoryName>& way, std::size_t step) const {
  constexpr std::uint32_t kOpenToAll = 055;
  const auto& [id, name] = way[step].place;
  const auto row_of = [this](const fs::DirectoryId& folder, std::string_view inside) {
    return store_.get({kVolumeHome, fs::partition_key(folder), fs::sort_key(inside)}).value_or(Row());
  };
  if (std::ranges::count(fs::kCacheNames, name) != 0) return FolderKind::kCache;
  if (fs::is_repository(name, [&, folder = id](const std::string& inside) { return row_of(folder, inside).is_live(); }))
    return FolderKind::kRepository;
  const auto& parent = way[step - 1].place.first;
  const auto own = fs::attributes_of_folder(id, row_of(id, ""));
  const bool is_open = (own.mode & kOpenToAll) == kOpenToAll && own.acl.empty();
  return is_open || fs::has_same_access(own, fs::attributes_of_folder(parent, row_of(parent, ""))) ? FolderKind::kPlain
                                                                                                   : FolderKind::kGuard;
}

/// `files` has the whole way to its folder.
void MassChanges::find_place(Burst& burst, fs::MassPlace files) const {
  Place place{std::move(files)};
  auto& way = place.files.way;
  for (std::size_t step = 1; step < way.size(); ++step) {
    const auto [kind, is_new] = burst.kinds.try_emplace(way[step].place.first);
    if (is_new) kind->second = kind_of(way, step);
    if (kind->second == FolderKind::kCache) return;
    if (kind->second != FolderKind::kPlain) place.least_depth = step + 1;
    place.is_repository = kind->second == FolderKind::kRepository;
    if (place.is_repository) way.resize(step + 1);
  }
  if (burst.kinds.size() > kMostNamesOfBurst) burst.kinds.clear();
  if (!way.empty()) add_place(burst, std::move(place));
  while (burst.places.size() > kMostPlacesOfBurst && burst.depth > 1) {
    const auto depth_of = [](const auto& one) { return one.second.files.way.size(); };
    burst.depth = std::min(burst.depth, depth_of(*std::ranges::max_element(burst.places, {}, depth_of))) - 1;
    for (auto& [key, one] : std::exchange(burst.places, {})) add_place(burst, std::move(one));
  }
  if (burst.places.size() > kMostPlacesOfBurst)
    burst.places.erase(
        std::ranges::min_element(burst.places, {}, [](const auto& one) { return one.second.files.files; }));
}

void MassChanges::add_place(Burst& burst, Place place) {
  auto& way = place.files.way;
  way.resize(std::min(way.size(), std::max(burst.depth, place.least_depth)));
  const auto [known, is_new] = burst.places.try_emplace({way.back().place.first, place.files.fate}, place);
  if (!is_new) add_files(place.files, &known->second.files);
}

void MassChanges::publish(Burst& burst, const WayTo& way_to) {
  if (burst.files < fs::kLeastMassFiles || !std::exchange(burst.is_due, false)) return;
  for (auto& [key, files] : std::exchange(burst.unplaced, {})) {
    files.way = way_to(key.first);
    find_place(burst, std::move(files));
  }
  auto change = burst.change;
  const auto is_removed = [&](const fs::DirectoryName& one) { return burst.removed_folders.contains(one.place.first); };
  for (const auto& [key, place] : burst.places) {
    const auto& way = place.files.way;
    if (place.is_repository && !is_removed(way.back())) continue;
    change.places.emplace_back(place.files).live_folders = std::ranges::find_if(way, is_removed) - way.begin();
  }
  const auto earlier = std::ranges::find_if(all_, [&](const fs::MassChange& one) {
    return one.host == change.host && one.began_ns >= change.began_ns && one.ended_ns <= change.ended_ns;
  });
  if (earlier != all_.end()) {
    change.dismissed_by = earlier->dismissed_by;
    all_.erase(earlier);
    has_changed_ = true;
  }
  if (!has_many_files(change.places)) return;
  if (all_.size() >= kMostMassChanges) all_.erase(all_.begin());
  all_.push_back(std::move(change));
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
