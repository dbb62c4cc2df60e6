// Values that merge: counters and sets, for volumes of kind kv.
//
// A row holds concurrent versions; the value of each is an encoded State. Reading merges these states (`merged`)
// and writes nothing. A write takes the merged state and the dots of all versions that it has read, applies one
// operation under the new version's event id, and puts the result as one version that supersedes those dots. Two
// writers apart leave two siblings, and their merge has each effect exactly once. A retry carries the same event
// and changes nothing.
//
// States are causal CRDTs: dot stores under one shared context (Almeida, Shoker, Baquero 2018, "Delta State Replicated
// Data Types", section 7), the set without tombstones (Bieniusa et al. 2012, "An Optimized Conflict-free Replicated
// Set"). The context is an interval set, so that a client which goes on writing one key has one interval in it.
//
// Counters do not follow section 7.4 of that paper, where an actor's new dot carries its whole sum: a retry on
// another base would give one dot two sums. Here an actor (one start of one client) has a *prefix*, the sum of all
// its events up to a number, and single events after that number. Of two prefixes of one actor, the longer includes
// the shorter, and no other sums overlap. So merge chooses between sums and never adds them. An event joins the
// prefix only if the context shows that the state has every earlier event of that actor; else it stays single. An
// actor never folds the events of another one: it would have to know that no host holds a concurrent state with
// these events unfolded.
//  Cost: about 30 bytes for each actor that ever wrote the counter. So commands are not actors: the daemon lends
//  them the events of one actor (IdentityPool in daemon/serve/admin.h), and the number of actors is hosts times starts.
//  An actor that does not know its previous event on the row (RowPut::previous) leaves a single event at each write
//  from then on. It should rather continue as a new actor (a greater boot), which costs one entry.
//
// Removing a counter removes exactly what the remover saw, unlike in Riak: the removed sums stay in a second table, and
// concurrent additions survive without the amounts before them.
//
// Threading: pure functions. Nothing throws but std::bad_alloc.
#pragma once

#include <cstdint>
#include <map>
#include <optional>
#include <set>
#include <string_view>
#include <utility>
#include <vector>

#include "storage/base/bytes.h"
#include "storage/base/interval_set.h"
#include "storage/base/result.h"
#include "storage/model/version.h"

namespace kinfs::crdt {

/// The type of a volume's values. The numbers are on disk. The last two are reserved: no release writes them.
enum class Type : std::uint8_t { kSiblings = 0, kLww = 1, kCounter = 2, kSet = 3, kMap = 4, kRegister = 5 };

/// "siblings", "lww", "counter", "set", "map", "register".
std::string_view name_of(Type type);
std::optional<Type> type_named(std::string_view name);

/// Elements of sets, in bytes. A whole state is bounded by kMaxValueBytes.
inline constexpr std::size_t kMaxElementBytes = 64 << 10;

/// Sums by actor. One actor's sums are the prefix and the single events behind it.
struct Sums {
  struct Prefix {
    std::uint64_t last = 0;   // 0: none
    std::uint64_t count = 0;  // of events in it
    std::int64_t amount = 0;
    auto operator<=>(const Prefix&) const = default;
  };
  struct Actor {
    Prefix prefix;
    std::map<std::uint64_t, std::int64_t> single;  // by sequence, > prefix.last
    bool operator==(const Actor&) const = default;
  };
  std::map<ClientBoot, Actor> actors;

  void merge(const Sums& other);
  bool operator==(const Sums&) const = default;
};

/// Only the members for its own type are used.
struct State {
  Type type = Type::kCounter;
  IntervalSet<ClientBoot> context;   // every event whose effect is or was in this state
  Sums added, removed;               // counter; `removed` holds sums that are also in `added`
  std::map<Bytes, std::set<EventId>> elements;  // set: for each element, the additions that put it there

  explicit State(Type t) : type(t) {}
  bool operator==(const State&) const = default;
};

/// Canonical: equal states give equal bytes. kTooLarge over kMaxValueBytes.
Result<Bytes> encode(const State& state);
/// Fails with kCorrupt for bytes that encode() does not make or that are not of `type`, and with kFormat for fields
/// of a later version.
Result<State> decode(Type type, ByteView bytes);

/// Commutative, associative, idempotent; kInvalid when the types differ.
Result<State> merge(const State& a, const State& b);

/// Returns the value of a row. A tombstone with a value removes everything that this value has seen (see
/// `cleared`); one without a value removes only the versions that it superseded. Fails with kInvalid for a type
/// whose values do not merge.
Result<State> merged(Type type, const Row& row);

// --- Operations. Each leaves `state` as it was when it fails, or when the state has seen the event. ---

/// The writer: the event of the new version, and RowPut::previous, the actor's previous event on this row.
struct Writer {
  EventId event;
  std::optional<std::uint64_t> previous;  // known to be in the state; 0: none in this boot; absent: unknown
};

/// `amount` may be negative. kInvalid when the counter would leave the 64-bit range.
Result<void> add(State& state, const Writer& by, std::int64_t amount);
Result<void> insert(State& state, const Writer& by, const Bytes& element);
Result<void> erase(State& state, const Writer& by, const Bytes& element);
/// Erases from the set in `row`, whose versions may together be too large for one value, as after a network
/// partition. The new state holds the removal and as many of the versions as fit beside it, and supersedes only
/// those. It has also seen the element in the other versions: the element is removed there too, though it still
/// takes space.
struct Removal {
  State state{Type::kSet};
  std::vector<Dot> superseded;
};
Result<Removal> erase(const Row& row, const Writer& by, const Bytes& element);

/// Returns the value of a tombstone that removes everything in `state`, and nothing concurrent. Such a tombstone is
/// kept (Row::is_grave). An empty tombstone can be reaped, but after a concurrent update the old content returns.
State cleared(const State& state);

// --- Queries. kInvalid when the value has another type. ---

/// kInvalid when concurrent additions have left the 64-bit range.
Result<std::int64_t> value(const State& state);
Result<bool> contains(const State& state, const Bytes& element);
/// Ascending.
Result<std::vector<Bytes>> elements(const State& state);

/// Returns the winner by the policy "last writer wins": by hybrid clock, then host, then event; null if the row has
/// no version. The winner may be a tombstone: then the key is absent.
///
/// A superseded version is no longer in the row. So a writer that has seen a value wins over it at once, however
/// far ahead the clock of that value is. Among concurrent versions only the clock decides, and no pure function of
/// the row can tell a wrong clock from a late read of a right one. So wrong clocks are stopped at the writer: a
/// command uses the time of most hosts (cluster/core/upkeep/horizon.h), and does not continue from a clock that is
/// more than HlcClock::kMaxAheadMs ahead of it. One case remains: a host with a clock ahead that has heard from no
/// other host since its start. Its writes win over concurrent ones until a writer that has seen them writes.
const Version* winner(const Row& row);

}  // namespace kinfs::crdt
