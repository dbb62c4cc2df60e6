#include "daemon/cli/setup/nodes.h"

#include <fmt/format.h>

#include <vector>

#include "daemon/base/config.h"
#include "daemon/cli/common/progress.h"
#include "daemon/cli/common/session.h"
#include "daemon/cli/setup/handing_over.h"
#include "daemon/cli/setup/last_copies.h"

namespace kinfs::daemon {
namespace {

void print_nodes(const Json& ring) {
  fmt::print("{:<16} {:>6} {:<16} {:>8} {}\n", "HOST", "WEIGHT", "ZONE", "HOLDS", "ID");
  const auto partitions = ring.at("partitions").get<double>();
  for (const auto& h : ring.at("hosts")) {
    const auto zone = h.at("zone").get<std::string>();
    const auto holds = h.at("roaming").get<bool>()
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
    if (*options.roaming == host.at("roaming").get<bool>()) return std::nullopt;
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

/// A roaming host evicts old versions, and nobody keeps their blocks while it is away. So the near hosts adopt them.
Result<void> hand_roamers_history_over(const std::string& socket, const std::string& id, bool may_drop) {
  const auto is_roamer = [&](const Status::Host& host) { return id_in_hex(id_of_host(host)) == id; };
  // The change would wait for these hosts too.
  auto status = follow_status(by_socket(socket), [&](const Status& now, Session&) {
    const auto is_heir = [&](const Status::Host& host) { return host.is_up() && !host.roaming && !is_roamer(host); };
    const bool has_heir = std::ranges::any_of(now.hosts, is_heir);
    for (const auto& host : now.hosts) {
      if (may_drop || host.is_up() || host.roaming || (has_heir && !is_roamer(host))) continue;
      return Stage{"waiting to hand the history over",
                   {},
                   printable(host.name) +
                       " does not answer, and the change begins when it is back. To begin now, add --drop-history"};
    }
    return Stage{};
  });
  if (!status) return pass(std::move(status));
  const auto roamer = std::ranges::find_if(status->hosts, is_roamer);
  if (roamer == status->hosts.end()) return fail(Errc::kNotFound, "that host is no member any more");
  auto left = hand_history_over(socket, {.moves_blocks = true,
                                         .may_drop = may_drop,
                                         .way_out = "to let it roam all the same, add --drop-history",
                                         .roamer = *roamer});
  if (!left) return pass(std::move(left));
  if (!left->empty()) complain(*left);
  return {};
}

/// A host drops a copy only after the new owners have it. But a change whose last copies find no room would never end.
Result<void> prepare_roaming(const std::string& socket, Session& session, const std::string& id, bool drops_history) {
  auto status = session.status();
  if (!status) return pass(std::move(status));
  const auto hosts = status->ring.value_or(Status::Ring()).hosts;
  const auto host = std::ranges::find(hosts, id, &Status::Ring::Share::id);
  // The daemon refuses in these cases, and says why.
  if (!status->cluster.by_invitation || host == hosts.end() ||
      std::ranges::count(hosts, false, &Status::Ring::Share::roaming) == 1)
    return {};
  auto last = count_last_copies(socket, {.without = {id}}, FileList::kSome);
  if (!last) return pass(std::move(last));
  auto fits = check_room_for(*last, host->name, id == status->node.id ? status->disk.block_bytes : UINT64_MAX,
                             status->quorum.wanted);
  if (!fits) return fits;
  return hand_roamers_history_over(socket, id, drops_history);
}

int change(const NodesOptions& options, Session& session, const Json& ring, const std::string& socket) {
  const auto request = request_of(options, ring);
  if (!request) return give_up(request.error());
  if (*request && (*request)->change == cluster::ChangeMemberRequest::Change::kRoam) {
    if (auto good = prepare_roaming(socket, session, (*request)->host, options.drops_history); !good)
      return give_up(good.error());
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
    return wrong_usage(changes ? "name the host to change, as in `kinfs nodes HOST --weight 2`"
                               : "say what to change: --weight, --zone, or --roaming");
  }
  if (options.zone && !options.zone->empty()) {
    if (auto good = check_name(*options.zone, "a zone's name"); !good)
      return wrong_usage("--zone: " + good.error().text);
  }
  const auto socket = socket_path_of(options.socket);
  auto session = Session::open(socket);
  if (!session) return give_up(session.error());
  auto ring = session->admin("ring");
  if (!ring) return give_up(ring.error());
  if (changes) return change(options, *session, *ring, socket);
  if (options.json) {
    print_json(ring->at("hosts"));
  } else {
    print_nodes(*ring);
  }
  return kExitDone;
}

}  // namespace kinfs::daemon
