#include "daemon/serve/attention.h"

#include <fmt/format.h>

#include <algorithm>

namespace kinfs::daemon {
namespace {

/// Roaming hosts come and go, so one that is away is well. Nor does a roaming host need the others.
void add_peer(const cluster::Node& node, const cluster::PeerView& peer, std::vector<std::string>& out) {
  const auto say_if = [&](bool holds, const char* words) {
    if (holds) out.push_back(fmt::format("{} {}", peer.member.name, words));
  };
  if (!node.roams(peer.member.node)) {
    const bool is_needed = !node.roams(node.self());
    const bool was_heard = peer.last_heard_ms >= 0;
    say_if(is_needed && !was_heard, "has not answered yet");
    say_if(is_needed && was_heard && peer.suspected, "is down");
    say_if(peer.hints != 0, "lacks changes that wait here");
  }
  say_if(peer.full, "has a full disk");
  // Data that only one host has does not show in the counters of the others.
  say_if(peer.owes != 0, "keeps changes that others lack");
  say_if(peer.lacks, "is incomplete");
}

}  // namespace

std::vector<std::string> needs_attention(const cluster::Node& node, const std::string& self, const HostTroubles& host) {
  std::vector<std::string> out;
  for (const auto& peer : node.peers()) {
    if (peer.member.node != node.self()) add_peer(node, peer, out);
  }
  for (const auto& ban : node.bans()) {
    for (const auto id : ban.not_heard) {
      out.push_back(fmt::format("{} has not heard that {} is stolen", node.name_of(id), node.name_of(ban.node)));
    }
    for (const auto id : ban.unable) {
      out.push_back(fmt::format("{} needs an update to shut {} out", node.name_of(id), node.name_of(ban.node)));
    }
  }
  // A host that only holds the level back is well: an upgrade waits before each host until nothing needs attention.
  const auto levels = node.levels();
  for (const auto& [id, reads] : levels.behind) {
    if (reads && reads->daemon < levels.level) out.push_back(fmt::format("{} needs an upgrade", node.name_of(id)));
  }
  std::sort(out.begin(), out.end());
  const auto say_if = [&](bool holds, const char* words) {
    if (holds) out.push_back(fmt::format("{} {}", self, words));
  };
  say_if(!node.knows_members(), "does not know the members yet");
  say_if(node.knows_members() && !node.layouts().is_member(node.self()), "is no member");
  say_if(node.journal_waits(), "has changes that have reached no near host");
  say_if(node.withheld() != 0, "keeps changes of a stolen host");
  say_if(host.is_disk_full, "has a full disk");
  say_if(host.saves_fail, "has failed writes");
  say_if(host.is_database_damaged, "has a damaged database");
  say_if(host.has_kept_database, "has a kept database");
  say_if(node.beyond_repair() + node.rows_waiting() != 0, "has damaged data");
  say_if(node.counters().rows_lost != 0, "has lost data");
  say_if(node.counters().dot_clashes != 0, "has a damaged history");
  say_if(node.incomplete() != 0 || node.lacks_blocks(), "is incomplete");
  if (node.layouts().changing()) out.emplace_back("the members are changing");
  // Not during an upgrade, which waits before each host until nothing needs attention.
  if (const auto space = node.space(); !space.waits_for.empty() && !space.older_member) {
    out.emplace_back("no space is freed until all hosts are up");
  }
  if (host.is_clock_wrong) out.emplace_back("a clock is wrong");
  return out;
}

}  // namespace kinfs::daemon
