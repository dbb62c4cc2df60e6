#include "daemon/cli/sync.h"

#include <fmt/format.h>

#include <algorithm>
#include <chrono>
#include <functional>
#include <map>
#include <optional>
#include <vector>

#include "daemon/cli/session.h"
#include "daemon/cli/status.h"

namespace kinfs::daemon {
namespace {

using Clock = std::chrono::steady_clock;
// A laptop that has just woken up finds the others within that time.
constexpr auto kObstacleMayLast = std::chrono::seconds(5);

/// The reason in a host's status why it cannot go away yet.
struct Left {
  std::string words;  // empty: nothing
  bool in_vain = false;
  bool needs_a_person = false;  // waiting longer does not help
};

std::string own_name(const Json& status) { return status.at("node").at("name").get<std::string>(); }

std::vector<Json> others_up(const Json& status) {
  std::vector<Json> out;
  for (const auto& h : status.at("hosts")) {
    if (h.at("name") != own_name(status) && h.at("state") == "up") out.push_back(h);
  }
  return out;
}

/// `passes`: how many had ended at the first call. In a busy folder another is always due, so one that began after
/// that call is enough.
Left left_of_pins(const Json& status, std::optional<std::uint64_t>& passes) {
  const auto copy = status.value("own_copy", Json::object());
  const auto ended = copy.value("pin_passes", std::uint64_t{0});
  passes = std::min(ended, passes.value_or(ended));
  if (copy.value("pinned_are_here", true) || ended >= *passes + 2) return {};
  if (copy.value("first_copy_percent", 100) < 100 && others_up(status).empty()) {
    return {"the first copy is not done; pinned files come when another host is reached", true};
  }
  const auto missing = fmt::format("{} of {} pinned large files are not here", copy.at("pinned_not_here").get<int>(),
                                   copy.at("pinned_files").get<int>());
  if (copy.at("obstacle").is_null())
    return {copy.at("pinned_not_here") == 0 ? "waiting: looking for pinned files" : "waiting: " + missing};
  if (others_up(status).empty()) return {missing + "; they come when another host is reached", true};
  const bool is_stuck = copy.at("is_stuck").get<bool>();
  return {
      fmt::format("{}{}: {}", is_stuck ? "" : "waiting: ", missing, printable(copy.at("obstacle").get<std::string>())),
      is_stuck, is_stuck};
}

std::function<Left(const Json&)> pins_part() {
  return [passes = std::optional<std::uint64_t>()](const Json& status) mutable { return left_of_pins(status, passes); };
}

/// The last part of `sync`: says what the wait does not cover.
Left print_limits(const Json& status) {
  for (const auto& h : status.at("hosts")) {
    if (h.at("state") == "up") continue;
    complain(h.at("name").get<std::string>() + " is away; changes are exchanged when it is back");
  }
  if (status.value("own_copy", Json::object()).value("files_not_here", 0) != 0) {
    complain("some large files are not here for lack of room; `kinfs not-here` lists them");
  }
  return {};
}

Left left_to_give(const Json& status) {
  const auto up = others_up(status);
  const auto roams = [](const Json& h) { return h.value("roaming", false); };
  const bool is_alone = roams(status.at("node")) ? std::all_of(up.begin(), up.end(), roams) : up.empty();
  if (is_alone && status.at("hosts").size() > 1) {
    return {fmt::format("{} reaches no {} host, so it cannot exchange changes; {} rows and blocks wait here",
                        own_name(status), up.empty() ? "other" : "near", status.at("hints").get<std::uint64_t>()),
            true};
  }
  // Those for a host that is away stay until it is back.
  std::uint64_t waiting = status.value("only_here", std::uint64_t{0});
  for (const auto& h : up) waiting += h.value("hints", std::uint64_t{0});
  if (waiting == 0) return {};
  return {fmt::format("waiting: {} rows and blocks are on their way to the others", waiting)};
}

/// `answers`: how many each host had given when the command began. The next one may have been on its way then, and
/// the one after it may pass on an old answer of a third host.
Left left_to_get(const Json& status, std::map<std::string, std::uint64_t>& answers) {
  const auto database = status.value("database", Json::object());
  if (database.value("incomplete", 0) != 0 || database.value("lacks_blocks", false)) {
    return {fmt::format("waiting: {} is being given what it lacks", own_name(status))};
  }
  if (const auto percent = status.value("own_copy", Json::object()).value("first_copy_percent", 100); percent < 100) {
    return {fmt::format("waiting: the first copy is {} % done", percent)};
  }
  const auto up = others_up(status);
  Left left;
  for (const auto& h : up) {
    const auto name = h.at("name").get<std::string>();
    // An older release says only what it keeps for all others, which may be for those that are away.
    const auto for_all = up.size() + 1 < status.at("hosts").size() ? 0 : h.value("keeps_for_others", std::uint64_t{0});
    const auto for_this = h.value("keeps_for_this", Json());
    if (const auto kept = for_this.is_null() ? for_all : for_this.get<std::uint64_t>(); kept != 0) {
      return {fmt::format("waiting: {} rows and blocks are on their way from {}", kept, name)};
    }
    if (!h.contains("answers")) continue;
    const auto now = h.at("answers").get<std::uint64_t>();
    if (now - answers.try_emplace(name, now).first->second < 3) left.words = "waiting: asking the other hosts";
  }
  return left;
}

int wait_for_all(const std::string& socket, const std::vector<std::function<Left(const Json&)>>& parts) {
  Left left;
  bool has_waited = false;
  std::optional<Clock::time_point> in_vain_since;
  try {
    const auto last = follow_status(socket, [&](const Json& status, Session&) {
      for (const auto& part : parts) {
        left = part(status);
        if (!left.words.empty()) break;
      }
      has_waited |= !left.words.empty();
      if (!left.in_vain) {
        in_vain_since.reset();
        return left.words;
      }
      if (!in_vain_since) in_vain_since = Clock::now();
      return Clock::now() - *in_vain_since < kObstacleMayLast ? left.words : std::string();
    });
    if (!last) return give_up(last.error());
  } catch (const Json::exception& e) {
    return give_up_unreadable(e);
  }
  if (left.in_vain) {
    complain(left.needs_a_person ? "not done" : "not done; run this again later");
    return kExitAttention;
  }
  if (has_waited) complain("done");
  return kExitDone;
}

}  // namespace

int sync(const SyncOptions& options) {
  std::map<std::string, std::uint64_t> answers;
  const auto to_get = [&answers](const Json& status) { return left_to_get(status, answers); };
  return wait_for_all(socket_path_of(options.socket), {left_to_give, to_get, pins_part(), print_limits});
}

int wait_for_pinned(const std::string& socket) { return wait_for_all(socket, {pins_part()}); }

}  // namespace kinfs::daemon
