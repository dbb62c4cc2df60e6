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

Wide total(const Field& f) { return total(f.added) - total(f.removed); }

Result<std::int64_t> narrow(Wide v) {
  if (v > std::numeric_limits<std::int64_t>::max() || v < std::numeric_limits<std::int64_t>::min()) {
    return fail(Errc::kInvalid, "the counter is out of the range of 64-bit numbers");
  }
  return static_cast<std::int64_t>(v);
}

/// Whether the field has anything to show. A removed counter stays as a field without content.
bool is_present(Type type, const Field& f) {
  if (type == Type::kCounter) return f.added.events() > f.removed.events();
  return !f.elements.empty() || !f.written.empty();
}

/// Merges sorted (event, ...) maps or sets: keeps entries that both have, and those of one side that the other has
/// not seen.
template <class Store, class EventOf>
void keep_unseen(Store& store, const Store& other, const IntervalSet<ClientBoot>& other_saw, EventOf event_of) {
  std::erase_if(store, [&](const auto& item) {
    return seen(other_saw, event_of(item)) && other.find(event_of(item)) == other.end();
  });
}

using Dots = std::set<EventId>;

Dots join_dots(const Dots& a, const IntervalSet<ClientBoot>& a_saw, const Dots& b,
               const IntervalSet<ClientBoot>& b_saw) {
  const auto self = [](const EventId& e) { return e; };
  Dots from_a = a, from_b = b;
  keep_unseen(from_a, b, b_saw, self);
  keep_unseen(from_b, a, a_saw, self);
  from_a.merge(from_b);
  return from_a;
}

Field join(const Field& a, const IntervalSet<ClientBoot>& a_saw, const Field& b, const IntervalSet<ClientBoot>& b_saw) {
  Field out;
  out.added = a.added;
  out.added.merge(b.added);
  out.removed = a.removed;
  out.removed.merge(b.removed);
  std::set<Bytes> names;
  for (const auto& [element, dots] : a.elements) names.insert(element);
  for (const auto& [element, dots] : b.elements) names.insert(element);
  const Dots none;
  const auto dots_of = [&](const Field& f, const Bytes& name) -> const Dots& {
    const auto it = f.elements.find(name);
    return it == f.elements.end() ? none : it->second;
  };
  for (const Bytes& name : names) {
    Dots dots = join_dots(dots_of(a, name), a_saw, dots_of(b, name), b_saw);
    if (!dots.empty()) out.elements.emplace(name, std::move(dots));
  }
  const auto key = [](const auto& item) { return item.first; };
  auto from_b = b.written;
  out.written = a.written;
  keep_unseen(out.written, b.written, b_saw, key);
  keep_unseen(from_b, a.written, a_saw, key);
  for (auto& [event, written] : from_b) {
    auto& mine = out.written[event];
    mine = std::max(mine, written);  // a retry on another base may have got another clock
  }
  return out;
}

/// The field that `at` names in a state of this type, as a key.
Result<FieldKey> key_of(const State& state, const At& at, Type wanted) {
  if (at.field && state.type != Type::kMap) {
    return fail(Errc::kInvalid, fmt::format("a {} has no fields", name_of(state.type)));
  }
  if (!at.field && state.type != wanted) {
    return fail(Errc::kInvalid, fmt::format("the value is a {}, not a {}", name_of(state.type), name_of(wanted)));
  }
  if (at.field && at.field->size() > kMaxElementBytes) {
    return fail(Errc::kTooLarge, fmt::format("a field's name is over {} bytes", kMaxElementBytes));
  }
  return FieldKey{wanted, at.field.value_or(Bytes{})};
}

