#include "fs/past/mass_change.h"

#include <algorithm>
#include <map>

namespace kinfs::fs {
namespace {

/// A person can change so many files by hand while a mass change goes on.
constexpr std::uint64_t kMostStrayFiles = 9;

using MassPlaces = std::vector<MassPlace>;

std::uint64_t files_with(Fate fate, const MassPlaces& places) {
  std::uint64_t out = 0;
  for (const auto& one : places) out += one.fate == fate ? one.files : 0;
  return out;
}

std::uint64_t lost_files(const MassPlaces& places) {
  return files_with(Fate::kRemoved, places) + files_with(Fate::kReplaced, places);
}

/// Leaves only the places below one folder at this depth, if all others are strays. Returns whether it has done so.
bool narrow_to_one_folder(MassPlaces& places, std::size_t depth) {
  std::map<DirectoryId, MassPlaces> below;
  for (const auto& one : places) {
    if (depth < one.way.size()) below[one.way[depth].place.first].push_back(one);
  }
  const auto main = std::ranges::max_element(below, {}, [](const auto& one) { return lost_files(one.second); });
  if (main == below.end() || lost_files(main->second) < kLeastMassFiles) return false;
  const auto began_ns = std::ranges::min(main->second, {}, &MassPlace::began_ns).began_ns - kSecondNs;
  const auto ended_ns = std::ranges::max(main->second, {}, &MassPlace::ended_ns).ended_ns + kSecondNs;
  std::uint64_t strays = 0;
  for (const auto& one : places) {
    if (depth < one.way.size() && one.way[depth].place.first == main->first) continue;
    // `rm -r *` takes the files and small folders beside a large one in the same moment.
    const bool is_beside = one.way.size() == depth || one.live_folders <= depth;
    if (one.fate == Fate::kRemoved && is_beside && began_ns <= one.ended_ns && one.began_ns <= ended_ns) return false;
    strays += one.files;
  }
  if (strays > kMostStrayFiles) return false;
  places = std::move(main->second);
  return true;
}

void drop_rare_fates(MassPlaces& places) {
  for (const auto fate : {Fate::kRemoved, Fate::kReplaced, Fate::kMoved}) {
    if (files_with(fate, places) <= kMostStrayFiles)
      std::erase_if(places, [fate](const MassPlace& one) { return one.fate == fate; });
  }
}

}  // namespace

std::optional<MassChange> alarm_for(MassChange change) {
  auto places = std::exchange(change.places, {});
  drop_rare_fates(places);
  std::size_t depth = 0;
  while (narrow_to_one_folder(places, depth)) ++depth;
  if (lost_files(places) < kLeastMassFiles || depth == 0) return std::nullopt;
  change.removed = files_with(Fate::kRemoved, places);
  change.overwritten = files_with(Fate::kReplaced, places);
  change.moved = files_with(Fate::kMoved, places);
  change.way = std::move(places.front().way);
  change.way.resize(depth);
  return change;
}

}  // namespace kinfs::fs
