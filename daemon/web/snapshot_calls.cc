#include "daemon/web/snapshot_calls.h"

#include "fs/past/snapshots.h"

namespace kinfs::daemon {

Result<Json> list_shown_snapshots(const ShownTree& tree, const WebRequest& request) {
  auto path = tree.past(request);
  if (!path) return pass(std::move(path));
  settle::HistoryCall call;
  call.set_lists_snapshots(true);
  call.set_only_with_path(true);
  call.set_path(path->below);
  auto answer = ask_past(path->mount / fs::kPastFolder, call);
  if (!answer) return pass(std::move(answer));
  const ShownTree shown{path->live()};
  Json list = Json::array();
  for (auto bytes = answer->told.snapshots().rbegin(); bytes != answer->told.snapshots().rend(); ++bytes) {
    const auto one = fs::unpack<fs::Snapshot>(*bytes);
    if (!one || one->way.empty()) continue;
    const ShownTree taken{path_along(path->mount, one->way)};
    const bool is_inside = std::ssize(one->way) > std::distance(path->below.begin(), path->below.end()) + 1;
    if (is_inside && !shown.contains(taken.top)) continue;
    auto& entry = list.emplace_back(Json{{"name", percent_encoded(one->name)},
                                         {"path", tree.for_page(is_inside ? taken.top : shown.top)},
                                         {"covers", tree.for_page(taken.top)},
                                         {"time", page_time(one->time_ns)},
                                         {"host", one->host},
                                         {"complete", one->is_whole}});
    if (one->files != fs::kUntold) entry.update({{"files", one->files}, {"bytes", one->bytes}});
  }
  return Json{{"list", std::move(list)}};
}

Result<Json> change_snapshot(const ShownTree& tree, const WebRequest& request) {
  auto path = tree.live(request);
  if (!path) return pass(std::move(path));
  // A name that begins with a dash would be an option.
  if (auto good = fs::check_snapshot_name(request["name"]); !good) return pass(std::move(good));
  return run_own_command({"snapshot", request["undo"].empty() ? "create" : "remove", request["name"], *path});
}

}  // namespace kinfs::daemon
