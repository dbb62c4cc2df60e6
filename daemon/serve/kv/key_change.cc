#include "daemon/serve/kv/key_change.h"

#include <fmt/format.h>

#include <algorithm>

#include "cluster/core/base/hlc_clock.h"
#include "daemon/base/values.h"

namespace kinfs::daemon {
namespace {

using Verb = KeyChange::Verb;

bool names(const std::vector<Dot>& dots, const Dot& dot) { return std::ranges::find(dots, dot) != dots.end(); }

/// Equal values count as one: a put that was repeated through another host has two dots.
bool was_shown(const Row& row, const ShownValues& shown, const Version& version) {
  return std::ranges::any_of(row.versions, [&](const Version& v) {
    return !v.tombstone && names(shown.dots, v.dot) && v.value == version.value;
  });
}

RowPut put_of_values(crdt::Type type, const Row& row, std::span<const KeyChange> changes, EventId event) {
  RowPut put;
  std::vector<Dot> superseded;
  for (const auto& change : changes) {
    const bool removes = change.verb == Verb::kRemove;
    // An equal value goes too, so that a repeated request leaves no further sibling.
    const auto goes = [&](const Version& v) {
      if (change.shown && change.shown->is_exact) return names(change.shown->dots, v.dot);
      return v.tombstone || type == crdt::Type::kLww || !change.shown ||
             (v.dot.counter != 0 && was_shown(row, *change.shown, v)) || (!removes && v.value == change.bytes);
    };
    for (const auto& version : row.versions) {
      if (!names(superseded, version.dot) && goes(version)) superseded.push_back(version.dot);
    }
    std::erase_if(put.add, goes);
    put.add.push_back({.event = event, .tombstone = removes, .value = change.bytes});
    ++event.sequence;
  }
  put.base = superseding(row, superseded);
  for (const auto& change : changes) {
    if (change.shown && !change.shown->past.empty()) put.base = merge(put.base, Row{change.shown->past});
  }
  return put;
}

Result<void> apply_to(crdt::State& state, const crdt::Writer& by, const KeyChange& change) {
  if (change.verb == Verb::kAdd && !change.first_try) return crdt::add(state, by, change.amount);
  if (change.verb == Verb::kInsert) return crdt::insert(state, by, change.bytes);
  if (change.verb == Verb::kErase) return crdt::erase(state, by, change.bytes);
  if (change.verb != Verb::kAdd) {
    state = crdt::cleared(state);
  } else if (auto added = crdt::add(state, {*change.first_try, std::nullopt}, change.amount); !added) {
    return added;
  }
  // The writer's next change assumes that the state has seen this event (Writer::previous).
  state.context.add({{by.event.client, by.event.boot}, *by.previous, by.event.sequence});
  return {};
}

Result<RowPut> put_of_state(const crdt::State& state, Row base, const EventId& event, bool removes) {
  auto value = crdt::encode(state);
  if (!value) return pass(std::move(value));
  RowPut put{.base = std::move(base)};
  put.add.push_back({.event = event, .tombstone = removes, .value = std::move(*value)});
  return put;
}

Result<RowPut> put_of_merged(crdt::Type type, const Row& row, std::span<const KeyChange> changes, crdt::Writer by) {
  if (changes.size() == 1 && changes.front().verb == Verb::kErase) {  // works on a set that has grown too large
    auto removal = crdt::erase(row, by, changes.front().bytes);
    if (!removal) return pass(std::move(removal));
    return put_of_state(removal->state, superseding(row, removal->superseded), by.event, false);
  }
  auto state = crdt::merged(type, row);
  if (!state) return pass(std::move(state));
  for (const auto& change : changes) {
    if (&change != &changes.front()) by.previous = by.event.sequence++;
    if (auto done = apply_to(*state, by, change); !done) return pass(std::move(done));
  }
  return put_of_state(*state, superseding(row, dots_to_supersede(row, /*all=*/true)), by.event,
                      changes.back().verb == Verb::kRemove);
}

}  // namespace

ShownValues shown_after(const PutRowResult& put, std::optional<Dot> own) {
  ShownValues out;
  if (own) out.dots = {*own};
  for (auto part : put.context.nodes()) {
    for (const auto& other : put.live) {
      if (other == own || other.node != part.key || other.counter <= part.after || other.counter > part.last) continue;
      if (other.counter - 1 > part.after) out.past.add(Interval<NodeId>{part.key, part.after, other.counter - 1});
      part.after = other.counter;
    }
    if (part.after < part.last) out.past.add(part);
  }
  return out;
}

bool can_replace(const Row& row, const ShownValues& shown) {
  return std::ranges::all_of(shown.dots,
                             [&](const Dot& dot) { return row.context.covers(dot) || shown.past.covers(dot); });
}

bool has_one_state_of(crdt::Type type, const Row& row, std::span<const ShownValues> states) {
  const auto now = dots_of_values(type, row);
  return std::ranges::any_of(states, [&](const ShownValues& shown) {
    const auto is_known = [&](const Dot& dot) { return was_shown(row, shown, *row.find(dot)); };
    const auto is_there = [&](const Dot& dot) { return row.find(dot) != nullptr; };
    return now.empty() == shown.dots.empty() && std::ranges::all_of(now, is_known) &&
           std::ranges::all_of(shown.dots, is_there);
  });
}

bool meets_condition(crdt::Type type, const Row& row, const KeyChange& change) {
  using enum KeyChange::Condition;
  const auto condition = change.condition;
  if (condition == kNone) return true;
  if (condition == kAbsent || condition == kPresent) return dots_of_values(type, row).empty() == (condition == kAbsent);
  return has_one_state_of(type, row, change.states) == (condition == kOneOf);
}

bool suffices_for(crdt::Type type, const Row& row, const KeyChange& change) {
  if (change.condition != KeyChange::Condition::kNone || change.quorums.r > 1) return false;
  if (change.verb == Verb::kAdd || change.verb == Verb::kInsert) return true;
  return type == crdt::Type::kSiblings && change.shown && can_replace(row, *change.shown);
}

Result<RowPut> put_for(crdt::Type type, const Row& row, std::span<const KeyChange> changes, const Author& author) {
  const auto takes_away = [](const KeyChange& c) {
    return (c.verb == Verb::kRemove && (!c.shown || c.shown->dots.empty())) || c.verb == Verb::kErase;
  };
  // The earlier removal may not be on as many disks as this one asks for.
  if (!row.is_live() && std::ranges::all_of(changes, takes_away)) return RowPut{.base = row};
  const bool merges = type == crdt::Type::kCounter || type == crdt::Type::kSet;
  auto put =
      merges ? put_of_merged(type, row, changes, author.first) : put_of_values(type, row, changes, author.first.event);
  if (!put) return put;
  if (put->base.versions.size() + put->add.size() > std::max(kMostSiblings, row.versions.size())) {
    return fail(Errc::kTooLarge,
                fmt::format("the key has {} siblings; read it, and write with its context to replace them",
                            row.versions.size()));
  }
  cluster::HlcClock clock;
  clock.observe(row.latest(), author.time_ms);
  auto previous = *author.first.previous;
  for (auto& version : put->add) {
    version.hlc = clock.next(author.time_ms);
    version.time_ns = author.time_ms * 1'000'000;
    version.host = author.host;
    put->previous.push_back(std::exchange(previous, version.event.sequence));
  }
  return put;
}

}  // namespace kinfs::daemon
