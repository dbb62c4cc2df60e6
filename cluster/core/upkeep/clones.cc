#include "cluster/core/upkeep/clones.h"

#include <algorithm>
#include <utility>

namespace kinfs::cluster {
namespace {

constexpr std::size_t kMostRunsOfKey = 8;

bool says_cloned(std::uint64_t turn) { return turn % 2 == 1; }

}  // namespace

bool has_clone(const Run& run, const Ring& ring, const OwnDisk& disk) {
  const auto is_cloned = [&ring](const auto& entry) {
    return says_cloned(entry.second) && ring.placement.hosts().contains(entry.first);
  };
  return std::ranges::any_of(disk.dots.clones(), is_cloned) && !run.bug(PlantedBug::kIgnoreClones);
}

void CloneWatch::start(const std::optional<NodeMeta>& stored, NodeMeta& meta) {
  if (stored && stored->node != run_.config.self) meta = disk_.dots.with_clones(this, stored->clones, stored->node);
}

void CloneWatch::add_to(Ping& ping, NodeId to) const {
  ping.run = run_.name;
  if (const auto mark = marks_.find(to); mark != marks_.end()) ping.echo = mark->second;
}

void CloneWatch::add_to(Pong& pong) const {
  pong.mark = run_.name + last_number_;
  for (const auto& [node, turn] : disk_.dots.clones()) {
    if (ring_.placement.hosts().contains(node)) pong.clones.emplace(node, turn);
  }
}

void CloneWatch::heard(NodeId from, const Ping& ping) {
  if (ping.run == 0 || !ring_.placement.hosts().contains(from) || says_cloned(turn_of(from))) return;
  auto& others = runs_[from];
  const auto known = std::ranges::find(others, ping.run, &HeardRun::name);
  auto sender = known != others.end() ? *known : HeardRun{ping.run, last_number_ + 1};
  if (known != others.end()) others.erase(known);
  // The mark of another run of this node lies far from those of this one.
  if (const auto number = ping.echo - run_.name; number <= last_number_)
    sender.echoed = std::max(sender.echoed, number);
  last_number_ = std::max(last_number_, sender.number);
  if (run_.bug(PlantedBug::kCloneByOrder)) sender.echoed = last_number_;
  const auto overlaps = [&sender](const HeardRun& other) {
    return sender.echoed >= other.number && other.echoed >= sender.number;
  };
  if (std::ranges::any_of(others, overlaps)) return raise_turn(from, turn_of(from) + 1);
  if (others.size() == kMostRunsOfKey) others.erase(others.begin());
  others.push_back(sender);
}

void CloneWatch::heard(NodeId from, const Pong& pong) {
  const auto& hosts = ring_.placement.hosts();
  if (!hosts.contains(from)) return;
  marks_[from] = pong.mark;
  for (const auto& [node, turn] : pong.clones) {
    if (hosts.contains(node)) raise_turn(node, turn);
  }
  // Only after a pong, since this disk may have missed turns.
  if (disk_.dots.former_node() == NodeId{} || !has_handed_over()) return;
  end(disk_.dots.former_node());
  (void)disk_.dots.with_clones(this, disk_.dots.clones(), NodeId{});
}

/// A near host gives all that it has before its join ends.
bool CloneWatch::has_handed_over() const {
  const auto& history = ring_.placement.history();
  if (!history.is_member(run_.config.self)) return false;
  return ring_.roams() ? disk_.store.hint_count(kJournal) == 0 : !history.changing();
}

std::vector<NodeId> CloneWatch::cloned() const {
  std::vector<NodeId> out;
  for (const auto& [node, turn] : disk_.dots.clones()) {
    if (says_cloned(turn) && ring_.placement.hosts().contains(node) && node != disk_.dots.former_node())
      out.push_back(node);
  }
  return out;
}

void CloneWatch::dismiss() {
  for (const auto node : cloned()) end(node);
}

/// Also outdoes a proof that this node has not heard of yet.
void CloneWatch::end(NodeId node) { raise_turn(node, (turn_of(node) | 1) + 1); }

std::uint64_t CloneWatch::turn_of(NodeId node) const {
  const auto known = disk_.dots.clones().find(node);
  return known == disk_.dots.clones().end() ? 0 : known->second;
}

void CloneWatch::raise_turn(NodeId node, std::uint64_t turn) {
  if (turn <= turn_of(node)) return;
  runs_.erase(node);  // an earlier overlap must not count again
  auto turns = disk_.dots.clones();
  turns[node] = turn;
  (void)disk_.dots.with_clones(this, std::move(turns), disk_.dots.former_node());
}

}  // namespace kinfs::cluster
