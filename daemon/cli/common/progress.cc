#include "daemon/cli/common/progress.h"

#include <fmt/format.h>
#include <fmt/ranges.h>
#include <vector>
#include "daemon/cli/common/process.h"
#include "fs/past/times.h"

namespace kinfs::daemon {
namespace {

std::string obstacle_words(const Status::Task::Obstacle& obstacle) {
  return fmt::format("{} says: {}", printable(obstacle.host), printable(obstacle.error));
}

}  // namespace

std::string pause_words(const Status& status) {
  if (!status.line.paused) return {};
  const auto until = status.line.paused_until.value_or("");
  return fmt::format("{} is paused{}, and exchanges no changes; to go on now, run: kinfs resume", status.node.name,
                     until.empty() ? "" : " until " + fs::as_local_time(until));
}

Stage first_copy_stage(const Status& status) {
  const auto percent = status.own_copy.first_copy_percent;
  if (percent >= 100) return {};
  Stage stage{"making the first copy", {100 - percent, 100, status.line.bytes_received}};
  for (const auto& host : status.hosts) {
    if (host.is_up() || host.roaming || status.uptime_s < 10) continue;
    stage.notice = fmt::format("{} does not answer, and the first copy may have to wait for it", printable(host.name));
  }
  return stage;
}

Stage pinning_stage(const Status& status) {
  const auto& copy = status.own_copy;
  const auto files = copy.pinned_not_here;
  if (files == 0) return {};
  Stage stage{"fetching pinned files", {.moved = status.line.bytes_received}};
  // The daemon has no estimate between two attempts.
  if (const auto left = copy.pinned_bytes_to_come.value_or(files); left > 0) stage.reading.left = left;
  return stage;
}

Stage change_stage(const Status& status) {
  const auto& tasks = status.tasks;
  if (tasks.empty()) return {};
  const auto& task = tasks.front();
  const bool copies = task.step == Status::Task::Step::kCopying;
  const auto* words = copies                                         ? "copying data"
                      : task.step == Status::Task::Step::kAnnouncing ? "announcing the change"
                                                                     : "finishing the change";
  const auto notice = pause_words(status).empty() ? obstacle_of(task) : pause_words(status);
  if (const auto done = task.done; copies && done < 1) {
    return {"copying data to the other hosts", {1 - done, 1, status.line.bytes_sent}, notice};
  }
  return {fmt::format("{}; the cluster waits for {}", words, fmt::join(task.waits_for, ", ")),
          {.moved = copies ? std::optional<double>(status.line.bytes_received) : std::nullopt},
          notice};
}

std::string obstacle_of(const Status::Task& task) {
  std::vector<std::string> down;
  for (const auto& host : task.down) {
    down.push_back(host.command.empty()
                       ? host.host + " is away, and the change ends when it is back"
                       : fmt::format("{} is down, and the change ends when it is back. If it is gone for good, run: {}",
                                     host.host, host.command));
  }
  if (task.obstacle) down.insert(down.begin(), obstacle_words(*task.obstacle));
  return fmt::format("{}", fmt::join(down, "; "));
}

std::string obstacle_of(const Json& answer) {
  const auto& obstacle = answer.at("obstacle");
  return obstacle_words({obstacle.at("host"), obstacle.at("error")});
}

Result<Status> follow_status(const OpenSession& open, const std::function<Stage(const Status&, Session&)>& left) {
  constexpr int kLookMs = 200;
  for (ProgressLine line;;) {
    auto session = open();
    auto status = session ? session->status() : tl::unexpected(session.error());
    if (!status) return status;
    const auto stage = left(*status, *session);
    if (stage.is_over()) return status;
    line.show(stage);
    detail::pause_ms(kLookMs);
  }
}

Result<void> follow_change(const std::string& socket, bool self_leaves) {
  auto done = follow_status(by_socket(socket), [&](const Status& status, Session&) {
    auto stage = change_stage(status);
    if (!stage.is_over() || !self_leaves || status.cluster.has_left) return stage;
    return Stage{"telling the other hosts that this one has left", {}, pause_words(status)};
  });
  if (!done) return pass(std::move(done));
  return {};
}

}  // namespace kinfs::daemon
