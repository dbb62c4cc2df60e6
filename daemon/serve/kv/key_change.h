// The changes that programs make to a key, and the put that several of them come to. Pure functions.
#pragma once

#include <optional>
#include <span>

#include "client/client.h"
#include "storage/model/crdt.h"

namespace kinfs::daemon {

/// R and W of 0 stand for those of the cluster, and accept a degraded result.
struct Quorums {
  std::uint32_t r = 0, w = 0;
  bool sync = true;
  bool operator==(const Quorums&) const = default;
};

/// The values that a program has read or written.
struct ShownValues {
  std::vector<Dot> dots;
  CausalContext past = {};  // covers some or all of these, and otherwise only versions that have gone; may be empty
  bool is_exact = false;    // no other version goes with them, even if it has the same value
};
/// Returns what the writer of `own` knows after its put: not the other values that the row has.
ShownValues shown_after(const PutRowResult& put, std::optional<Dot> own);

struct KeyChange {
  enum class Verb : std::uint8_t { kPut, kRemove, kAdd, kInsert, kErase };
  enum class Condition : std::uint8_t { kNone, kAbsent, kPresent, kOneOf, kNoneOf };
  Verb verb = Verb::kPut;
  Bytes bytes;                       // the value, or the member of a set
  std::int64_t amount = 0;           // of kAdd
  std::optional<ShownValues> shown;  // the values that the change replaces; none: all
  Condition condition = Condition::kNone;
  Quorums quorums;
  std::optional<EventId> first_try = {};  // of a kAdd that is repeated: the amount counts once, under this event
  std::vector<ShownValues> states = {};   // of kOneOf and kNoneOf
};

/// Whether a put over `row` replaces all of `shown`, wherever these values are.
bool can_replace(const Row& row, const ShownValues& shown);
/// Whether the values of `row` are just those of one of `states`.
bool has_one_state_of(crdt::Type type, const Row& row, std::span<const ShownValues> states);
/// Whether `row` meets the condition of `change`.
bool meets_condition(crdt::Type type, const Row& row, const KeyChange& change);
/// Whether `change` does the same on `row` as on any later state, so that no other host must be asked first.
bool suffices_for(crdt::Type type, const Row& row, const KeyChange& change);

struct Author {
  crdt::Writer first;  // each further change has the next sequence
  std::string host;
  std::int64_t time_ms = 0;
};
/// Returns the put that does all `changes` in their order. It adds no version if they change nothing. Fails if one of
/// them makes too many siblings, or does not fit the counter or the set.
Result<RowPut> put_for(crdt::Type type, const Row& row, std::span<const KeyChange> changes, const Author& author);

}  // namespace kinfs::daemon