const Field* find(const State& state, const FieldKey& key) {
  const auto it = state.fields.find(key);
  return it == state.fields.end() ? nullptr : &it->second;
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

/// Applies `change` to the field under `key`, unless the state has seen the event.
template <class Change>
Result<void> apply(State& state, const Writer& by, const Result<FieldKey>& key, Change change) {
  if (!key) return tl::unexpected<Error>(key.error());
  if (auto ok = check(by); !ok) return ok;
  if (seen(state.context, by.event)) return {};
  auto context = state.context;
  cover(context, by);
  const auto old = state.fields.find(*key);
  Field field;
  // A set may be large, and no change of it fails.
  if (old != state.fields.end()) field = key->first == Type::kSet ? std::move(old->second) : old->second;
  Result<void> done = change(field, context);
  if (!done) return done;
  state.context = std::move(context);
  if (field == Field{}) {
    state.fields.erase(*key);
  } else {
    state.fields.insert_or_assign(*key, std::move(field));
  }
  return {};
}

Result<void> check_element(const Bytes& element) {
  if (element.size() <= kMaxElementBytes) return {};
  return fail(Errc::kTooLarge, fmt::format("an element of {} bytes is over {}", element.size(), kMaxElementBytes));
}

void empty_field(Field& f) {
  f.removed = f.added;
  f.elements.clear();
  f.written.clear();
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

std::uint64_t Sums::events() const {
  std::uint64_t out = 0;
  for (const auto& [actor, s] : actors) out += s.prefix.count + s.single.size();
  return out;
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
  out.context = a.context;
  out.context.merge(b.context);
  const Field none;
  std::set<FieldKey> keys;
  for (const auto& [key, f] : a.fields) keys.insert(key);
  for (const auto& [key, f] : b.fields) keys.insert(key);
  for (const FieldKey& key : keys) {
    const Field* const in_a = find(a, key);
    const Field* const in_b = find(b, key);
    Field f = join(in_a ? *in_a : none, a.context, in_b ? *in_b : none, b.context);
    if (!(f == Field{})) out.fields.emplace(key, std::move(f));
  }
  return out;
}

Result<State> merged(Type type, const Row& row) {
  if (type < Type::kCounter || type > Type::kRegister) {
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

Result<void> add(State& state, const Writer& by, const At& at, std::int64_t amount) {
  const auto key = key_of(state, at, Type::kCounter);
  return apply(state, by, key, [&](Field& f, const IntervalSet<ClientBoot>& context) -> Result<void> {
    if (auto fits = narrow(total(f) + amount); !fits) return pass(std::move(fits));
    Sums::Actor& mine = f.added.actors[actor_of(by.event)];
    mine.single.emplace(by.event.sequence, amount);
    if (!context.covers(Interval<ClientBoot>{actor_of(by.event), 0, by.event.sequence})) return {};
    // Later events stay single, because not all events up to them are known.
    const auto end = mine.single.upper_bound(by.event.sequence);
    Wide sum = mine.prefix.amount;
    for (auto it = mine.single.begin(); it != end; ++it) sum += it->second;
    auto fits = narrow(sum);
    if (!fits) return pass(std::move(fits));
    const auto folded = static_cast<std::uint64_t>(std::distance(mine.single.begin(), end));
    mine.prefix = {by.event.sequence, mine.prefix.count + folded, *fits};
    mine.single.erase(mine.single.begin(), end);
    return {};
  });
}

Result<void> insert(State& state, const Writer& by, const At& at, const Bytes& element) {
  if (auto ok = check_element(element); !ok) return ok;
  return apply(state, by, key_of(state, at, Type::kSet), [&](Field& f, const auto&) -> Result<void> {
    f.elements[element] = {by.event};  // replaces the additions that it has seen
    return {};
  });
}

Result<void> erase(State& state, const Writer& by, const At& at, const Bytes& element) {
  if (auto ok = check_element(element); !ok) return ok;
  return apply(state, by, key_of(state, at, Type::kSet), [&](Field& f, const auto&) -> Result<void> {
    f.elements.erase(element);
    return {};
  });
}

Result<Removal> erase(const Row& row, const Writer& by, const Bytes& element) {
  if (auto ok = check(by); !ok) return pass(std::move(ok));
  Removal out;
  cover(out.state.context, by);
  std::vector<std::pair<Dot, State>> parts;
  for (const Version& v : row.versions) {
    auto part = v.tombstone && v.value.empty() ? State(Type::kSet) : decode(Type::kSet, v.value);
    if (!part) return pass(std::move(part));
    if (const Field* const f = find(*part, {Type::kSet, {}}); f != nullptr && f->elements.contains(element)) {
      for (const EventId& e : f->elements.at(element)) out.state.context.add({actor_of(e), e.sequence - 1, e.sequence});
    }
    parts.emplace_back(v.dot, std::move(*part));
  }
  // First the versions that have the element: they become smaller, so that there is one to write over even if all
  // are full.
  std::stable_partition(parts.begin(), parts.end(),
                        [&](const auto& part) { return contains(part.second, {}, element).value_or(false); });
  for (const auto& [dot, part] : parts) {
    auto both = merge(out.state, part);
    if (!both) return pass(std::move(both));
    if (!encode(*both)) continue;
    out.state = std::move(*both);
    out.superseded.push_back(dot);
  }
  return out;
}

Result<void> assign(State& state, const Writer& by, const At& at, Hlc hlc, Bytes value) {
  if (value.size() > kMaxValueBytes) return fail(Errc::kTooLarge, "the register's value is too large");
  return apply(state, by, key_of(state, at, Type::kRegister), [&](Field& f, const auto&) -> Result<void> {
    for (const auto& [event, w] : f.written) {
      if (w.hlc.value == std::numeric_limits<std::uint64_t>::max()) {
        return fail(Errc::kInvalid, "the register's clock is at its end: remove it, then write it anew");
      }
      hlc = std::max(hlc, Hlc{w.hlc.value + 1});
    }
    f.written.clear();
    f.written.emplace(by.event, Written{hlc, std::move(value)});
    return {};
  });
}

Result<void> remove_field(State& state, const Writer& by, Type type, const Bytes& name) {
  if (state.type != Type::kMap) return fail(Errc::kInvalid, fmt::format("a {} has no fields", name_of(state.type)));
  return apply(state, by, key_of(state, At{name}, type), [](Field& f, const auto&) -> Result<void> {
    empty_field(f);
    return {};
  });
}

State cleared(const State& state) {
  State out = state;
  for (auto& [key, f] : out.fields) empty_field(f);
  std::erase_if(out.fields, [](const auto& item) { return item.second == Field{}; });
  return out;
}

Result<std::int64_t> value(const State& state, const At& at) {
  auto key = key_of(state, at, Type::kCounter);
  if (!key) return pass(std::move(key));
  const Field* const f = find(state, *key);
  return f ? narrow(total(*f)) : Result<std::int64_t>{0};
}

Result<bool> contains(const State& state, const At& at, const Bytes& element) {
  auto key = key_of(state, at, Type::kSet);
  if (!key) return pass(std::move(key));
  const Field* const f = find(state, *key);
  return f != nullptr && f->elements.contains(element);
}

Result<std::vector<Bytes>> elements(const State& state, const At& at) {
  auto key = key_of(state, at, Type::kSet);
  if (!key) return pass(std::move(key));
  std::vector<Bytes> out;
  if (const Field* const f = find(state, *key)) {
    for (const auto& [element, dots] : f->elements) out.push_back(element);
  }
  return out;
}

Result<std::optional<Bytes>> read(const State& state, const At& at) {
  auto key = key_of(state, at, Type::kRegister);
  if (!key) return pass(std::move(key));
  const Field* const f = find(state, *key);
  if (f == nullptr || f->written.empty()) return std::optional<Bytes>{};
  const auto last = std::max_element(f->written.begin(), f->written.end(), [](const auto& x, const auto& y) {
    return std::tie(x.second.hlc, x.first) < std::tie(y.second.hlc, y.first);
  });
  return std::optional<Bytes>{last->second.value};
}

Result<std::vector<FieldKey>> fields(const State& state) {
  if (state.type != Type::kMap) return fail(Errc::kInvalid, fmt::format("a {} has no fields", name_of(state.type)));
  std::vector<FieldKey> out;
  for (const auto& [key, f] : state.fields) {
    if (is_present(key.first, f)) out.push_back(key);
  }
  return out;
}

const Version* winner(const Row& row) {
  const auto it = std::max_element(row.versions.begin(), row.versions.end(), [](const Version& x, const Version& y) {
    return std::tie(x.hlc, x.host, x.event) < std::tie(y.hlc, y.host, y.event);
  });
  return it == row.versions.end() ? nullptr : &*it;
}

}  // namespace kinfs::crdt
