// The set of numbers seen in each sequence: per key, the fewest half-open intervals (after, last].
//
// A plain version vector keeps one number per key, and so claims to have seen every lower number. This is wrong in
// two places. A node that lost the tail of its disk writes a row again without the dots that it lost and other
// nodes still hold. A client that read an old state writes again without its own earlier event. Both would discard
// versions that they never saw. So the writer that adds a number says how far back it vouches for the gap before
// it. A gap for which no writer vouches stays open until the missing numbers arrive.
//
// Invariant: sorted by (key, after); intervals of one key neither overlap nor touch. Union is a join: commutative,
// associative, idempotent.
#pragma once

#include <algorithm>
#include <cstdint>
#include <iterator>
#include <utility>
#include <vector>

namespace kinfs {

/// Every number is below this limit, whichever host sent it: there is always room for one more, and for a block of
/// numbers more.
inline constexpr std::uint64_t kMaxSequenceNumber = 1ull << 62;
/// The most intervals of nodes, and of clients, in one context: far more than honest hosts ever make.
inline constexpr std::size_t kMaxIntervals = 1 << 18;

template <class Key>
struct Interval {
  Key key{};
  std::uint64_t after = 0;
  std::uint64_t last = 0;  // > after
  bool operator==(const Interval&) const = default;
};

template <class Key>
class IntervalSet {
 public:
  bool covers(const Key& key, std::uint64_t number) const {
    const auto it = reaching(key, number);
    return it != entries_.end() && it->key == key && number > it->after;
  }
  bool covers(const Interval<Key>& i) const {
    const auto it = reaching(i.key, i.last);
    return it != entries_.end() && it->key == i.key && i.after >= it->after;
  }
  /// Returns the interval that covers `number`; null if there is none.
  const Interval<Key>* find(const Key& key, std::uint64_t number) const {
    return covers(key, number) ? &*reaching(key, number) : nullptr;
  }
  /// Returns the greatest number below `limit` that ends an interval of `key`; 0 if there is none.
  std::uint64_t last_of(const Key& key, std::uint64_t limit = UINT64_MAX) const {
    const auto it = reaching(key, limit);
    return it == entries_.begin() || std::prev(it)->key != key ? 0 : std::prev(it)->last;
  }
  void add(Interval<Key> i) {
    if (i.last <= i.after) return;
    if (append(i)) return;
    auto it = entries_.begin() + (reaching(i.key, i.after) - entries_.cbegin());
    auto end = it;
    for (; end != entries_.end() && end->key == i.key && end->after <= i.last; ++end) {
      i.after = std::min(i.after, end->after);
      i.last = std::max(i.last, end->last);
    }
    if (it == end) {
      entries_.insert(it, i);
    } else {
      *it = i;
      entries_.erase(it + 1, end);
    }
  }
  /// Adds an interval that lies behind all others; returns false, and adds nothing, if it does not. Adding many in
  /// ascending order thus takes linear time.
  bool append(const Interval<Key>& i) {
    if (i.last <= i.after) return false;
    if (!entries_.empty()) {
      const auto& back = entries_.back();
      if (i.key < back.key || (i.key == back.key && i.after <= back.last)) return false;
    }
    entries_.push_back(i);
    return true;
  }
  void merge(const IntervalSet& other) {
    if (entries_ == other.entries_) return;
    if (other.entries_.size() <= 2) {  // the usual case: build no new set
      for (const auto& i : other.entries_) add(i);
      return;
    }
    IntervalSet out;
    out.entries_.reserve(entries_.size() + other.entries_.size());
    auto a = entries_.begin();
    auto b = other.entries_.begin();
    while (a != entries_.end() || b != other.entries_.end()) {
      const bool take_a = b == other.entries_.end() || (a != entries_.end() && starts_before(*a, *b));
      out.join(take_a ? *a++ : *b++);
    }
    *this = std::move(out);
  }
  bool includes(const IntervalSet& other) const {
    return std::all_of(other.entries_.begin(), other.entries_.end(), [&](const auto& i) { return covers(i); });
  }
  bool empty() const { return entries_.empty(); }
  const std::vector<Interval<Key>>& entries() const { return entries_; }
  bool operator==(const IntervalSet&) const = default;

 private:
  using Entries = std::vector<Interval<Key>>;
  static bool starts_before(const Interval<Key>& a, const Interval<Key>& b) {
    return a.key < b.key || (a.key == b.key && a.after < b.after);
  }
  /// Returns the first interval of `key` that ends at `number` or later, or else the first one of the next key.
  typename Entries::const_iterator reaching(const Key& key, std::uint64_t number) const {
    return std::lower_bound(entries_.begin(), entries_.end(), number, [&](const Interval<Key>& e, std::uint64_t n) {
      return e.key < key || (e.key == key && e.last < n);
    });
  }
  /// Adds an interval that begins no earlier than the last one here.
  void join(const Interval<Key>& i) {
    if (append(i)) return;
    entries_.back().last = std::max(entries_.back().last, i.last);
  }
  Entries entries_;
};

}  // namespace kinfs
