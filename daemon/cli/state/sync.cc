#include "daemon/cli/state/sync.h"

#include <fmt/format.h>

#include <algorithm>
#include <functional>
#include <map>
#include <optional>
#include <utility>
#include <vector>

#include "daemon/cli/common/conflict_search.h"
#include "daemon/cli/common/host_status.h"
#include "daemon/cli/common/mounts.h"
#include "daemon/cli/common/process.h"
#include "daemon/cli/common/progress.h"
#include "daemon/cli/common/session.h"
#include "daemon/cli/common/waiting.h"
#include "daemon/cli/state/counts.h"

namespace kinfs::daemon {
namespace {

bool is_roaming(const Json& host) { return host.value("roaming", false); }

/// Returns the first of these hosts whose disk is full; empty if there is none.
std::string full_among(const Json& status, const std::vector<std::string>& names) {
  for (const auto& h : status.at("hosts")) {
    auto name = h.at("name").get<std::string>();
    if (h.value("full", false) && std::find(names.begin(), names.end(), name) != names.end()) return name;
  }
  return {};
}

/// `count`: of the rows and blocks that are left. `full`: a host whose full disk may keep the wait from its end, or
/// empty. `bytes`: see line_bytes().
Left waiting_for(const std::string& words, std::uint64_t count, const std::string& full, std::optional<double> bytes) {
  if (full.empty()) return under_way({words, {.left = static_cast<double>(count), .moved = bytes}});
  return {fmt::format("{}, but {} has a full disk; make room on that host", words, full), true, true, count};
}

Left left_withheld(const Json& status, Session& /*session*/) {
  auto words = withheld_words(status);
  return words.empty() ? Left{} : Left{std::move(words), true, true};
}

/// The last part of `sync`: says what the wait does not cover.
Left print_limits(const Json& status, Session& /*session*/) {
  ProgressLine::erase();
  std::vector<std::string> near, away;
  for (const auto& h : status.at("hosts")) {
    if (h.at("state") != "up") away.push_back(h.at("name"));
    if (h.at("state") == "up" && h.at("name") != own_name(status) && !is_roaming(h)) near.push_back(h.at("name"));
  }
  if (!near.empty()) complain(fmt::format("{} is in sync with {}", own_name(status), fmt::join(near, ", ")));
  if (away.size() == 1) complain(away.front() + " is away; changes are exchanged when it is back");
  if (away.size() > 1)
    complain(fmt::format("{} are away; changes are exchanged when they are back", fmt::join(away, ", ")));
  if (status.at("disk").value("full", false)) {
    complain(own_name(status) + " has a full disk; files that programs could not save are not included");
  }
  if (status.value("own_copy", Json::object()).value("files_not_here", 0) != 0) {
    complain("some large files are not here for lack of room; `kinfs not-here` lists them");
  }
  for (const auto& path : gone_pins(status)) complain(gone_pin_words(path));
  return {};
}

/// A roaming host that reaches only other roaming hosts exchanges its changes with these. That is not all of a sync.
class AmongLaptops {
 public:
  Left operator()(const Json& status, Session& session) {
    const auto up = others_up(status);
    if (up.empty() || !is_roaming(status.at("node")) || !std::ranges::all_of(up, is_roaming) ||
        status.value("format", Json::object()).value("level", 0U) < number_of(FormatLevel::kWriters))
      return {};
    const auto answer = session.admin("catch-up", since_);
    if (!answer) return {answer.error().text, true};
    since_ = {answer->at("since").get<std::string>()};
    if (answer->contains("obstacle"))
      return {"the exchange of changes has failed: " + obstacle_of(*answer), true, true};
    const auto done = answer->value("carriers", std::vector<std::string>());
    if (done.size() < up.size())
      return waiting_for("exchanging changes with other roaming hosts", 0, full_among(status, {own_name(status)}),
                         line_bytes(status, "bytes_sent"));
    return {fmt::format("{} is in sync with {}, but reaches no near host; whichever of them reaches one first hands "
                        "the changes over",
                        own_name(status), fmt::join(done, ", ")),
            true};
  }

