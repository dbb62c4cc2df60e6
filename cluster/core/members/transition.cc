#include "cluster/core/members/transition.h"

namespace kinfs::cluster {

using Step = LayoutHistory::Step;

bool Transition::is_drained() const {
  const auto first = membership_.head_since() + 1;
  return !writes_.has_before(first) && !blocks_.syncs_before(first) && !gate_.has_leases();
}

void Transition::tick() {
  const auto& history = ring_.placement.history();
  const auto self = run_.config.self;
  if (!history.changing() || !membership_.known()) return;
  const auto all = [&](Step step) { return history.missing(step).empty(); };
  // Other nodes must not hear of an older state than the one this node goes by (LayoutHistory::reading).
  if (!membership_.on_disk()) return;
  membership_.settle(run_.bug(PlantedBug::kDropBeforeRead) ? Step::kSynced : Step::kRead);
  if (!history.changing() || !history.waits_for(self) || history.can_go_without(self)) return;
  if (history.is_vacant(history.head())) return;
  const auto is_awaited = [&](NodeId node) { return history.can_go_without(node) && !ring_.peers.healthy(node); };
  if (run_.bug(PlantedBug::kChangeAwaitsLaptops) && std::ranges::any_of(ring_.placement.hosts(), is_awaited)) return;
  if (!history.has(self, Step::kAcked)) {
    if (is_drained()) membership_.say(Step::kAcked);
  } else if (!history.has(self, Step::kSynced)) {
    const bool may_begin = all(Step::kAcked) || run_.bug(PlantedBug::kSyncBeforeAcked);
    // A new owner would take a part of the rows for all of them.
    const bool has_rows = !disk_.dots.lacks_any() || !is_member(history.base(), self);
    if (may_begin && has_rows && anti_entropy_.give_all()) membership_.say(Step::kSynced);
  } else if (!history.has(self, Step::kRead)) {
    const bool may_turn = all(Step::kSynced) || run_.bug(PlantedBug::kReadBeforeSynced);
    if (may_turn && !reads_.goes_by_another(ring_.placement.reading().id())) membership_.say(Step::kRead);
  }
}

}  // namespace kinfs::cluster
