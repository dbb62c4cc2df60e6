#include "daemon/cli/state/sync.h"

#include <fmt/format.h>

#include <algorithm>
#include <map>
#include <optional>
#include <utility>
#include <vector>

#include "daemon/cli/common/conflict_search.h"
#include "daemon/cli/common/counts.h"
#include "daemon/cli/common/host_status.h"
#include "daemon/cli/common/lost_files.h"
#include "daemon/cli/common/mounts.h"
#include "daemon/cli/common/process.h"
#include "daemon/cli/common/progress.h"
#include "daemon/cli/common/session.h"
#include "daemon/cli/common/waiting.h"

namespace kinfs::daemon {
namespace {

bool is_roaming(const Status::Host& host) { return host.roaming; }

/// Returns the first of these hosts whose disk is full; empty if there is none.
std::string full_among(const Status& status, const std::vector<std::string>& names) {
  for (const auto& h : status.hosts) {
    if (h.full && std::find(names.begin(), names.end(), h.name) != names.end()) return h.name;
  }
  return {};
}

/// Returns the name of this host if its full disk refuses even rows; else nothing. No exchange waits for its blocks.
std::string refusing_self(const Status& status) {
  const bool refuses = std::ranges::count(status.problems, Problem::Kind::kFailedWrites, &Problem::kind) != 0;
  return refuses ? full_among(status, {status.node.name}) : "";
}

/// `count`: of the rows and blocks that are left. `full`: a host whose full disk may keep the wait from its end, or
/// empty. `bytes`: a counter of the line.
Left waiting_for(const std::string& words, std::uint64_t count, const std::string& full, std::optional<double> bytes) {
  if (full.empty()) return under_way({words, {.left = static_cast<double>(count), .moved = bytes}});
  return {fmt::format("{}, but {} has a full disk; make room on that host", words, full), true, true, count};
}

/// A mount keeps the changes that a full disk refuses in memory, and offers them again each second.
Left left_refused(const Status& status, Session& /*session*/) {
  if (refusing_self(status).empty()) return {};
  return {status.node.name + " has a full disk and refuses changes, which are lost if its mount ends; make room there",
          true};
}

Left left_withheld(const Status& status, Session& session) {
  if (status.withheld == 0) return {};
  if (session.mount().empty()) return {withheld_words(status), true, true};
  // A mount tells no paths, but this user may have the socket too.
  auto words = withheld_words(status_at(socket_of_mount(session.mount(), "")).value_or(status));
  return words.empty() ? Left{} : Left{std::move(words), true, true};
}

/// Hosts that hold the same are not in sync if they lack a part of a file.
Part copies_part() {
  return [has_named = false](const Status& status, Session& /*session*/) mutable -> Left {
    if (auto words = uncounted_words(status); !words.empty()) return {std::move(words), true, true};
    if (!may_have_lost_files(status)) return {status.copies.counting ? "counting copies" : ""};
    if (!std::exchange(has_named, true)) {
      ProgressLine::erase();
      print_lost_files(status, stderr);
    }
    return {"all changes are exchanged, but some files cannot be read; `kinfs copies` names them", true, true};
  };
}

Left left_to_fetch(const Status& status, Session& /*session*/) {
  const auto& copy = status.own_copy;
  if (copy.files_to_come != 0)
    return waiting_for("fetching large files", copy.files_to_come, "", status.line.bytes_received);
  if (copy.files_stuck == 0) return {};
  return {fmt::format("{} large files cannot be fetched now; `kinfs not-here` lists them", copy.files_stuck), true};
}

/// Success means that this host has the large files, and another one too. Further full hosts hold nothing up.
Part room_part() {
  constexpr std::int64_t kCountMs = 7000;  // by then a host has counted the latest files, and told the others
  return [since_ms = std::int64_t{0}](const Status& status, Session& /*session*/) mutable -> Left {
    if (status.node.roaming) return {};  // its journal waits for a host with room
    const auto has_room = [](const Status::Host& host) { return !host.roaming && !host.full; };
    const bool has_taker = std::ranges::any_of(others_up(status), has_room);
    Left out;
    for (const auto& host : status.hosts) {
      if (!host.full || host.roaming || !host.is_up() || (has_taker && !host.is_self)) continue;
      const auto kind = host.is_self ? Problem::Kind::kLacksCopies : Problem::Kind::kHostLacksCopies;
      const auto is_lack = [&](const Problem& one) { return one.kind == kind && one.subject == host.name; };
      if (std::ranges::any_of(status.problems, is_lack))
        return waiting_for("exchanging large files", 0, host.name, std::nullopt);
      if (since_ms == 0) since_ms = detail::mono_now_ms();
      if (detail::mono_now_ms() - since_ms < kCountMs) out.words = "counting copies";
    }
    return out;
  };
}

/// The last part of `sync`: says what the wait does not cover.
Left print_limits(const Status& status, Session& session) {
  ProgressLine::erase();
  std::vector<std::string> near, away;
  for (const auto& h : status.hosts) {
    if (!h.is_up()) away.push_back(h.name);
    if (h.is_up() && !h.is_self && !h.roaming) near.push_back(h.name);
  }
  if (!near.empty()) complain(fmt::format("{} is in sync with {}", status.node.name, fmt::join(near, ", ")));
  if (away.size() == 1) complain(away.front() + " is away; changes are exchanged when it is back");
  if (away.size() > 1)
    complain(fmt::format("{} are away; changes are exchanged when they are back", fmt::join(away, ", ")));
  if (status.disk.full) complain(status.node.name + " has a full disk; writes that have failed are not included");
  for (const auto& h : status.hosts) {
    if (h.full && !h.roaming)
      complain(h.name + " gets no large files until its disk has room; `kinfs copies` shows which have fewer copies");
  }
  if (status.own_copy.files_not_here != 0) {
    complain(fmt::format("some large files are {}; `kinfs not-here` lists them",
                         status.own_copy.short_of_room ? "not here for lack of room" : "evicted"));
  }
  auto own = status;
  if (!session.mount().empty()) show_own_choices(own, mounted_through(socket_of_mount(session.mount(), "")));
  for (const auto& path : gone_pins(own)) complain(gone_pin_words(path));
  return {};
}

/// A roaming host that reaches only other roaming hosts exchanges its changes with these. That is not all of a sync.
class AmongLaptops {
 public:
  Left operator()(const Status& status, Session& session) {
    const auto up = others_up(status);
    if (up.empty() || !status.node.roaming || !std::ranges::all_of(up, is_roaming)) return {};
    const auto answer = session.admin("catch-up", since_);
    if (!answer) return {answer.error().text, true};
    since_ = {answer->at("since").get<std::string>()};
    if (answer->contains("obstacle"))
      return {"the exchange of changes has failed: " + obstacle_of(*answer), true, true};
    const auto done = answer->value("carriers", std::vector<std::string>());
    if (done.size() < up.size())
      return waiting_for("exchanging changes with other roaming hosts", 0, refusing_self(status),
                         status.line.bytes_sent);
    return {fmt::format("{} is in sync with {}, but reaches no near host; whichever of them reaches one first hands "
                        "the changes over",
                        status.node.name, fmt::join(done, ", ")),
            true};
  }

