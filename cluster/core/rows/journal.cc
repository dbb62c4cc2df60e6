#include "cluster/core/rows/journal.h"

#include <algorithm>

namespace kinfs::cluster {
namespace {
// A carrier that was away for longer is offered everything again: it may have reclaimed blocks whose row had not come.
constexpr std::int64_t kCarrierAwayMs = 10'000;
}  // namespace

Result<void> Journal::start() {
  notes_.has_carried = [this](NodeId node, std::uint64_t sequence) {
    return carriers_.contains(node) && carriers_.at(node).has_sent_block(sequence);
  };
  return notes_.spared.start();
}

/// Looks at some withheld rows. Those that need not stay any more return to their places in the journal.
void Journal::release_withheld() {
  constexpr std::size_t kAtOnce = 32, kReturningAtOnce = 1024;
  auto& withholding = backlog_.withholding;
  const bool is_returning = withholding.is_returning();
  if (!std::exchange(is_whole_pass_, is_returning) && is_returning) withheld_after_ = 0;
  if (!is_returning) withholding.end_return();
  if (disk_.store.hint_count(kWithheld) == 0 || run_.now.mono_ms < release_ms_) return;
  const auto limit = is_returning ? kReturningAtOnce : kAtOnce;
  const auto page = disk_.store.hints(kWithheld, withheld_after_, limit);
  if (!page) return;
  // A return ends with an empty page, since the saves of all others are done by then.
  if (is_returning) page->empty() ? withholding.end_return() : run_.tick_soon();
  withheld_after_ = page->size() < (is_returning ? 1 : limit) ? 0 : page->back().sequence;
  Batch batch;
  for (const auto& hint : *page) {
    if (withholding.stays(hint.key)) continue;
    batch.drop_hints.push_back(hint);
    if (!disk_.store.has_hint(kJournal, hint.key)) batch.add_hints.push_back({kJournal, hint.sequence, hint.key});
  }
  if (batch.empty()) return;
  home_.rewind();
  for (auto& [node, sender] : carriers_) sender.rewind();
  const auto origin = run_.new_id();
  effects_.on_save_failure(origin, [this](const Error&) {
    is_whole_pass_ = false;
    release_ms_ = run_.now.mono_ms + kSaveAgainMs;
  });
  effects_.save(origin, std::move(batch));
}

void Journal::tick() {
  shrunk_.tick();
  release_withheld();
  notes_.spared.tick();
  if (notes_.left.tick()) {
    home_.rewind();
    home_.rewind_blocks();
    carriers_.clear();
  }
  home_.tick();
  choose_carriers();
  for (auto& [node, sender] : carriers_) sender.tick();
}

void Journal::choose_carriers() {
  const auto& layout = ring_.placement.head();
  const bool is_on_trip = ring_.needs_carriers();
  if (std::exchange(was_on_trip_, is_on_trip) && !is_on_trip) carriers_.clear();
  const auto gate = home_.slow_gate();
  if (gate) was_slow_ms_ = run_.now.mono_ms;
  if (!is_on_trip && (!was_slow_ms_ || run_.now.mono_ms - *was_slow_ms_ > kCarrierAwayMs)) return carriers_.clear();
  // A carrier cannot evict the blocks of its journal.
  std::erase_if(carriers_, [&](const auto& entry) {
    return !layout.roams(entry.first) || ring_.peers.is_away_for(entry.first, kCarrierAwayMs) ||
           (!is_on_trip && (ring_.is_short_of_room(entry.first) || ring_.lags(entry.first)));
  });
  for (const auto node : ring_.peers.reached()) {
    if (is_on_trip ? layout.roams(node) : gate && ring_.is_neighbour(node, *gate) && !ring_.is_short_of_room(node))
      carriers_.try_emplace(node, JournalSender::Uses(run_, ring_, disk_, backlog_, effects_, net_), saves_, notes_,
                            node);
  }
}

void Journal::add_to(CatchUp& state) const {
  std::erase_if(state.carriers,
                [this](NodeId node) { return !carriers_.contains(node) || !carriers_.at(node).has_sent_all(); });
  for (const auto& [node, sender] : carriers_) {
    if (sender.obstacle() && was_on_trip_) state.obstacle = sender.obstacle();
  }
}

bool Journal::idle() const {
  return home_.idle() && std::ranges::all_of(carriers_, [](const auto& entry) { return entry.second.idle(); });
}

}  // namespace kinfs::cluster
