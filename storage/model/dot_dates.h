// The dates that undated dots (version.h) get afterwards, so that floors apply to them and their rows can be reaped.
//
// A *range* holds the undated dots of one start of a node. Once that node knows a clock above all floors, it makes the
// clock the date of the range. Each version of the range then counts as made at that date, or at its own clock if that
// is later (cluster/core/upkeep/horizon.h).
//
// A date holds on every host and for ever, so the table only grows, and merge is commutative, associative and
// idempotent. A host that lacks a date loses nothing: it keeps versions and tombstones that it could have dropped. One
// number for each node would not do, since an old copy of its disk may begin a range between any two others.
#pragma once

#include <cstdint>
#include <memory>
#include <span>
#include <vector>

#include "storage/base/result.h"
#include "storage/model/version.h"

namespace kinfs {

/// Copies are cheap, and share their ranges.
class DotDates {
 public:
  static constexpr Hlc kNone{UINT64_MAX};  // later than each floor
  /// Nodes add no further ranges to a table of this size, which takes 1.2 MB.
  static constexpr std::size_t kMostRanges = 1 << 15;

  struct Range {
    Interval<NodeId> dots;
    Hlc date = kNone;
    bool operator==(const Range&) const = default;
  };

  /// Adds ranges, and returns whether the table has changed. A range is dropped if another one has the same first dot,
  /// is at least as long, and has no later date.
  bool merge(std::span<const Range> more);
  /// Sorted by node and first dot.
  std::span<const Range> ranges() const { return ranges_ ? *ranges_ : std::span<const Range>(); }
  /// Returns the range with the earliest date that has all of `dots`; null if there is none. It lives until merge().
  const Range* find(const Interval<NodeId>& dots) const;
  /// Returns the lowest floor that applies to `version`; kNone if its dot has no date.
  Hlc date_of(const Version& version) const;
  /// Returns the lowest floor that applies to all versions that `row` has seen; kNone if a dot has no date.
  Hlc date_of(const Row& row) const;
  /// A hash of the ranges; 0 if there are none.
  std::uint64_t sum() const { return sum_; }
  bool operator==(const DotDates& other) const { return sum_ == other.sum_; }

 private:
  Hlc date_of(const Interval<NodeId>& dots) const;

  std::shared_ptr<const std::vector<Range>> ranges_;
  std::uint64_t sum_ = 0;
};

/// An empty table takes no bytes.
Bytes encode_dot_dates(const DotDates& dates);
/// Fails with kCorrupt.
Result<DotDates> decode_dot_dates(ByteView bytes);

}  // namespace kinfs
