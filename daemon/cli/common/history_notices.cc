#include "daemon/cli/common/history_notices.h"

#include <fmt/format.h>

#include "daemon/cli/common/conflict_search.h"
#include "daemon/cli/common/meter.h"
#include "daemon/cli/common/past_path.h"
#include "daemon/cli/common/volume_lookup.h"
#include "fs/past/mass_change.h"
#include "fs/past/snapshots.h"
#include "fs/past/times.h"

namespace kinfs::daemon {
namespace {

settle::History told_by(const std::string& mount, const settle::HistoryCall& call) {
  return ask_past(mount + "/" + fs::kPastFolder, call).value_or(PastAnswer{}).told;
}

void add_snapshot_notices(const std::string& mount, std::vector<std::string>& notices) {
  settle::HistoryCall call;
  call.set_lists_snapshots(true);
  const auto told = told_by(mount, call);
  std::vector<std::string> names;
  for (const auto& bytes : told.snapshots()) {
    if (const auto one = fs::unpack<fs::Snapshot>(bytes)) names.push_back(pasteable(one->name));
  }
  if (names.empty()) return;
  notices.push_back(
      fmt::format("a disk is nearly full, and these snapshots keep removed files on it: {}; to free that space, run "
                  "`kinfs snapshot remove NAME {}`",
                  fmt::join(names, ", "), pasteable(mount)));
}

void add_room_notice(const std::string& mount, std::vector<std::string>& notices) {
  constexpr std::uint64_t kLeastBytes = 64 << 20;  // less is not worth a person's time
  const auto answer = ask_past(mount + "/" + fs::kPastFolder, {});
  if (!answer || answer->state.bytes < kLeastBytes) return;
  notices.push_back(fmt::format(
      "a disk is nearly full, and the history keeps {} of removed and overwritten files; new files in kinfs "
      "take that room by themselves. To free it for other programs, run `kinfs forget PATH` for what you "
      "have removed",
      bytes_words(answer->state.bytes)));
}

}  // namespace

std::vector<MassNotice> mass_notices(const std::string& mount) {
  settle::HistoryCall call;
  call.set_lists_mass_changes(true);
  const auto told = told_by(mount, call);
  std::vector<MassNotice> out;
  for (const auto& bytes : told.mass_changes()) {
    const auto one = fs::unpack<fs::MassChange>(bytes);
    if (!one) continue;
    const std::string path = path_along(mount, one->way);
    std::vector<std::string> deeds;
    for (const auto& [deed, files] : {std::pair("removed", one->removed), std::pair("overwrote", one->overwritten)}) {
      if (files > 0) deeds.push_back(fmt::format("{} {} file{}", deed, files, files == 1 ? "" : "s"));
    }
    // Without --exact, files that were renamed too would stay beside their earlier versions.
    const auto* how = one->moved > 0 ? "--exact --at" : one->overwritten > 0 ? "--at" : "--since";
    const auto undo = fmt::format(
        "kinfs restore {} {} --until {} --host {} {}", how, fs::exact_time(one->began_ns - fs::kMillisecondNs),
        fs::exact_time(one->ended_ns + fs::kRemovalPauseNs), pasteable(one->host), pasteable(path));
    out.push_back({fmt::format("{} {}", one->host, one->began_ns), path,
                   fmt::format("{} {} in {} at {}", printable(one->host), fmt::join(deeds, " and "), pasteable(path),
                               fs::local_time(one->began_ns)),
                   undo});
  }
  return out;
}

Result<void> dismiss_alarms(const std::string& mount) {
  settle::HistoryCall call;
  call.set_lists_mass_changes(true);
  call.set_dismisses_mass_changes(true);
  return ask_past(mount + "/" + fs::kPastFolder, call).map([](const PastAnswer&) {});
}

void add_history_notices(Status& status) {
  const auto& history = status.history;
  auto notices = items_of(status.notices);
  if (history.shortened) {
    notices.push_back(
        fmt::format("the history has too little room for its {} days or has lost a disk, and is complete only since "
                    "{}; see `kinfs history`",
                    history.days, fs::as_local_time(history.complete_since.value_or("-"))));
  }
  std::set<std::string> volumes;
  bool tells_of_room = history.disk_short;
  const auto mass_changes = history.mass_changes;
  for (const auto& mount : items_of(status.mounts)) {
    if (mount.state != Status::Mount::State::kUp) continue;
    if (std::exchange(tells_of_room, false)) add_room_notice(mount.directory, notices);
    if (history.disk_short) add_snapshot_notices(mount.directory, notices);
    if (mass_changes == 0 || !volumes.insert(volume_at(mount.directory)).second) continue;
    for (const auto& one : mass_notices(mount.directory)) {
      notices.push_back(
          fmt::format("{}; to undo that, run `{}`. If it was meant, run `{}`", one.words, one.undo, kDismissCommand));
    }
  }
  if (mass_changes > 0 && items_of(status.mounts).empty())
    notices.push_back("a host has removed or overwritten many files; `kinfs status` on a host with a mount tells more");
  status.notices = std::move(notices);
}

}  // namespace kinfs::daemon
