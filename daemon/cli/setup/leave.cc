#include "daemon/cli/setup/leave.h"

#include <fmt/format.h>
#include <fmt/ranges.h>

#include <vector>

#include "daemon/cli/common/conflict_search.h"
#include "daemon/cli/common/host_status.h"
#include "daemon/cli/common/mounts.h"
#include "daemon/cli/common/progress.h"
#include "daemon/cli/common/session.h"
#include "daemon/cli/setup/stolen.h"

namespace kinfs::daemon {
namespace {

/// Says what a host that was removed as lost can still do. It comes before the wait, which may be long.
void say_what_lost_allows(const Status& status, const std::string& host) {
  for (const auto& stolen : items_of(status.stolen)) {
    if (stolen.name == host || stolen.id == host) return;
  }
  complain(
      fmt::format("{0} can read nothing new with its own key, but that key stays valid: if it comes back, the changes "
                  "and removals that were made on it reach all hosts, and so do hosts that it has let in. If it may be "
                  "in the wrong hands, run: kinfs leave --stolen {0}",
                  printable(host)));
}

bool is_leaving(const Status::Cluster& cluster) {
  return cluster.knows_members && !cluster.is_member && !cluster.is_excused;
}

/// A near host may have refused some changes while this host was leaving.
int tell_departure(const std::string& socket) {
  auto session = Session::open(socket);
  const auto status = session ? session->status() : pass(std::move(session));
  if (!status) return give_up(status.error());
  const auto& data = status->disk.path;
  const auto has_left = fmt::format("{} has left cluster {}", status->node.name, status->cluster.id);
  if (const auto words = withheld_words(*status); !words.empty()) {
    complain(fmt::format("{}, but {}. Before you delete its data, stop kinfsd and run: kinfs export {} FOLDER",
                         has_left, words, pasteable(data)));
    return kExitAttention;
  }
  fmt::print(
      "{}, and the other hosts have all of its data.\nYou can now stop kinfsd and delete {}. "
      "To use this machine in a cluster again, see `kinfs help reset`.\n",
      has_left, data);
  return kExitDone;
}

}  // namespace

int leave(const LeaveOptions& options) {
  const auto socket = socket_path_of(options.socket);
  if (!options.stolen.empty()) return shut_out(socket, options.stolen);
  const bool self_leaves = options.lost.empty();
  if (self_leaves && options.force) return complain("--force requires --lost"), kExitUsage;
  if (self_leaves) {
    if (const auto mounted = mounted_through(socket); !mounted.empty()) {
      return give_up(
          {Errc::kRefused,
           fmt::format(
               "{} is mounted here, and would stop working when this host leaves. Unmount it first: kinfs umount {}",
               printable(mounted.front()), printable(mounted.front()))});
    }
  }
  auto session = Session::open(socket);
  if (!session) return give_up(session.error());
  auto status = session->status();
  if (!status) return give_up(status.error());
  using Change = cluster::ChangeMemberRequest::Change;
  const auto host = self_leaves ? status->node.id : options.lost;
  const cluster::ChangeMemberRequest request{host, self_leaves ? Change::kLeave : Change::kExcuse, options.force, 1,
                                             ""};
  const auto& cluster = status->cluster;
  if (self_leaves && cluster.is_excused) {
    return give_up({Errc::kRefused,
                    fmt::format("{} was taken for lost, and is no longer a member, so it cannot leave. It may have "
                                "files that no other host has, so do not delete {}; see leave --lost in kinfs(1)",
                                status->node.name, status->disk.path)});
  }
  const auto leaves_already = [self_leaves](const Result<Status>& now) {
    return self_leaves && now && is_leaving(now->cluster);
  };
  if (!leaves_already(status)) {
    auto changed = session->change_member(request);
    // The request of an interrupted command may have come first.
    if (!changed && !leaves_already(session->status())) return give_up(changed.error());
  }
  if (!self_leaves) say_what_lost_allows(*status, options.lost);
  if (auto followed = follow_change(socket, self_leaves); !followed) return give_up(followed.error());
  if (self_leaves) return tell_departure(socket);
  fmt::print("{} is no longer a member. The other hosts have replaced its copies from their own.\n",
             printable(options.lost));
  return kExitDone;
}

}  // namespace kinfs::daemon
