#include "daemon/host/status/node_status.h"

#include <fmt/format.h>

#include <algorithm>
#include <map>

#include "cluster/core/ring/placement.h"
#include "daemon/host/status/attention.h"
#include "daemon/host/status/clocks.h"

namespace kinfs::daemon {
namespace {

Status::Names sorted_names(const cluster::Node& node, const std::vector<NodeId>& hosts) {
  Status::Names out;
  out.reserve(hosts.size());
  for (const auto host : hosts) out.push_back(node.name_of(host));
  std::ranges::sort(out);
  return out;
}

Status::Host shown_member(const cluster::Node& node, const Member& member) {
  return {.name = member.name,
          .address = member.address,
          .public_key = to_hex(member.public_key),
          .roaming = node.roams(member.node),
          .is_self = member.node == node.self()};
}

Status::Host shown_peer(const cluster::Node& node, const cluster::PeerView& peer, cluster::Time now) {
  auto out = shown_member(node, peer.member);
  if (peer.last_heard_ms >= 0) {
    out.state = peer.suspected ? Status::Host::State::kDown : Status::Host::State::kUp;
    const auto age_ms = std::max<std::int64_t>(now.real_ms() - peer.last_heard_ms, 0);
    out.last_seen = utc_time(now.wall_ms - age_ms);
    out.last_seen_age_s = age_ms / 1000;
  }
  out.full = out.is_up() && peer.full;
  out.linked_with = sorted_names(node, peer.reached_by);
  if (peer.suspected) out.reached_by = out.linked_with;
  out.hints = peer.hints;
  out.keeps_for_others = out.is_up() ? peer.owes : 0;
  if (peer.pongs != 0) out.keeps_for_this = out.is_up() ? peer.owes_us : 0;
  out.answers = peer.pongs;
  if (out.is_up() && peer.round_trip_ms != 0) out.round_trip_ms = peer.round_trip_ms;
  out.incomplete = out.is_up() && peer.lacks;
  return out;
}

/// Without a server no change of members ends, so a removed laptop stays a peer, and would pass for a server.
bool is_removed_laptop(const cluster::LayoutHistory& layouts, NodeId host) {
  const bool was_server = cluster::is_member(layouts.base(), host) && !layouts.base().roles.at(host).roams;
  return layouts.is_vacant(layouts.head()) && !layouts.is_member(host) && !was_server;
}

std::vector<Status::Host> hosts_of(const cluster::Node& node, cluster::Time now, bool is_full) {
  std::vector<Status::Host> out;
  for (const auto& member : node.members()) {
    if (member.node != node.self()) continue;
    auto& own = out.emplace_back(shown_member(node, member));
    own.state = Status::Host::State::kUp;
    own.last_seen = utc_time(now.wall_ms);
    own.full = is_full;
  }
  for (const auto& peer : node.peers()) {
    const auto host = peer.member.node;
    if (host != node.self() && !is_removed_laptop(node.layouts(), host)) out.push_back(shown_peer(node, peer, now));
  }
  std::ranges::sort(out, {}, &Status::Host::name);
  return out;
}

Status::OwnCopy own_copy_of(const cluster::Node& node) {
  const bool is_copying = node.roams(node.self()) && (!node.has_first_copy() || node.lacks_blocks());
  const auto percent = is_copying ? std::min(99U, static_cast<std::uint32_t>(100 * node.refilled())) : 100;
  auto room = node.room();
  // Status::Disk tells of the room of a near host. A new host may not know yet that it roams.
  if (!node.roams(node.self())) room = {.is_short = room.is_deferred, .is_deferred = room.is_deferred};
  return {.first_copy_percent = percent,
          .room = room.bytes,
          .files_not_here = room.files_not_here,
          .short_of_room = room.is_short && !room.is_only_selective,
          .awaits_import = room.is_deferred,
          .metered = room.is_metered};
}

Status::Space space_of(const cluster::Node& node) {
  const auto space = node.space();
  Status::Space out;
  for (const auto& member : node.members()) {
    if (const auto kept = space.kept_bytes.find(member.node); kept != space.kept_bytes.end())
      out.kept.push_back({member.name, kept->second});
    if (cluster::contains(space.waits_for, member.node)) out.waits_for.push_back(member.name);
  }
  return out;
}

Status::Format format_of(const cluster::Node& node) {
  Status::Format out;
  for (const auto& peer : node.peers()) {
    if (peer.format == kFormatNumber) continue;
    out.behind.push_back(
        {peer.member.name, peer.format < kFormatNumber
                               ? "runs an older release, and counts as away until you upgrade it"
                               : "runs a newer release, and counts as away until you upgrade this host"});
  }
  return out;
}

Status::Clocks clocks_of(const cluster::Node& node, const std::string& self) {
  std::map<std::string, std::int64_t> ahead_ms{{self, 0}};
  for (const auto& peer : node.peers()) {
    if (peer.clock_ahead_ms && !peer.suspected) ahead_ms.emplace(peer.member.name, *peer.clock_ahead_ms);
  }
  const auto found = wrong_clocks(ahead_ms);
  Status::Clocks out;
  if (!found.has_majority) out.compared_with = self;
  for (const auto& [name, ahead] : found.ahead_ms) out.wrong.push_back({name, ahead});
  return out;
}

std::vector<Status::Stolen> stolen_of(const cluster::Node& node) {
  std::vector<Status::Stolen> out;
  for (const auto& ban : node.bans()) {
    out.push_back({node.name_of(ban.node), id_in_hex(ban.node), sorted_names(node, ban.not_heard),
                   sorted_names(node, ban.unable), sorted_names(node, ban.let_in), ban.is_theft, ban.ends_tokens});
  }
  return out;
}

/// Returns the hosts that keep a change of members from its end by being down, and the command that removes each.
/// A roaming host is merely away, and gets no command.
std::vector<Status::Task::Down> down_hosts_of(const cluster::Node& node) {
  const auto awaited = node.layouts().missing(cluster::LayoutHistory::Step::kRead);
  std::vector<Status::Task::Down> out;
  for (const auto& peer : node.peers()) {
    const auto& host = peer.member;
    if (!awaited.contains(host.node) || !peer.suspected || node.is_banned(host.node)) continue;
    const auto* force = node.needs_force(host.node) ? " --force" : "";
    out.push_back({host.name, node.roams(host.node) ? "" : fmt::format("kinfs remove-host {}{}", host.name, force)});
  }
  return out;
}

/// Returns the current step of a change of members, and the hosts that it waits for.
std::vector<Status::Task> tasks_of(const cluster::Node& node) {
  using Step = cluster::LayoutHistory::Step;
  using Shown = Status::Task::Step;
  constexpr std::pair<Step, Shown> kSteps[] = {
      {Step::kAcked, Shown::kAnnouncing}, {Step::kSynced, Shown::kCopying}, {Step::kRead, Shown::kFinishing}};
  if (!node.layouts().changing()) return {};
  for (const auto& [step, shown] : kSteps) {
    Status::Task task{"change of members", shown, node.given()};
    for (const auto id : node.layouts().missing(step)) task.waits_for.push_back(node.name_of(id));
    if (task.waits_for.empty()) continue;
    task.down = down_hosts_of(node);
    // Before this step the obstacle may be that of an earlier change.
    if (const auto& said = node.obstacle(); said && step == Step::kSynced)
      task.obstacle = Status::Task::Obstacle{node.name_of(said->node), said->error.text};
    for (const auto& peer : node.peers()) {
      // Such a host has not even saved the new layout.
      if (step == Step::kAcked && peer.full && !peer.suspected && !node.layouts().has(peer.member.node, step))
        task.obstacle =
            Status::Task::Obstacle{peer.member.name, "its disk is full; if this lasts, free a few MiB there"};
    }
    return {task};
  }
  return {};
}

void add_counters(const cluster::Node& node, Status& out) {
  const auto& c = node.counters();
  out.degraded_puts = c.degraded_puts;
  out.degraded_reads = c.degraded_reads;
  out.dot_clashes = c.dot_clashes;
  out.puts_beside_many = c.puts_beside_many;
  out.rows_surrendered = c.rows_surrendered;
  out.blocks_surrendered = c.blocks_surrendered;
  out.unreadable = c.unreadable;
  out.removals.forgotten = c.rows_reaped;
  out.removals.blocks_reclaimed = c.blocks_reclaimed;
  out.overload = {.crowded = node.crowded(),
                  .bytes_under_way = node.bytes_under_way(),
                  .refused = c.refused_busy,
                  .dropped_late = c.dropped_late};
}

/// Whether saves failed and may fail again.
bool saves_fail(const FailedSaves& saves, std::int64_t now_ms) {
  constexpr std::int64_t kRoomLatelyMs = 5000;  // how long after a save failed for lack of space
  return saves.all != saves.for_room || (saves.for_room != 0 && now_ms - saves.last_for_room_ms < kRoomLatelyMs);
}

}  // namespace

Status::Ring ring_of(const cluster::Node& node) {
  std::map<NodeId, Status::Ring::Share> shares;
  const auto& roles = node.layouts().head().roles;
  for (const auto& m : node.members()) {
    auto& share = shares[m.node];
    share.name = m.name;
    const auto role = roles.find(m.node);
    if (role == roles.end()) continue;
    share.weight = role->second.weight;
    share.zone = role->second.zone;
    share.roaming = node.roams(m.node);
  }
  for (std::uint16_t partition = 0; partition < kPartitions; ++partition) {
    const auto owners = node.owners(partition);
    if (!owners.empty()) ++shares[owners.front()].first;
    for (const auto owner : owners) ++shares[owner].owned;
  }
  Status::Ring out{kPartitions, {node.layout().number, fmt::format("{:016x}", node.layout().hash)}};
  for (const auto& [id, share] : shares) out.hosts.emplace_back(share).id = id_in_hex(id);
  std::ranges::sort(out.hosts, {}, &Status::Ring::Share::name);
  return out;
}

Status::Scrub scrub_of(const cluster::Node& node) {
  const auto& c = node.counters();
  Status::Scrub out{.passes = c.scrub_passes,
                    .done = node.scrubbed(),
                    .blocks = c.blocks_scrubbed,
                    .rows = c.rows_scrubbed,
                    .damaged = c.blocks_damaged + c.rows_damaged,
                    .mended = c.blocks_restored + c.rows_restored,
                    .lost = c.rows_lost,
                    .beyond_repair = node.beyond_repair() + node.rows_waiting()};
  return out;
}

Status node_status(const cluster::Node& node, const std::string& name, const StoreUsage& usage,
                   const FailedSaves& saves, cluster::Time now) {
  const bool knows = node.knows_members();
  const auto quorum = node.quorum();
  Status out;
  out.node = {name, id_in_hex(node.self()), node.roams(node.self())};
  out.hosts = hosts_of(node, now, usage.full || node.is_full());
  out.hints = out.only_here = node.only_here();
  for (const auto& host : out.hosts) out.hints += host.hints;
  out.withheld = node.withheld();
  const auto not_compared = node.not_compared_with();
  out.not_compared_with = sorted_names(node, {not_compared.begin(), not_compared.end()});
  out.own_copy = own_copy_of(node);
  out.tasks = tasks_of(node);
  const auto writable = node.writable_bytes();
  out.disk = {.total = usage.total_bytes,
              .free = usage.free_bytes,
              .rows = usage.rows_estimate,
              .block_bytes = usage.block_bytes,
              .full = usage.full || node.is_full() || std::max(usage.free_bytes, writable) < usage.total_bytes / 50,
              .writable = writable};
  if (usage.lacks_holes) out.disk.lacks_holes = true;
  out.failed_saves = saves.all;
  out.failed_for_room = saves.for_room;
  out.space = space_of(node);
  out.format = format_of(node);
  out.cluster = {.knows_members = knows,
                 .is_member = knows && node.layouts().is_member(node.self()),
                 .is_excused = knows && node.is_excused(),
                 .has_all_names = node.has_all_names(),
                 .has_left = node.has_left()};
  if (knows) out.ring = ring_of(node);
  out.stolen = stolen_of(node);
  out.quorum = {quorum.n, quorum.r, quorum.w, node.layouts().base().replicas};
  out.scrub = scrub_of(node);
  out.database = {.incomplete = node.incomplete(), .partitions = kPartitions, .lacks_blocks = node.lacks_blocks()};
  if (knows && node.horizon() != Hlc{}) out.removals.known_up_to = utc_time(node.horizon().physical_ms());
  out.clocks = clocks_of(node, name);
  add_counters(node, out);
  if (usage.lacks_spares)
    out.add_own(Problem::Kind::kNoSpares, "could not write the spare copy of its index of large files",
                "free some space on its disk; it tries again by itself");
  add_node_problems(node, saves_fail(saves, now.mono_ms), out);
  return out;
}

}  // namespace kinfs::daemon
