#include "daemon/serve/host_log.h"

#include <fmt/format.h>

namespace kinfs::daemon {

HostLog::HostLog(const cluster::Node& node, Write write) : node_(node), write_(std::move(write)) {
  remember_parts();
  for (const auto& ban : node_.bans()) banned_.insert(ban.node);
}

void HostLog::remember_parts() {
  layout_ = node_.layout();
  for (const auto& [host, role] : node_.layouts().head().roles) parts_[host] = role.part;
}

void HostLog::look(std::int64_t mono_ms) {
  for (const auto& ban : node_.bans()) {
    if (!banned_.insert(ban.node).second) continue;
    write_(true,
           fmt::format("{} is shut out: it was removed or stolen, or let in by such a host", node_.name_of(ban.node)));
  }
  if (layout_ != node_.layout()) look_at_members();
  for (const auto& peer : node_.peers()) {
    if (!banned_.contains(peer.member.node)) look_at_presence(peer, mono_ms);
  }
}

void HostLog::look_at_members() {
  const bool knew_none = parts_.empty();  // this host has just joined
  for (const auto& [host, role] : node_.layouts().head().roles) {
    const auto before = parts_.find(host);
    if (knew_none || banned_.contains(host) || (before != parts_.end() && before->second == role.part)) continue;
    const auto name = node_.name_of(host), by = node_.name_of(role.part_said.by);
    if (role.part == Role::Part::kMember) write_(false, fmt::format("{} is a member now; {} let it in", name, by));
    if (role.part == Role::Part::kLeft) write_(false, fmt::format("{} leaves the cluster", name));
    if (role.part == Role::Part::kExcused) write_(true, fmt::format("{} was removed as lost, on {}", name, by));
  }
  remember_parts();
}

void HostLog::look_at_presence(const cluster::PeerView& peer, std::int64_t mono_ms) {
  constexpr std::int64_t kHourMs = 3'600'000;
  auto& seen = presence_[peer.member.node];
  if (std::exchange(seen.format, peer.format) != peer.format && peer.format != kFormatNumber)
    write_(true, fmt::format("{} runs another release, and counts as away; upgrade the older host", peer.member.name));
  const bool is_up = peer.last_heard_ms >= 0 && !peer.suspected;
  const bool roams = node_.roams(peer.member.node);
  if (is_up || roams) seen.warning_due_ms.reset();
  if (seen.warning_due_ms && mono_ms >= *seen.warning_due_ms) {
    seen.warning_due_ms.reset();
    write_(true, fmt::format("{} ({}) has not answered for {} minutes; check that it is on, and that its kinfsd runs",
                             peer.member.name, peer.member.address, kRestartMinutes));
  }
  if (is_up == seen.is_up) return;
  if (seen.lines == 0 || mono_ms - seen.hour_began_ms >= kHourMs) seen = {seen.is_up, mono_ms, 0, {}};
  if (seen.lines == kMostLines) return;
  seen.is_up = is_up;
  if (!is_up) seen.warning_due_ms = mono_ms + kRestartMinutes * 60'000;
  const bool is_last = ++seen.lines == kMostLines;
  const auto* state = is_up ? "is up" : roams ? "is away" : "does not answer";
  write_(is_last, fmt::format("{} ({}) {}{}", peer.member.name, peer.member.address, state,
                              is_last ? "; it comes and goes often, which is not logged for up to an hour" : ""));
}

void HostLog::heard(NodeId host, std::int64_t mono_ms) {
  const auto part = parts_.find(host);
  if (part == parts_.end() || part->second != Role::Part::kExcused || banned_.contains(host)) return;
  const auto words = fmt::format(
      "{0} was removed as lost, and is back: it cannot read files, but its earlier changes are accepted. To shut it "
      "out, run: kinfs remove-host {0}",
      node_.name_of(host));
  if (const auto line = refusals_.refused(words, mono_ms)) write_(true, *line);
}

}  // namespace kinfs::daemon
