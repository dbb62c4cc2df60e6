#include "daemon/cli/history/snapshot.h"

#include <fmt/format.h>

#include "daemon/base/exit_code.h"
#include "daemon/cli/common/conflict_search.h"
#include "daemon/cli/common/mounts.h"
#include "daemon/cli/common/past_path.h"
#include "daemon/cli/common/progress.h"
#include "fs/past/snapshots.h"
#include "fs/past/times.h"

namespace kinfs::daemon {
namespace {

struct SnapshotAnswer {
  PastPath path;
  std::vector<fs::Snapshot> all;
  std::set<std::string> partial;
};

Result<SnapshotAnswer> ask_snapshots(const SnapshotOptions& options, const std::string& socket,
                                     settle::HistoryCall call) {
  const auto here = mount_above(absolute_path("."));
  const auto given = !options.path.empty()    ? options.path + "/"
                     : here && socket.empty() ? here->directory
                                              : usual_mount(socket);
  if (!given) return fail(Errc::kUnavailable, "no mount of kinfs was found; mount it, or name a folder in one");
  auto path = past_path(*given);
  if (!path) return pass(std::move(path));
  call.set_path(path->below);
  auto answer = ask_past(path->mount / fs::kPastFolder, call);
  if (!answer && options.name.empty()) return pass(std::move(answer));
  if (!answer)
    return fail(answer.error().code, fmt::format("snapshot {} of {}: {}", pasteable(options.name),
                                                 pasteable(path->live().string()), answer.error().text));
  SnapshotAnswer out{*path};
  out.partial.insert(answer->told.partial_snapshots().begin(), answer->told.partial_snapshots().end());
  for (const auto& bytes : answer->told.snapshots())
    out.all.push_back(fs::unpack<fs::Snapshot>(bytes).value_or(fs::Snapshot{}));
  return out;
}

std::string extent_of(const fs::Snapshot& one) {
  if (one.files == fs::kUntold) return "by another user";
  return fmt::format("{} file{}, {}", one.files, one.files == 1 ? "" : "s", bytes_words(one.bytes));
}

std::vector<std::string> local_paths_of(const fs::Snapshot& one, const std::filesystem::path& mount) {
  auto out = one.local_folders;
  for (auto& path : out) path = mount / path;
  return out;
}

std::string state_words_of(const fs::Snapshot& one, bool is_partial) {
  if (!one.is_whole) return "unfinished";
  if (one.is_damaged) return "damaged: a part is on no host; `kinfs copies` names the files";
  if (is_partial) return "incomplete: a part has not reached this host";
  if (one.local_count == 0 || one.local_count == fs::kUntold) return extent_of(one);
  return fmt::format("{}, without {} local folder{}", extent_of(one), one.local_count, one.local_count == 1 ? "" : "s");
}

}  // namespace

int create_snapshot(const SnapshotOptions& options, const std::string& socket) {
  if (const auto good = fs::check_snapshot_name(options.name); !good)
    return wrong_usage(pasteable(options.name) + ": " + good.error().text);
  settle::HistoryCall call;
  call.set_create_snapshot(options.name);
  const auto made = ask_snapshots(options, socket, call);
  if (!made) return give_up(made.error());
  const auto& one = made->all.at(0);
  for (const auto& path : local_paths_of(one, made->path.mount))
    complain(fmt::format("note: the snapshot leaves out the local folder {}", pasteable(path)));
  if (const auto more = one.local_count - one.local_folders.size(); more > 0)
    complain(fmt::format("note: it leaves out further local folders ({}); `kinfs local --list` shows them", more));
  for (const auto& host : one.awaited)
    complain(fmt::format("note: this host is still catching up with {}, so the snapshot may lack its latest changes",
                         printable(host)));
  fmt::print("The snapshot {0} has {2}. To go back to it, run: kinfs restore --at {0} {1}\n", pasteable(options.name),
             pasteable(made->path.live().string()), extent_of(one));
  return kExitDone;
}

int list_snapshots(const SnapshotOptions& options, const std::string& socket) {
  settle::HistoryCall call;
  call.set_lists_snapshots(true);
  call.set_checks_snapshots(true);
  const auto found = ask_snapshots(options, socket, call);
  if (!found) return give_up(found.error());
  if (found->all.empty() && !options.json)
    fmt::print("There is no snapshot; `kinfs snapshot create NAME` makes one.\n");
  for (const auto& one : found->all) {
    const std::string path = path_along(found->path.mount, one.way);
    const bool is_partial = found->partial.contains(one.name);
    const auto if_told = [](std::uint64_t value) { return value == fs::kUntold ? Json() : Json(value); };
    if (options.json) {
      print_json({{"name", one.name},
                  {"time", fs::exact_time(one.time_ns)},
                  {"host", one.host},
                  {"path", one.way.empty() ? Json() : Json(path)},
                  {"files", if_told(one.files)},
                  {"bytes", if_told(one.bytes)},
                  {"complete", one.is_whole && !is_partial},
                  {"damaged", one.is_damaged},
                  {"local_count", if_told(one.local_count)},
                  {"local_folders", local_paths_of(one, found->path.mount)}});
    } else {
      const auto what = one.way.empty() ? "a folder that you may not read"
                                        : fmt::format("{} ({})", pasteable(path), state_words_of(one, is_partial));
      fmt::print("{:<20}  {}  {:<12} {}\n", pasteable(one.name), fs::local_time(one.time_ns), printable(one.host),
                 what);
    }
  }
  return kExitDone;
}

int remove_snapshot(const SnapshotOptions& options, const std::string& socket) {
  settle::HistoryCall call;
  call.set_remove_snapshot(options.name);
  const auto gone = ask_snapshots(options, socket, call);
  if (!gone) return give_up(gone.error());
  if (gone->all.empty())
    return give_up(
        {Errc::kNotFound, "there is no snapshot " + pasteable(options.name) + "; see `kinfs snapshot list`"});
  fmt::print("Removed the snapshot {}. The host that made it, {}, frees its space once it is in sync.\n",
             pasteable(options.name), printable(gone->all.front().host));
  return kExitDone;
}

}  // namespace kinfs::daemon
