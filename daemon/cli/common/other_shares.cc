#include "daemon/cli/common/other_shares.h"

#include <fmt/format.h>

#include "daemon/base/status_json.h"
#include "daemon/cli/common/instances.h"
#include "daemon/cli/common/mounts.h"
#include "daemon/cli/common/verdict.h"
#include "storage/base/instance.h"

namespace kinfs::daemon {
namespace {

void take_verdict(const Status& status, Status::Instance& out) {
  const auto verdict = verdict_on(status);
  out.state = status.is_safe() ? Status::Instance::State::kSafe : Status::Instance::State::kNeedsAttention;
  out.headline = verdict.headline;
  out.notices = items_of(status.notices);
  out.conflicts = status.conflicts.value_or(0);
  out.is_good = verdict.tone == Verdict::Tone::kGood;
}

/// With its socket named, that command asks no further instance.
void ask_instance(Status::Instance& out) {
  std::string said;
  const auto code = run_program(
      {fmt::format("/proc/{}/exe", ::getpid()), "--share", out.name, "--socket", out.socket, "status", "--json"},
      {.output = [&said](std::string_view piece) { said += piece; }});
  out.state = code == kExitRefused ? Status::Instance::State::kUnknown : Status::Instance::State::kDown;
  for (const auto& line : nonempty_parts(said, '\n')) {
    const auto status = status_from(Json::parse(line, nullptr, /*allow_exceptions=*/false));
    if (status) take_verdict(*status, out);
  }
}

}  // namespace

std::vector<Status::Instance> status_of_instances(const std::string& shown_socket) {
  std::vector<Status::Instance> out;
  for (const auto& one : instances()) {
    auto& next = out.emplace_back(
        Status::Instance{.name = one.name, .socket = one.socket, .mounts = mounted_through(one.socket)});
    next.is_shown = one.socket == shown_socket;
    if (!next.is_shown) ask_instance(next);
  }
  return out;
}

void add_other_shares(Status& status, const std::string& socket, bool covers) {
  using enum Status::Instance::State;
  auto all = status_of_instances(socket);
  auto notices = items_of(status.notices);
  if (all.size() == 1 && all.front().name == kDefaultInstance) all.clear();
  for (auto& one : all) {
    if (one.is_shown) take_verdict(status, one);
  }
  for (const auto& one : all) {
    if (!covers || one.is_shown) continue;
    for (const auto& notice : one.notices) notices.push_back(fmt::format("in the share {}, {}", one.name, notice));
    if (one.state == kSafe || one.state == kUnknown) continue;
    status.problems.push_back(
        {Problem::Kind::kOtherShare, one.name,
         fmt::format("the share {} {}", one.name, one.state == kDown ? "is down" : "needs attention"),
         fmt::format("see `kinfs status --share {}`", one.name)});
  }
  status.notices = std::move(notices);
  status.covers_instances = covers;
  status.instances = std::move(all);
}

}  // namespace kinfs::daemon
