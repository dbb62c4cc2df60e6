#include "daemon/cli/common/progress.h"

#include <fmt/format.h>
#include <fmt/ranges.h>
#include <vector>
#include "daemon/cli/common/process.h"
#include "fs/past/times.h"

namespace kinfs::daemon {

std::string text_at(const Json& json, const char* key, const std::string& none) {
  const auto found = json.find(key);
  return found != json.end() && found->is_string() ? found->get<std::string>() : none;
}

std::optional<double> line_bytes(const Json& status, const char* counter) {
  const auto bytes = status.value("line", Json::object()).value(counter, Json());
  return bytes.is_number() ? std::optional(bytes.get<double>()) : std::nullopt;
}

std::string pause_words(const Json& status) {
  if (!status.value("line", Json::object()).value("paused", false)) return {};
  const auto until = text_at(status.at("line"), "paused_until", "");
  return fmt::format("{} is paused{}, and exchanges no changes; to go on now, run: kinfs resume",
                     text_at(status.at("node"), "name"), until.empty() ? "" : " until " + fs::as_local_time(until));
}

Stage first_copy_stage(const Json& status) {
  const auto percent = status.value("own_copy", Json::object()).value("first_copy_percent", 100);
  if (percent >= 100) return {};
  Stage stage{"making the first copy", {100 - percent, 100, line_bytes(status, "bytes_received")}};
  for (const auto& host : status.value("hosts", Json::array())) {
    if (host.value("state", "") == "up" || host.value("roaming", false) || status.value("uptime_s", 0) < 10) continue;
    stage.notice = fmt::format("{} does not answer, and the first copy may have to wait for it",
                               printable(host.value("name", "")));
  }
  return stage;
}

Stage pinning_stage(const Json& status) {
  const auto copy = status.value("own_copy", Json::object());
  const auto files = copy.value("pinned_not_here", 0.0);
  if (files == 0) return {};
  Stage stage{"fetching pinned files", {.moved = line_bytes(status, "bytes_received")}};
  // The daemon has no estimate between two attempts.
  if (const auto left = copy.value("pinned_bytes_to_come", files); left > 0) stage.reading.left = left;
  return stage;
}

Stage change_stage(const Json& status) {
  const auto tasks = status.value("tasks", Json::array());
  if (tasks.empty()) return {};
  const auto& task = tasks.front();
  // Scripts may match the daemon's names of the steps, so these are put into words here.
  const auto step = text_at(task, "step");
  const bool copies = step == "data is handed over";
  const auto* words = copies                   ? "copying data"
                      : step == "all are told" ? "announcing the change"
                                               : "finishing the change";
  const auto notice = pause_words(status).empty() ? obstacle_of(task) : pause_words(status);
  if (const auto done = task.value("done", 0.0); copies && done < 1) {
    return {"copying data to the other hosts", {1 - done, 1, line_bytes(status, "bytes_sent")}, notice};
  }
  return {fmt::format("{}; the cluster waits for {}", words,
                      fmt::join(task.value("waits_for", std::vector<std::string>()), ", ")),
          {.moved = copies ? line_bytes(status, "bytes_received") : std::nullopt},
          notice};
}

std::string obstacle_of(const Json& task) {
  std::vector<std::string> down;
  for (const auto& host : task.value("down", Json::array())) {
    down.push_back(fmt::format("{} is down, and the change ends when it is back. If it is gone for good, run: {}",
                               text_at(host, "host"), text_at(host, "command")));
  }
  if (task.contains("obstacle")) {
    const auto& obstacle = task.at("obstacle");
    down.insert(down.begin(), fmt::format("{} says: {}", printable(text_at(obstacle, "host")),
                                          printable(text_at(obstacle, "error"))));
  }
  return fmt::format("{}", fmt::join(down, "; "));
}

Result<Json> follow_status(const OpenSession& open, const std::function<Stage(const Json&, Session&)>& left) {
  constexpr int kLookMs = 200;
  for (ProgressLine line;;) {
    auto session = open();
    auto status = session ? session->admin("status") : Result<Json>(tl::unexpected(session.error()));
    if (!status) return status;
    const auto stage = left(*status, *session);
    if (stage.is_over()) return status;
    line.show(stage);
    detail::pause_ms(kLookMs);
  }
}

Result<void> follow_change(const std::string& socket, bool self_leaves) {
  auto done = follow_status(by_socket(socket), [&](const Json& status, Session&) {
    auto stage = change_stage(status);
    if (!stage.is_over() || !self_leaves || status.at("cluster").value("has_left", false)) return stage;
    return Stage{"telling the other hosts that this one has left", {}, pause_words(status)};
  });
  if (!done) return pass(std::move(done));
  return {};
}

}  // namespace kinfs::daemon