 private:
  std::vector<std::string> since_;
};

Left left_to_give(const Json& status, Session& /*session*/) {
  if (auto paused = pause_words(status); !paused.empty()) return {std::move(paused), true, true};
  const auto up = others_up(status);
  const bool is_alone = is_roaming(status.at("node")) ? std::all_of(up.begin(), up.end(), is_roaming) : up.empty();
  if (is_alone && status.at("hosts").size() > 1) {
    const auto kept = status.at("hints").get<std::uint64_t>();
    return {fmt::format("{} reaches no {} host, so it cannot exchange changes{}", own_name(status),
                        up.empty() ? "other" : "near", kept == 0 ? "" : "; it has " + changes_words(kept) + " to send"),
            true};
  }
  // Those for a host that is away stay until it is back.
  std::uint64_t waiting = status.value("only_here", std::uint64_t{0});
  const bool needs_gate = waiting != 0 && std::all_of(up.begin(), up.end(), [&](const Json& h) {
                            return is_roaming(h) || h.value("full", false);
                          });
  std::vector<std::string> needed{own_name(status)};
  for (const auto& h : up) {
    const auto hints = h.value("hints", std::uint64_t{0});
    waiting += hints;
    if (hints != 0 || (needs_gate && !is_roaming(h))) needed.push_back(h.at("name").get<std::string>());
  }
  if (waiting == 0) return {};
  return waiting_for("sending changes", waiting, full_among(status, needed), line_bytes(status, "bytes_sent"));
}

/// `answers`: how many each host had given when the command began. The next one may have been on its way then, and
/// the one after it may pass on an old answer of a third host.
Left left_to_get(const Json& status, std::map<std::string, std::uint64_t>& answers) {
  if (auto stage = first_copy_stage(status); !stage.is_over()) return under_way(std::move(stage));
  const auto received = line_bytes(status, "bytes_received");
  const auto database = status.value("database", Json::object());
  if (const auto partitions = database.value("incomplete", 0); partitions != 0) {
    return under_way({"fetching missing small files", {.left = partitions, .moved = received}});
  }
  if (database.value("lacks_blocks", false)) return under_way({"fetching missing large files", {.moved = received}});
  const auto up = others_up(status);
  Left left;
  for (const auto& h : up) {
    const auto name = h.at("name").get<std::string>();
    // An older release says only what it keeps for all others, which may be for those that are away.
    const auto for_all = up.size() + 1 < status.at("hosts").size() ? 0 : h.value("keeps_for_others", std::uint64_t{0});
    const auto for_this = h.value("keeps_for_this", Json());
    if (const auto kept = for_this.is_null() ? for_all : for_this.get<std::uint64_t>(); kept != 0) {
      return waiting_for("receiving changes from " + name, kept, full_among(status, {own_name(status), name}),
                         received);
    }
    if (!h.contains("answers")) continue;
    const auto now = h.at("answers").get<std::uint64_t>();
    if (now - answers.try_emplace(name, now).first->second < 3) left.words = "asking the other hosts for changes";
  }
  return left;
}

/// Hints do not cover all: the host that keeps them may be switched off, while another one has the data.
class CatchingUp {
 public:
  Left operator()(const Json& status, Session& session) {
    const auto answer = session.admin("catch-up", since_);
    if (!answer && answer.error().code == Errc::kUnsupported) return {};  // the daemon of an older release
    if (!answer) return {answer.error().text, true};
    since_ = {answer->at("since").get<std::string>()};
    // `status` is older than the answer, so the first answer without hosts is not the end.
    const bool was_done = std::exchange(is_done_, answer->at("left").empty());
    if (was_done && is_done_) return {};
    const std::string words = "comparing files with the others";
    if (is_done_) return {words};
    if (answer->contains("obstacle"))
      return {fmt::format("{} has failed: {}", words, obstacle_of(*answer)), true, true};
    return waiting_for(words, 0, full_among(status, {own_name(status)}), line_bytes(status, "bytes_received"));
  }

 private:
  std::vector<std::string> since_;
  bool is_done_ = false;
};

Result<Session> session_for(const SyncOptions& options) {
  if (!options.path) return Session::open_as_user(options.socket);
  const auto mount = mount_above(absolute_path(*options.path));
  if (!mount) return fail(Errc::kRefused, pasteable(*options.path) + " lies in no mount of kinfs");
  return Session::through_mount(mount->directory);
}

void print_conflict_count(const SyncOptions& options) {
  auto session = session_for(options);
  const auto found = session.and_then([](Session& open) { return all_conflicts(open); });
  if (!found) return complain("conflicts are not counted here; `kinfs conflicts` lists them");
  if (!found->conflicts().empty()) complain(conflicts_words(found->conflicts_size()));
}

/// Returns whether files that were meant for a mount are not in it.
bool print_mount_troubles(const SyncOptions& options) {
  const auto session = session_for(options);
  const bool is_through_mount = session && !session->mount().empty();
  return complain_of_mounts(is_through_mount ? socket_of_mount(session->mount(), "") : socket_path_of(options.socket));
}

}  // namespace

int sync(const SyncOptions& options) {
  std::map<std::string, std::uint64_t> answers;
  const auto to_get = [&answers](const Json& status, Session&) { return left_to_get(status, answers); };
  const int code =
      wait_for_all([&] { return session_for(options); },
                   {AmongLaptops(), left_to_give, to_get, CatchingUp(), pins_part(), left_withheld, print_limits});
  if (code == kExitDone) print_conflict_count(options);
  return print_mount_troubles(options) && code == kExitDone ? kExitAttention : code;
}

}  // namespace kinfs::daemon
