#include "cluster/core/rows/journal.h"

#include <algorithm>

namespace kinfs::cluster {
namespace {
// A carrier that was away for longer is offered everything again: it may have reclaimed blocks whose row had not come.
constexpr std::int64_t kCarrierAwayMs = 10'000;
}  // namespace

/// Looks at some withheld rows. Those that need not stay any more return to the journal, in their order.
void Journal::release_withheld() {
  constexpr std::size_t kAtOnce = 32;
  auto page = core_.store.hints(kWithheld, withheld_after_, kAtOnce).value_or(std::vector<Hint>());
  withheld_after_ = page.size() < kAtOnce ? 0 : page.back().sequence;
  std::erase_if(page, [this](const Hint& hint) { return core_.withholding.covers(hint.key); });
  if (releases_ || !page.empty()) core_.tick_soon();
  if (!page.empty() && !std::exchange(releases_, true)) {
    withheld_after_ = 0;  // earlier ones may have become free too
    return;
  }
  if (withheld_after_ == 0) releases_ = false;
  Batch batch;
  for (const auto& hint : page) {
    if (hint.key.sort_key.empty()) withheld_after_ = 0;  // the rights of a folder free others
    batch.drop_hints.push_back(hint);
    if (core_.store.has_hint(kJournal, hint.key)) continue;
    core_.begin_hints_of_put();
    core_.keep_hint(batch, kJournal, hint.key);
  }
  core_.save(core_.new_id(), std::move(batch));
}

void Journal::tick() {
  if (core_.store.hint_count(kJournal) == 0 && core_.is_carried_out()) notes_.replaced_large.clear();
  if (core_.store.hint_count(kWithheld) != 0) release_withheld();
  home_.tick();
  if (!core_.needs_carriers()) return carriers_.clear();
  const auto& layout = core_.placement.head();
  std::erase_if(carriers_, [&](const auto& entry) {
    return !layout.roams(entry.first) || core_.peers.is_away_for(entry.first, kCarrierAwayMs);
  });
  for (const auto node : core_.peers.reached()) {
    if (layout.roams(node)) carriers_.try_emplace(node, core_, saves_, notes_, node);
  }
  for (auto& [node, sender] : carriers_) sender.tick();
}

void Journal::add_to(CatchUp& state) const {
  std::erase_if(state.carriers,
                [this](NodeId node) { return !carriers_.contains(node) || !carriers_.at(node).has_sent_all(); });
  for (const auto& [node, sender] : carriers_) {
    if (sender.obstacle()) state.obstacle = sender.obstacle();
  }
}

bool Journal::idle() const {
  return home_.idle() && std::ranges::all_of(carriers_, [](const auto& entry) { return entry.second.idle(); });
}

}  // namespace kinfs::cluster
