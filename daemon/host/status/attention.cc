#include "daemon/host/status/attention.h"

#include <fmt/format.h>

#include <algorithm>
#include <functional>

namespace kinfs::daemon {
namespace {

constexpr const char* kBringItBack = "switch it on, start its kinfsd, or check the network";
constexpr const char* kAwaitCopying = "keep the hosts running until the data is copied";
constexpr const char* kUpgradeIt = "upgrade kinfs on that host";

std::string way_out_of_full_disk(const cluster::Node& node, NodeId host) {
  if (node.roams(host)) return "free some space on its disk";
  if (std::ranges::count_if(node.members(), [&](const Member& one) { return !node.roams(one.node); }) == 1)
    return "free some space on its disk, give it a larger one, or let a host with room join with `kinfs invite`";
  return fmt::format(
      "free some space on its disk, give it a larger one with `kinfs replace-disk`, or let it roam with `kinfs nodes "
      "{} --roaming yes`; `kinfs copies` shows which files have fewer copies",
      node.name_of(host));
}

Problem problem_of(Problem::Kind kind, const std::string& host, std::string_view predicate, const char* way_out) {
  return {kind, host, fmt::format("{} {}", host, predicate), way_out};
}

/// Roaming hosts come and go, so one that is away is well. Nor does a roaming host need the others.
void add_peer(const cluster::Node& node, const cluster::PeerView& peer, std::vector<Problem>& out) {
  using enum Problem::Kind;
  const auto add = [&](Problem::Kind kind, const char* predicate, const char* way_out) {
    out.push_back(problem_of(kind, peer.member.name, predicate, way_out));
  };
  if (peer.format < kFormatNumber) add(kHostOutdated, "needs an upgrade", kUpgradeIt);
  if (peer.format > kFormatNumber) add(kHostOutdated, "runs a newer release", "upgrade kinfs on this host");
  if (!node.roams(peer.member.node)) {
    const bool is_needed = !node.roams(node.self()) && peer.format == kFormatNumber;
    const bool was_heard = peer.last_heard_ms >= 0;
    if (is_needed && !was_heard) add(kHostUnseen, "has not answered yet", kBringItBack);
    if (is_needed && was_heard && peer.suspected) add(kHostDown, "is down", kBringItBack);
    if (peer.hints != 0) add(kHostLacksChanges, "lacks changes that wait here", kAwaitCopying);
  }
  if (peer.suspected) return;  // its last word may be weeks old
  if (peer.full) add(kHostFull, "has a full disk", way_out_of_full_disk(node, peer.member.node).c_str());
  // Data that only one host has does not show in the counters of the others.
  if (peer.owes != 0) add(kHostKeepsChanges, "keeps changes that others lack", kAwaitCopying);
  // No file depends on a laptop that is getting its copy.
  if (peer.lacks && !node.roams(peer.member.node)) add(kHostIncomplete, "is incomplete", kAwaitCopying);
}

/// Whether this host roams and is being filled, and nothing holds that up. It works through the others meanwhile, and
/// no file depends on it. That is not so for a host that was near, since it hands its share over.
bool gets_first_copy(const cluster::Node& node, const Status& s) {
  const bool is_filling = node.layouts().can_go_without(node.self()) && s.own_copy.first_copy_percent < 100;
  const auto is_stuck = [](const Status::Task& task) { return task.obstacle || !task.down.empty(); };
  return is_filling && s.reaches_server() && std::ranges::none_of(s.tasks, is_stuck);
}

std::string way_out_of_unsent(const cluster::Node& node, const Status& s) {
  if (node.layouts().is_vacant(node.layouts().head())) return "keep this host; the changes go to the next server";
  if (s.reaches_server()) return "run `kinfs sync`, which says what holds them up";
  return fmt::format("connect this host to the network, and check that {} is on; the changes then go by themselves. {}",
                     s.server_words(), kIfReplacedWords);
}

void add_own_problems(const cluster::Node& node, bool saves_fail, Status& s) {
  using enum Problem::Kind;
  if (!s.cluster.knows_members) {
    s.add_own(kCannotTell, "does not know the members yet",
              "let it reach a member; see cluster.member in kinfs.toml(5)");
  } else if (!s.cluster.is_member) {
    s.add_own(kNoMember, "is no member", "see `kinfs help reset`");
  }
  if (node.journal_waits())
    s.add_own(kUnsentChanges, "has changes that have not reached " + s.server_words(), way_out_of_unsent(node, s));
  if (s.withheld != 0)
    s.add_own(kWithheldChanges, "keeps changes of a stolen host",
              "check them, then `kinfs accept` or undo them; see `Laptops that meet` in kinfs(7)");
  if (node.is_sealed()) s.add_own(kFailedWrites, "takes no writes", "let `kinfs replace-disk` finish, or end it");
  if (s.disk.full) s.add_own(kDiskFull, "has a full disk", way_out_of_full_disk(node, node.self()));
  if (saves_fail) s.add_own(kFailedWrites, "has failed writes", "read the daemon's log, and check the disk");
  if (s.scrub.beyond_repair != 0) s.add_own(kDamagedData, "has damaged data", "start all hosts, and run `kinfs scrub`");
  if (s.scrub.lost != 0)
    s.add_own(kLostData, "has lost data", "check the disks, and put missing files back from a backup");
  if (s.dot_clashes != 0)
    s.add_own(kDotClash, "has a damaged history", "make sure that no copy of a data directory runs as a second host");
  if ((s.database.incomplete != 0 || s.database.lacks_blocks) && !gets_first_copy(node, s))
    s.add_own(kIncomplete, "is incomplete", kAwaitCopying);
}

}  // namespace

void report_own_removal(const std::string& member, Status& status) {
  using enum Problem::Kind;
  status.cluster.is_shut_out = true;
  // These ask for a connection, which would not help.
  std::erase_if(status.problems, [](const Problem& one) {
    return one.kind == kUnsentChanges || one.kind == kHostDown || one.kind == kHostUnseen ||
           one.kind == kHostLacksChanges;
  });
  status.add_own(kNoMember, fmt::format("was removed from the share, so {} refuses it", member),
                 "its files stay here, but no change is sent or fetched. To get unsent work out, turn the mount into "
                 "plain files with `kinfs eject DIR`; see `A host that was removed` in kinfs-howto(7)");
}

void add_node_problems(const cluster::Node& node, bool saves_fail, Status& status) {
  using enum Problem::Kind;
  auto& out = status.problems;
  for (const auto& peer : node.peers()) {
    if (peer.member.node != node.self()) add_peer(node, peer, out);
  }
  for (const auto& stolen : status.stolen) {
    for (const auto& host : stolen.not_heard) {
      // A server that was only removed is dead, and a laptop hears of that when it is back.
      const auto member = std::ranges::find(status.hosts, host, &Status::Host::name);
      if (!stolen.ends_tokens && member != status.hosts.end() && member->roaming) continue;
      out.push_back(
          problem_of(kBanUnheard, host, fmt::format("has not heard that {} is shut out", stolen.name), kBringItBack));
    }
    for (const auto& host : stolen.older_release)
      out.push_back(
          problem_of(kBanUnenforced, host, fmt::format("needs an update to shut {} out", stolen.name), kUpgradeIt));
  }
  add_own_problems(node, saves_fail, status);
  if (node.layouts().is_vacant(node.layouts().head())) {
    out.push_back(
        {kNoServer, "", "this cluster has no server any more",
         "let a new one join with `kinfs invite`, or make a laptop the server with `kinfs nodes NAME --roaming "
         "no`; see REPLACE A HOST in kinfs-howto(7)"});
  } else if (node.layouts().changing() && !gets_first_copy(node, status)) {
    out.push_back({kMembersChange, "", "the members are changing", kAwaitCopying});
  }
  // Old blocks may wait for a laptop for weeks. That matters only if a disk gets full, which is a problem of its own.
  if (!std::ranges::all_of(node.space().waits_for, std::bind_front(&cluster::Node::roams, &node)))
    out.push_back({kSpaceKept, "", "no space is freed until all hosts are up", "start the hosts that are away"});
  if (!status.clocks.wrong.empty())
    out.push_back({kWrongClock, "", "a clock is wrong", "set the clocks of all hosts by NTP"});
}

}  // namespace kinfs::daemon
