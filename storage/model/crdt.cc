// See crdt.h.
#include "storage/model/crdt.h"

#include <fmt/format.h>

#include <algorithm>
#include <array>
#include <iterator>
#include <limits>
#include <tuple>

#include "storage/model/key.h"

namespace kinfs::crdt {
namespace {

constexpr std::array<std::string_view, 6> kNames = {"siblings", "lww", "counter", "set", "map", "register"};

__extension__ typedef __int128 Wide;  // sums of many 64-bit numbers do not wrap in it

bool seen(const IntervalSet<ClientBoot>& context, const EventId& e) {
  return context.covers({e.client, e.boot}, e.sequence);
}

Wide total(const Sums& sums) {
  Wide out = 0;
  for (const auto& [actor, s] : sums.actors) {
    out += s.prefix.amount;
    for (const auto& [sequence, amount] : s.single) out += amount;
  }
  return out;
}

Wide total(const State& state) { return total(state.added) - total(state.removed); }

Result<std::int64_t> narrow(Wide v) {
  if (v > std::numeric_limits<std::int64_t>::max() || v < std::numeric_limits<std::int64_t>::min()) {
    return fail(Errc::kInvalid, "the counter is out of the range of 64-bit numbers");
  }
  return static_cast<std::int64_t>(v);
}

/// Adds to `out` the additions of `one` that `other` has too, or has not seen.
void keep_unremoved(const State& one, const State& other, State* out) {
  for (const auto& [element, additions] : one.elements) {
    const auto theirs = other.elements.find(element);
    for (const auto& event : additions) {
      if (!seen(other.context, event) || (theirs != other.elements.end() && theirs->second.contains(event)))
        out->elements[element].insert(event);
    }
  }
}

Result<void> check_type(const State& state, Type wanted) {
  if (state.type == wanted) return {};
  return fail(Errc::kInvalid, fmt::format("the value is a {}, not a {}", name_of(state.type), name_of(wanted)));
}

Result<void> check(const Writer& by) {
  if (by.event.sequence == 0 || by.event.sequence >= kMaxSequenceNumber) {
    return fail(Errc::kInvalid, "the event has no number, or one that nobody can have come to");
  }
  if (by.previous && *by.previous >= by.event.sequence) {
    return fail(Errc::kInvalid, "the event is not behind its client's previous one");
  }
  return {};
}

ClientBoot actor_of(const EventId& e) { return {e.client, e.boot}; }

void cover(IntervalSet<ClientBoot>& context, const Writer& by) {
  context.add({actor_of(by.event), by.previous.value_or(by.event.sequence - 1), by.event.sequence});
}

Result<void> change_set(State& state, const Writer& by, const Bytes& element, bool inserts) {
  if (element.size() > kMaxElementBytes)
    return fail(Errc::kTooLarge, fmt::format("an element of {} bytes is over {}", element.size(), kMaxElementBytes));
  if (auto ok = check_type(state, Type::kSet); !ok) return ok;
  if (auto ok = check(by); !ok || seen(state.context, by.event)) return ok;
  cover(state.context, by);
  state.elements.erase(element);
  if (inserts) state.elements[element] = {by.event};
  return {};
}

}  // namespace

std::string_view name_of(Type type) {
  const auto i = static_cast<std::size_t>(type);
  return i < kNames.size() ? kNames[i] : "value of an unknown type";
}

std::optional<Type> type_named(std::string_view name) {
  const auto it = std::find(kNames.begin(), kNames.end(), name);
  if (it == kNames.end()) return std::nullopt;
  return static_cast<Type>(it - kNames.begin());
}

void Sums::merge(const Sums& other) {
  for (const auto& [key, theirs] : other.actors) {
    Actor& mine = actors[key];
    mine.prefix = std::max(mine.prefix, theirs.prefix);
    for (const auto& [sequence, amount] : theirs.single) {
      const auto at = mine.single.try_emplace(sequence, amount).first;
      at->second = std::max(at->second, amount);  // honest hosts give equal amounts
    }
    mine.single.erase(mine.single.begin(), mine.single.upper_bound(mine.prefix.last));
  }
}

Result<State> merge(const State& a, const State& b) {
  if (a.type != b.type) {
    return fail(Errc::kInvalid, fmt::format("a {} does not merge with a {}", name_of(a.type), name_of(b.type)));
  }
  State out(a.type);
  for (const auto* one : {&a, &b}) {
    out.context.merge(one->context);
    out.added.merge(one->added);
    out.removed.merge(one->removed);
    keep_unremoved(*one, one == &a ? b : a, &out);
  }
  return out;
}

Result<State> merged(Type type, const Row& row) {
  if (type < Type::kCounter || type > Type::kSet) {
    return fail(Errc::kInvalid, fmt::format("values of policy {} do not merge", name_of(type)));
  }
  State out(type);
  for (const Version& v : row.versions) {
    if (v.tombstone && v.value.empty()) continue;
    auto state = decode(type, v.value);
    if (!state) return state;
    auto both = merge(out, *state);
    if (!both) return both;
    out = std::move(*both);
  }
  return out;
}

Result<void> add(State& state, const Writer& by, std::int64_t amount) {
  if (auto ok = check_type(state, Type::kCounter); !ok) return ok;
  if (auto ok = check(by); !ok || seen(state.context, by.event)) return ok;
  if (auto fits = narrow(total(state) + amount); !fits) return pass(std::move(fits));
  State next = state;
  cover(next.context, by);
  Sums::Actor& mine = next.added.actors[actor_of(by.event)];
  mine.single.emplace(by.event.sequence, amount);
  if (next.context.covers(Interval<ClientBoot>{actor_of(by.event), 0, by.event.sequence})) {
    // Later events stay single, because not all events up to them are known.
    const auto end = mine.single.upper_bound(by.event.sequence);
    Wide sum = mine.prefix.amount;
    for (auto it = mine.single.begin(); it != end; ++it) sum += it->second;
    auto fits = narrow(sum);
    if (!fits) return pass(std::move(fits));
    const auto folded = static_cast<std::uint64_t>(std::distance(mine.single.begin(), end));
    mine.prefix = {by.event.sequence, mine.prefix.count + folded, *fits};
    mine.single.erase(mine.single.begin(), end);
  }
  state = std::move(next);
  return {};
}

Result<void> insert(State& state, const Writer& by, const Bytes& element) {
  return change_set(state, by, element, /*inserts=*/true);
}

Result<void> erase(State& state, const Writer& by, const Bytes& element) {
  return change_set(state, by, element, /*inserts=*/false);
}

Result<Removal> erase(const Row& row, const Writer& by, const Bytes& element) {
  if (auto ok = check(by); !ok) return pass(std::move(ok));
  Removal out;
  cover(out.state.context, by);
  std::vector<std::pair<Dot, State>> parts;
  for (const Version& v : row.versions) {
    auto part = v.tombstone && v.value.empty() ? State(Type::kSet) : decode(Type::kSet, v.value);
    if (!part) return pass(std::move(part));
    if (const auto found = part->elements.find(element); found != part->elements.end()) {
      for (const EventId& e : found->second) out.state.context.add({actor_of(e), e.sequence - 1, e.sequence});
    }
    parts.emplace_back(v.dot, std::move(*part));
  }
  // First the versions that have the element: they become smaller, so that there is one to write over even if all
  // are full.
  std::stable_partition(parts.begin(), parts.end(),
                        [&](const auto& part) { return part.second.elements.contains(element); });
  for (const auto& [dot, part] : parts) {
    auto both = merge(out.state, part);
    if (!both) return pass(std::move(both));
    if (!encode(*both)) continue;
    out.state = std::move(*both);
    out.superseded.push_back(dot);
  }
  return out;
}

State cleared(const State& state) {
  State out(state.type);
  out.context = state.context;
  out.added = out.removed = state.added;
  return out;
}

Result<std::int64_t> value(const State& state) {
  return check_type(state, Type::kCounter).and_then([&] { return narrow(total(state)); });
}

Result<bool> contains(const State& state, const Bytes& element) {
  return check_type(state, Type::kSet).map([&] { return state.elements.contains(element); });
}

Result<std::vector<Bytes>> elements(const State& state) {
  if (auto ok = check_type(state, Type::kSet); !ok) return pass(std::move(ok));
  std::vector<Bytes> out;
  out.reserve(state.elements.size());
  for (const auto& [element, additions] : state.elements) out.push_back(element);
  return out;
}

const Version* winner(const Row& row) {
  const auto it = std::max_element(row.versions.begin(), row.versions.end(), [](const Version& x, const Version& y) {
    return std::tie(x.hlc, x.host, x.event) < std::tie(y.hlc, y.host, y.event);
  });
  return it == row.versions.end() ? nullptr : &*it;
}

}  // namespace kinfs::crdt
