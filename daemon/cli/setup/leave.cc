#include "daemon/cli/setup/leave.h"

#include <fmt/format.h>
#include <fmt/ranges.h>
#include <unistd.h>

#include <vector>

#include "daemon/cli/common/conflict_search.h"
#include "daemon/cli/common/host_status.h"
#include "daemon/cli/common/mounts.h"
#include "daemon/cli/common/progress.h"
#include "daemon/cli/common/session.h"
#include "daemon/cli/setup/handing_over.h"
#include "daemon/cli/setup/last_copies.h"
#include "daemon/cli/setup/only_server.h"
#include "fs/past/calls.h"
#include "storage/base/whole_file.h"

namespace kinfs::daemon {
namespace {

bool is_leaving(const Status::Cluster& cluster) {
  return cluster.knows_members && !cluster.is_member && !cluster.is_excused;
}

Result<void> check_can_leave(const LastCopies& last, const Status& status) {
  if (!last.local.empty()) {
    return fail(
        Errc::kRefused,
        fmt::format("this host has files in local folders, and no other host has a copy of them:{}\nkinfs: mount "
                    "it, and copy them out with `kinfs eject`, or remove them; `kinfs local --list` shows the folders",
                    last.local.text()));
  }
  const auto stays = [](const CountedHost& host) {
    return !host.is_left_out && !host.is_leaving && host.state != CountedHost::State::kAway;
  };
  if (std::ranges::none_of(last.report.hosts, stays)) {
    return fail(Errc::kRefused,
                fmt::format("this would remove THIS host, {}, and it reaches no other host that stays and could take "
                            "over its data. To remove another host that is lost, run 'kinfs remove-host NAME'",
                            status.node.name));
  }
  return check_room_for(last, status.node.name, status.disk.block_bytes, status.quorum.wanted);
}

struct LeavePlan {
  std::vector<std::string> exceptions;  // words for what stays behind
  bool has_counted_all = false;         // so no file of a local folder that the count has reached is at stake
};

/// The change of members brings all rows and blocks along, but cannot be taken back. So this checks that it can end,
/// and hands the history over while the others still listen.
Result<LeavePlan> prepare_departure(const std::string& socket, const Status& status, bool drops_history) {
  // The daemon refuses in these cases, and says why.
  if (!status.cluster.by_invitation || !status.cluster.knows_members || status.hosts.size() <= 1 ||
      status.withheld != 0)
    return LeavePlan();
  if (is_only_server(status, status.node.id)) {
    return fail(
        Errc::kRefused,
        fmt::format("this would remove THIS host, {}, which is the only server. First let a new one join, or make a "
                    "laptop the server with `kinfs nodes NAME --roaming no`; see REPLACE A HOST in kinfs-howto(7)",
                    status.node.name));
  }
  EjectedFiles ejected(status.disk.path);
  auto last = count_last_copies(socket, {.without = {status.node.id}, .intent = CountRequest::Intent::kGiveUp},
                                FileList::kSome, &ejected);
  if (!last) return pass(std::move(last));
  if (auto good = check_can_leave(*last, status); !good) return pass(std::move(good));
  std::vector<std::string> out;
  for (const auto& folder : ejected.folders())
    out.push_back("no other host gets the files of local folders; `kinfs eject` has copied them to " +
                  printable(folder));
  if (!last->broken.empty()) out.push_back("even with this host, " + lost_words(last->broken, last->report));
  if (const auto failures = last->failures(); !failures.empty())
    out.push_back("these places could not be counted; run `kinfs copies` on another host:" + failures);
  auto left = hand_history_over(
      socket,
      {.moves_blocks = true, .may_drop = drops_history, .way_out = "to leave all the same, add --drop-history"});
  if (!left) return pass(std::move(left));
  if (!left->empty()) out.push_back(std::move(*left));
  return LeavePlan{std::move(out), last->failures().empty()};
}

/// This file keeps the words for what stays behind, since a host that is leaving cannot find that out again.
std::string exceptions_note(const Status& status) { return status.disk.path + "/left-behind"; }

/// A full disk must not keep a host from leaving. Without the note, a later run promises nothing.
void note_exceptions(const Status& status, const std::string& words) {
  if (!write_whole_file(exceptions_note(status), words, 0600)) ::unlink(exceptions_note(status).c_str());
}

std::string noted_exceptions(const Status& status) {
  constexpr std::size_t kMostBytes = 16 << 20;
  return read_whole_file(exceptions_note(status), kMostBytes)
      .value_or("this host's history may stay behind, and so does all that the first run of this command has named");
}

/// Asks for the change of members. Returns words for what stays behind.
Result<std::string> begin_departure(const std::string& socket, Session& session, const Status& status,
                                    bool drops_history) {
  const GivingUp intent(socket);
  auto prepared = prepare_departure(socket, status, drops_history);
  const auto words = prepared ? fmt::format("{}", fmt::join(prepared->exceptions, "\nkinfs: ")) : "";
  if (prepared) note_exceptions(status, words);
  auto changed = prepared.and_then([&](const LeavePlan& departure) {
    return session.change_member(
        {status.node.id, cluster::ChangeMemberRequest::Change::kLeave, departure.has_counted_all, 1, ""});
  });
  if (changed) return words;
  // The request of an interrupted command may have come first.
  if (is_leaving(session.status().value_or(status).cluster)) return prepared ? words : noted_exceptions(status);
  ::unlink(exceptions_note(status).c_str());
  return pass(std::move(changed));
}

/// The change of members then gives the blocks of old versions only as far as they fit, and waits for none of them.
void drop_own_history(Session& session, const Status& status, std::string* exceptions) {
  const std::string words = "old versions of large files stay behind if the disks of the other hosts fill up";
  if (!exceptions->ends_with(words)) *exceptions += (exceptions->empty() ? "" : "\nkinfs: ") + words;
  note_exceptions(status, *exceptions);
  if (const auto dropped = session.ask<fs::PastStateCall>({.limits = {.days = 0}}); !dropped)
    complain("cannot drop the history, so the leave may wait for room: " + dropped.error().text);
}

/// A near host may have refused some changes while this host was leaving.
int tell_departure(const std::string& socket, bool has_exceptions) {
  const auto status = status_at(socket);
  if (!status) return give_up(status.error());
  const auto& data = status->disk.path;
  const auto has_left = fmt::format("{} has left cluster {}", status->node.name, status->cluster.id);
  if (const auto words = withheld_words(*status); !words.empty()) {
    complain(fmt::format("{}, but {}. Before you delete its data, stop kinfsd and run: kinfs export {} FOLDER",
                         has_left, words, pasteable(data)));
    return kExitAttention;
  }
  fmt::print(
      "{}, and the other hosts have all of its data{}.\nYou can now stop kinfsd and delete {}. "
      "To use this machine in a cluster again, see `kinfs help reset`.\n",
      has_left, has_exceptions ? ", except for what is named above" : "", data);
  return kExitDone;
}

int leave_itself(const std::string& socket, Session& session, const Status& status, bool drops_history) {
  if (status.cluster.is_excused || status.cluster.is_shut_out) {
    return give_up(
        {Errc::kRefused,
         fmt::format(
             "{} was removed, and is no longer a member, so it cannot leave. It may have "
             "files that no other host has, so do not delete {}; see `A host that was removed` in kinfs-howto(7)",
             status.node.name, status.disk.path)});
  }
  auto exceptions = is_leaving(status.cluster) ? Result<std::string>(noted_exceptions(status))
                                               : begin_departure(socket, session, status, drops_history);
  if (!exceptions) return give_up(exceptions.error());
  if (drops_history && !status.cluster.has_left) drop_own_history(session, status, &*exceptions);
  if (!exceptions->empty()) complain(*exceptions);
  if (auto followed = follow_change(socket, true); !followed) return give_up(followed.error());
  const int code = tell_departure(socket, !exceptions->empty());
  if (!status.node.roaming) tell_of_absent_laptops(status);
  tell_of_daily_backup(status, status.node.name);
  return code;
}

}  // namespace

int leave(const LeaveOptions& options) {
  const auto socket = socket_path_of(options.socket);
  if (const auto mounted = mounted_through(socket); !mounted.empty()) {
    return give_up(
        {Errc::kRefused,
         fmt::format(
             "{} is mounted here, and would stop working when this host leaves. Unmount it first: kinfs umount {}",
             printable(mounted.front()), printable(mounted.front()))});
  }
  auto session = Session::open(socket);
  if (!session) return give_up(session.error());
  auto status = session->status();
  if (!status) return give_up(status.error());
  return leave_itself(socket, *session, *status, options.drops_history);
}

}  // namespace kinfs::daemon
