// Encodes and decodes states: only this file knows crdt.proto. Decoding parses a state, checks what its encoding
// cannot show, and encodes it again. Bytes that differ from this one canonical form (order, repetition, defaults)
// are refused.
#include <fmt/format.h>

#include <algorithm>
#include <set>
#include <utility>

#include "storage/model/crdt.h"
#include "storage/model/crdt.pb.h"
#include "storage/model/key.h"

namespace kinfs::crdt {
namespace {

namespace pb = crdt_format;

tl::unexpected<Error> corrupt(Type type, std::string_view text) {
  return fail(Errc::kCorrupt, fmt::format("the value is not a {} as kinfs writes it: {}", name_of(type), text));
}

void put_event(const EventId& e, pb::Event& out) {
  out.set_client(static_cast<std::uint64_t>(e.client));
  out.set_boot(e.boot);
  out.set_sequence(e.sequence);
}

EventId event_of(const pb::Event& e) { return {ClientId{e.client()}, e.boot(), e.sequence()}; }

template <class Out>
void put_sums(const Sums& sums, Out& out) {
  for (const auto& [key, actor] : sums.actors) {
    const auto one = [&, &actor_key = key](std::uint64_t last, std::uint64_t count, std::int64_t amount) {
      pb::Sum& p = *out.Add();
      put_event({actor_key.client, actor_key.boot, last}, *p.mutable_last());
      p.set_count(count);
      p.set_amount(amount);
    };
    if (actor.prefix.last != 0) one(actor.prefix.last, actor.prefix.count, actor.prefix.amount);
    for (const auto& [sequence, amount] : actor.single) one(sequence, 0, amount);
  }
}

Bytes bytes_of(const State& state) {
  pb::State p;
  p.set_type(static_cast<std::uint32_t>(state.type));
  for (const auto& i : state.context.entries()) {
    p.add_client(static_cast<std::uint64_t>(i.key.client));
    p.add_boot(i.key.boot);
    p.add_after(i.after);
    p.add_last(i.last);
  }
  if (state.added.actors.empty() && state.elements.empty()) return p.SerializeAsString();
  pb::Field& field = *p.mutable_field();
  field.set_type(p.type());
  put_sums(state.added, *field.mutable_added());
  put_sums(state.removed, *field.mutable_removed());
  for (const auto& [element, dots] : state.elements) {
    pb::Element& e = *field.add_element();
    e.set_bytes(element);
    for (const EventId& dot : dots) put_event(dot, *e.add_added());
  }
  return p.SerializeAsString();
}

bool saw(const State& state, const EventId& e) {
  return e.sequence != 0 && state.context.covers({e.client, e.boot}, e.sequence);
}

template <class In>
Result<Sums> read_sums(const State& state, const In& in) {
  Sums out;
  for (const pb::Sum& s : in) {
    const EventId e = event_of(s.last());
    if (!saw(state, e)) return corrupt(state.type, "its context does not cover a sum");
    Sums::Actor& actor = out.actors[{e.client, e.boot}];
    if (s.count() == 0) {
      if (e.sequence <= actor.prefix.last) return corrupt(state.type, "a single event is in its actor's prefix too");
      actor.single.insert_or_assign(e.sequence, s.amount());
    } else {
      if (!state.context.covers(Interval<ClientBoot>{{e.client, e.boot}, 0, e.sequence})) {
        return corrupt(state.type, "its context does not cover a prefix");
      }
      if (s.count() > e.sequence) return corrupt(state.type, "a prefix has more events than there were");
      actor.prefix = {e.sequence, s.count(), s.amount()};
    }
  }
  return out;
}

Result<void> read_content(pb::Field& in, State& state) {
  if ((state.type == Type::kCounter ? in.element_size() : in.added_size()) != 0)
    return corrupt(state.type, "it has what another type has");
  auto added = read_sums(state, in.added());
  if (!added) return pass(std::move(added));
  auto removed = read_sums(state, in.removed());
  if (!removed) return pass(std::move(removed));
  state.added = std::move(*added);
  state.removed = std::move(*removed);
  Sums both = state.added;
  both.merge(state.removed);
  if (both != state.added) return corrupt(state.type, "what was removed from a counter had never been added");
  for (pb::Element& e : *in.mutable_element()) {
    if (e.bytes().size() > kMaxElementBytes) return corrupt(state.type, "an element is too large");
    std::set<EventId>& dots = state.elements[std::move(*e.mutable_bytes())];
    for (const pb::Event& dot : e.added()) dots.insert(event_of(dot));
    if (dots.empty()) return corrupt(state.type, "an element that nobody added");
    if (!std::all_of(dots.begin(), dots.end(), [&](const EventId& dot) { return saw(state, dot); })) {
      return corrupt(state.type, "its context does not cover an element");
    }
  }
  return {};
}

Result<void> read_context(const pb::State& in, State& out) {
  const int n = in.client_size();
  if (n != in.boot_size() || n != in.after_size() || n != in.last_size()) {
    return corrupt(out.type, "its context has columns of different lengths");
  }
  for (int i = 0; i < n; ++i) {
    if (in.last(i) >= kMaxSequenceNumber) return corrupt(out.type, "a number that nobody can have come to");
    if (!out.context.append({{ClientId{in.client(i)}, in.boot(i)}, in.after(i), in.last(i)})) {
      return corrupt(out.type, "its context's intervals are empty or not ascending");
    }
  }
  return {};
}

}  // namespace

Result<Bytes> encode(const State& state) {
  Bytes out = bytes_of(state);
  if (out.size() <= kMaxValueBytes) return out;
  return fail(Errc::kTooLarge,
              fmt::format("the {} would have {} bytes, over {}", name_of(state.type), out.size(), kMaxValueBytes));
}

Result<State> decode(Type type, ByteView bytes) {
  State out(type);
  if (type < Type::kCounter || type > Type::kSet) return corrupt(type, "such values are not encoded");
  if (bytes.size() > kMaxValueBytes) return corrupt(type, "it is too large");
  pb::State p;
  if (!p.ParseFromArray(bytes.data(), static_cast<int>(bytes.size()))) return corrupt(type, "it does not parse");
  const std::size_t all = p.ByteSizeLong();
  p.DiscardUnknownFields();
  if (p.ByteSizeLong() != all) {
    return fail(Errc::kFormat,
                fmt::format("the {} has fields that this version of kinfs does not know: upgrade", name_of(type)));
  }
  if (p.type() != static_cast<std::uint32_t>(type)) {
    return corrupt(type, p.type() < 6 ? fmt::format("it is a {}", name_of(static_cast<Type>(p.type())))
                                      : fmt::format("it is of type {}", p.type()));
  }
  if (auto ok = read_context(p, out); !ok) return pass(std::move(ok));
  if (auto ok = read_content(*p.mutable_field(), out); !ok) return pass(std::move(ok));
  if (bytes_of(out) != bytes) return corrupt(type, "its parts are not in their order, or twice");
  return out;
}

}  // namespace kinfs::crdt