 private:
  std::vector<std::string> since_;
};

Left left_to_give(const Status& status, Session& /*session*/) {
  if (auto paused = pause_words(status); !paused.empty()) return {std::move(paused), true, true};
  const auto removal = std::ranges::find(status.problems, Problem::Kind::kNoMember, &Problem::kind);
  if (status.cluster.is_shut_out && removal != status.problems.end())
    return {fmt::format("{}; {}", removal->words, removal->way_out), true, true};
  const auto up = others_up(status);
  const bool is_alone = status.node.roaming ? std::all_of(up.begin(), up.end(), is_roaming) : up.empty();
  if (is_alone && status.hosts.size() > 1) {
    const auto kept = status.hints;
    return {fmt::format("{} reaches no {} host, so it cannot exchange changes{}", status.node.name,
                        up.empty() ? "other" : "near", kept == 0 ? "" : "; it has " + changes_words(kept) + " to send"),
            true};
  }
  // Those for a host that is away stay until it is back.
  std::uint64_t waiting = status.only_here;
  const bool needs_gate =
      waiting != 0 && std::all_of(up.begin(), up.end(), [&](const Status::Host& h) { return h.roaming || h.full; });
  std::vector<std::string> needed{status.node.name};
  for (const auto& h : up) {
    const auto hints = h.hints;
    waiting += hints;
    if (hints != 0 || (needs_gate && !h.roaming)) needed.push_back(h.name);
  }
  if (waiting == 0) return {};
  return waiting_for("sending changes", waiting, full_among(status, needed), status.line.bytes_sent);
}

/// `answers`: how many each host had given when the command began. The next one may have been on its way then, and
/// the one after it may pass on an old answer of a third host.
Left left_to_get(const Status& status, std::map<std::string, std::uint64_t>& answers) {
  const auto up = others_up(status);
  for (const auto& h : up) answers.try_emplace(h.name, h.answers);
  if (auto stage = first_copy_stage(status); !stage.is_over()) return under_way(std::move(stage));
  const auto received = status.line.bytes_received;
  const auto& database = status.database;
  if (const auto partitions = database.incomplete; partitions != 0) {
    return waiting_for("fetching missing small files", partitions, refusing_self(status), received);
  }
  if (database.lacks_blocks) return under_way({"fetching missing large files", {.moved = received}});
  Left left;
  for (const auto& h : up) {
    const auto& name = h.name;
    if (const auto kept = h.keeps_for_this.value_or(0); kept != 0) {
      return waiting_for("receiving changes from " + name, kept, full_among(status, {status.node.name, name}),
                         received);
    }
    if (h.answers - answers.at(name) < 3) left.words = "asking the other hosts for changes";
  }
  return left;
}

/// Hints do not cover all: the host that keeps them may be switched off, while another one has the data.
class CatchingUp {
 public:
  Left operator()(const Status& status, Session& session) {
    const auto answer = session.admin("catch-up", since_);
    if (!answer) return {answer.error().text, true};
    since_ = {answer->at("since").get<std::string>()};
    // `status` is older than the answer, so the first answer without hosts is not the end.
    const bool was_done = std::exchange(is_done_, answer->at("left").empty());
    if (was_done && is_done_) return {};
    const std::string words = "comparing files with the others";
    if (is_done_) return {words};
    if (answer->contains("obstacle"))
      return {fmt::format("{} has failed: {}", words, obstacle_of(*answer)), true, true};
    return waiting_for(words, 0, refusing_self(status), status.line.bytes_received);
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
  const auto to_get = [&answers](const Status& status, Session&) { return left_to_get(status, answers); };
  const int code =
      wait_for_all([&] { return session_for(options); },
                   {AmongLaptops(), left_to_give, to_get, CatchingUp(), pins_part(), left_withheld, copies_part(),
                    choosing_part(), left_to_fetch, room_part(), left_refused, print_limits});
  if (code == kExitDone) print_conflict_count(options);
  return print_mount_troubles(options) && code == kExitDone ? kExitAttention : code;
}

}  // namespace kinfs::daemon
