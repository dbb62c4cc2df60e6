// A client's memory of its own puts. With it a new event can vouch for the client's earlier events on the same row
// (CausalContext). Otherwise each write would add an interval to the row's context.
//
// The memory is bounded. When it is full, it forgets everything at once, and an event on a forgotten row vouches only
// for events after that moment. Vouching for too little is always right. Vouching for an event that the base has not
// seen would discard that event.
#pragma once

#include <algorithm>
#include <cstdint>
#include <unordered_map>

#include "storage/model/version.h"

namespace kinfs::cluster {

class OwnEvents {
 public:
  /// `previous`: the last event of which nothing is known.
  explicit OwnEvents(std::uint64_t previous = 0, std::size_t limit_rows = 100'000)
      : limit_rows_(limit_rows), forgot_at_(previous) {}

  /// Whether it is certain that previous() has not been called for `event` on `row`.
  bool is_new(const Bytes& row, const EventId& event) const {
    const auto last = last_of_row_.find(row);
    return event.sequence > forgot_at_ && (last == last_of_row_.end() || event.sequence > last->second);
  }

  /// Returns RowPut::previous for `event`, which is about to be put on `row` over `base`.
  std::uint64_t previous(const Bytes& row, const EventId& event, const CausalContext& base) {
    if (last_of_row_.size() >= limit_rows_ && !last_of_row_.contains(row)) {
      last_of_row_.clear();
      forgot_at_ = greatest_;
    }
    greatest_ = std::max(greatest_, event.sequence);
    const auto [it, is_new] = last_of_row_.try_emplace(row, event.sequence);
    if (is_new) return forgot_at_ < event.sequence ? forgot_at_ : event.sequence - 1;
    const auto last = it->second;
    if (event.sequence <= last) return event.sequence - 1;  // a retry, or out of order
    it->second = event.sequence;
    // An earlier put that ended without an answer, or a base that is older than it: the gap stays open.
    return base.covers(EventId{event.client, event.boot, last}) ? last : event.sequence - 1;
  }

 private:
  std::size_t limit_rows_;
  std::unordered_map<Bytes, std::uint64_t> last_of_row_;
  std::uint64_t forgot_at_;
  std::uint64_t greatest_ = 0;
};

}  // namespace kinfs::cluster
