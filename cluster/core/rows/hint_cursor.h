// Remembers which hints of one list are done with, although they stay in the store.
//
// Threading: none.
#pragma once

#include <algorithm>
#include <cstdint>
#include <set>
#include <utility>
#include <vector>

#include "storage/base/result.h"

namespace kinfs::cluster {

class HintCursor {
 public:
  void done(std::uint64_t sequence) {
    if (sequence > until_) later_.insert(sequence);
  }
  bool is_done(std::uint64_t sequence) const { return sequence <= until_ || later_.contains(sequence); }

  /// Returns at most `limit` of the other hints after the number `after`. `read(after, limit)` returns stored ones.
  /// Those for whose numbers `is_left` holds count as done with.
  template <class Entry, class Read, class IsLeft>
  Result<std::vector<Entry>> next(std::uint64_t after, std::size_t limit, Read read, IsLeft is_left) {
    std::vector<Entry> out;
    const bool is_at_front = after <= until_;
    after = std::max(after, until_);
    for (bool has_more = true; has_more && out.size() < limit;) {
      const auto wanted = limit - out.size();
      auto page = read(after, wanted);
      if (!page) return page;
      has_more = page->size() == wanted;
      for (auto& hint : *page) {
        after = hint.sequence;
        if (!later_.contains(after) && !is_left(after)) out.push_back(std::move(hint));
        if (is_at_front && out.empty()) until_ = after;
      }
    }
    later_.erase(later_.begin(), later_.upper_bound(until_));
    return out;
  }

 private:
  std::uint64_t until_ = 0;  // all up to this one are done with
  std::set<std::uint64_t> later_;
};

}  // namespace kinfs::cluster
