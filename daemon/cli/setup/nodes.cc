#include "daemon/cli/setup/nodes.h"

#include <fmt/format.h>

#include <vector>

#include "daemon/base/config.h"
#include "daemon/cli/common/progress.h"
#include "daemon/cli/common/session.h"
#include "daemon/cli/setup/last_copies.h"
#include "fs/past/calls.h"

namespace kinfs::daemon {
namespace {

void print_nodes(const Json& ring) {
  fmt::print("{:<16} {:>6} {:<16} {:>8} {}\n", "HOST", "WEIGHT", "ZONE", "HOLDS", "ID");
  const auto partitions = ring.at("partitions").get<double>();
  for (const auto& h : ring.at("hosts")) {
    const auto zone = h.at("zone").get<std::string>();
    const auto holds = h.value("roaming", false)
                           ? std::string("roams")
                           : fmt::format("{:.1f} %", 100 * h.at("owned").get<double>() / partitions);
    fmt::print("{:<16} {:>6} {:<16} {:>8} {}\n", h.at("name").get<std::string>(), h.at("weight").get<int>(),
               zone.empty() ? "-" : printable(zone), holds, h.at("id").get<std::string>());
  }
}

/// Returns the request for the change; values without an option stay as they are. Returns nullopt when nothing
/// changes.
Result<std::optional<cluster::ChangeMemberRequest>> request_of(const NodesOptions& options, const Json& ring) {
  std::vector<Json> called;
  for (const auto& h : ring.at("hosts")) {
    if (h.at("name") == options.host || h.at("id") == options.host) called.push_back(h);
  }
  if (called.size() != 1) {
    return fail(Errc::kNotFound, called.empty()
                                     ? fmt::format("no host of this cluster is called {}", printable(options.host))
                                     : fmt::format("{} hosts are called {}: name one by its id, see kinfs nodes",
                                                   called.size(), printable(options.host)));
  }
  using Change = cluster::ChangeMemberRequest::Change;
  const auto& host = called.front();
  cluster::ChangeMemberRequest out{host.at("id").get<std::string>(), Change::kShare, false,
                                   host.at("weight").get<std::uint32_t>(), host.at("zone").get<std::string>()};
  if (options.roaming) {
    if (*options.roaming == host.value("roaming", false)) return std::nullopt;
    out.change = *options.roaming ? Change::kRoam : Change::kStay;
    return out;
  }
  if (options.weight) out.weight = *options.weight;
  if (options.zone) out.zone = *options.zone;
  if (out.weight == host.at("weight").get<std::uint32_t>() && out.zone == host.at("zone").get<std::string>()) {
    return std::nullopt;
  }
  return out;
}

/// The history reaches as far as a near host has room, so it would shrink at once without the roomiest one.
Result<void> check_history_fits(Session& session, const Status& status, const Status::Ring::Share& roamer) {
  const auto state_of = [&](const Status::Ring::Share& host) {
    return session.ask<fs::PastStateCall>({.host = host.id == status.node.id ? "" : host.name})
        .value_or(fs::HistoryState{});
  };
  const auto own = state_of(roamer);
  std::uint64_t room = 16 << 20;  // even a full disk keeps so much
  for (const auto& host : status.ring->hosts) {
    if (!host.roaming && host.id != roamer.id) room = std::max(room, state_of(host).limit_bytes);
  }
  if (std::min(own.bytes, own.limit_bytes) <= room) return {};
  return fail(Errc::kNoSpace,
              fmt::format("the history of {0} has {1} MiB, and the other near hosts in reach have room for {2} MiB; "
                          "give one of them more, or shorten the history with `kinfs history --room-mib {2}` on {0}",
                          roamer.name, own.bytes >> 20, room >> 20));
}

/// A host drops a copy only after the new owners have it. But a change whose last copies find no room would never end.
Result<void> check_can_roam(const std::string& socket, Session& session, const std::string& id) {
  auto status = session.status();
  if (!status) return pass(std::move(status));
  const auto hosts = status->ring.value_or(Status::Ring()).hosts;
  const auto host = std::ranges::find(hosts, id, &Status::Ring::Share::id);
  // The daemon refuses in these cases, and says why.
  if (!status->cluster.by_invitation || host == hosts.end() ||
      std::ranges::count(hosts, false, &Status::Ring::Share::roaming) == 1)
    return {};
  if (auto good = check_history_fits(session, *status, *host); !good) return good;
  auto last = count_last_copies(socket, {.without = {id}}, FileList::kSome);
  if (!last) return last.error().code == Errc::kUnsupported ? Result<void>() : pass(std::move(last));
  return check_room_for(*last, host->name, id == status->node.id ? status->disk.block_bytes : UINT64_MAX,
                        status->quorum.wanted);
}

int change(const NodesOptions& options, Session& session, const Json& ring, const std::string& socket) {
  const auto request = request_of(options, ring);
  if (!request) return give_up(request.error());
  if (*request && (*request)->change == cluster::ChangeMemberRequest::Change::kRoam) {
    if (auto good = check_can_roam(socket, session, (*request)->host); !good) return give_up(good.error());
  }
  if (*request) {
    auto changed = session.change_member(**request);
    if (!changed) return give_up(changed.error());
  }
  if (auto followed = follow_change(socket, false); !followed) return give_up(followed.error());
  auto after = session.admin("ring");
  if (!after) return give_up(after.error());
  print_nodes(*after);
  return kExitDone;
}

}  // namespace

int nodes(const NodesOptions& options) {
  const bool changes = options.weight || options.zone || options.roaming;
  if (changes == options.host.empty()) {
    complain(changes ? "name the host to change, as in `kinfs nodes HOST --weight 2`"
                     : "say what to change: --weight, --zone, or --roaming");
    return kExitUsage;
  }
  if (options.zone && !options.zone->empty()) {
    if (auto good = check_name(*options.zone, "a zone's name"); !good) {
      complain("--zone: " + good.error().text);
      return kExitUsage;
    }
  }
  const auto socket = socket_path_of(options.socket);
  auto session = Session::open(socket);
  if (!session) return give_up(session.error());
  auto ring = session->admin("ring");
  if (!ring) return give_up(ring.error());
  try {
    if (changes) return change(options, *session, *ring, socket);
    if (options.json) {
      print_json(ring->at("hosts"));
    } else {
      print_nodes(*ring);
    }
    return kExitDone;
  } catch (const Json::exception& e) {
    return give_up_unreadable(e);
  }
}

}  // namespace kinfs::daemon
