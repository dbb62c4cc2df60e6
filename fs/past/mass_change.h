// The record of a host that has removed or overwritten many files without a pause, and the alarm that a user gets of
// it. An alarm only suggests, so it may go by times. Pure functions.
#pragma once

#include <cstdint>
#include <optional>
#include <string>
#include <vector>

#include "fs/past/records.h"

namespace kinfs::fs {

/// Fewer removed and overwritten files raise no alarm.
inline constexpr std::uint64_t kLeastMassFiles = 100;

/// The files that have met one fate in a folder, and in those folders below it that let the same users in.
struct MassPlace {
  Fate fate = Fate::kRemoved;  // or kReplaced, or kMoved
  std::uint64_t files = 0;
  std::int64_t began_ns = 0, ended_ns = 0;
  std::vector<DirectoryName> way;  // as in MassChange
  std::uint64_t live_folders = 0;  // so many of these, from the top on, were not removed by the change
  DirectoryName sample;            // one of the files
  static auto fields(auto& v) {
    return std::tie(v.fate, v.files, v.began_ns, v.ended_ns, v.way, v.live_folders, v.sample);
  }
};

/// A daemon keeps the places. An alarm has their sums and their way instead, and so has old data.
struct MassChange {
  std::string host;
  std::int64_t began_ns = 0, ended_ns = 0, noticed_ns = 0;
  std::uint64_t removed = 0, overwritten = 0, moved = 0;
  /// The directories from a top down to the lowest one that has all these files, each with its own name.
  std::vector<DirectoryName> way;
  DirectoryName sample;  // of old data
  std::vector<MassPlace> places;
  std::vector<std::uint32_t> dismissed_by;  // users
  static constexpr int kFirstFields = 9;
  static auto fields(auto& v) {
    return std::tie(v.host, v.began_ns, v.ended_ns, v.noticed_ns, v.removed, v.overwritten, v.moved, v.way, v.sample,
                    v.places, v.dismissed_by);
  }
};

/// Returns the alarm for the places of `change`; nullopt if they have too few files. It leaves out the few files that
/// somebody has saved or removed elsewhere at that time, so that its undo does not touch them.
std::optional<MassChange> alarm_for(MassChange change);

}  // namespace kinfs::fs
