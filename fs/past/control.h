// The commands about the history exchange two things with a mount: calls at a folder below .kinfs/
// (fs/control/channel.h), and one extended attribute that is in no listing.
#pragma once

#include "fs/format/fields.h"
#include "fs/past/records.h"
#include "fs/settle/settle.pb.h"

namespace kinfs::fs {

inline constexpr const char* kPastFolder = ".kinfs";

/// The words of a restore for a local folder.
inline constexpr const char* kLocalHasNoPast =
    "local folders are in no history or snapshot, so its files do not come back";

/// The words of a restore for a version that is unfinished (saves.h).
inline constexpr const char* kWasBeingWritten = "a program was still writing this version, so it may be incomplete";

/// A file below .kinfs/ has a packed VersionNote here. The folder with the versions of a file has an empty value.
inline constexpr const char* kVersionXattr = "system.kinfs.version";

struct VersionNote {
  std::string name, host;
  std::int64_t came_ns = 0, went_ns = 0;
  std::uint64_t size = 0;
  Fate fate = Fate::kLive;
  DirectoryId body{};  // tells the files with hard links apart; else zero
  bool is_body_live = false;
  Digest128 id{};                                  // is the same under each path that leads to the version
  bool is_unfinished = false, is_interim = false;  // see saves.h
  bool is_from_elsewhere = false;                  // it was in another directory than the path that has led to it
  static constexpr int kFirstFields = 8;
  static auto fields(auto& v) {
    return std::tie(v.name, v.host, v.came_ns, v.went_ns, v.size, v.fate, v.body, v.is_body_live, v.id, v.is_unfinished,
                    v.is_interim, v.is_from_elsewhere);
  }
};

/// Fails with kInvalid.
Result<void> check_snapshot_name(const std::string& name);

inline std::vector<std::string> names_in_path(const std::string& path) { return nonempty_parts(path, '/'); }

/// Either may be empty.
inline std::string joined_path(const std::string& folder, const std::string& name) {
  return folder.empty() || name.empty() ? folder + name : folder + "/" + name;
}

/// Returns the call that sets `limits`.
inline settle::HistoryCall call_to_set(const HistoryLimits& limits) {
  settle::HistoryCall out;
  out.set_days(limits.days);
  out.set_room_mib(limits.room_mib);
  return out;
}

/// Returns the limits that `call` sets.
inline HistoryLimits limits_of(const settle::HistoryCall& call) {
  return call.has_days() && call.has_room_mib() ? HistoryLimits{call.days(), call.room_mib()} : HistoryLimits{};
}

}  // namespace kinfs::fs
