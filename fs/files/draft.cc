#include "fs/files/draft.h"

#include <utility>

namespace kinfs::fs {

Draft::State Draft::state() const {
  if (is_detached_) return State::kDetached;
  if (offer_) return is_in_doubt_ ? State::kInDoubt : State::kOffered;
  return changes_ == published_ ? State::kPublished : State::kChanged;
}

bool Draft::is_unpublished() const {
  return is_detached_ ? orphan_ && changes_ != published_ : state() != State::kPublished;
}

void Draft::change(std::int64_t now_ms) {
  if (!is_unpublished()) since_ms_ = now_ms;
  ++changes_;
}

void Draft::patch(std::uint64_t offset, std::uint64_t size) {
  if (!is_unpublished()) fit_ = Fit::kInLockedRanges, patches_.clear();
  if (fit_ == Fit::kInLockedRanges) patches_.push_back({offset, size, changes_});
}

Result<void> Draft::offer(Offer offer) {
  if (state() != State::kChanged || offer.changes <= published_ || offer.changes > changes_) {
    return fail(Errc::kInternal, "a put is made although none is due, or before the last one has ended");
  }
  offer_ = std::move(offer);
  is_in_doubt_ = false;
  return {};
}

Draft::Offer Draft::withdraw() { return *std::exchange(offer_, std::nullopt); }

Draft::Offer Draft::confirm(std::int64_t now_ms, bool is_being_written) {
  auto done = withdraw();
  published_ = done.changes;
  since_ms_ = now_ms;
  appended_from_ = done.entry.size;
  no_longer_fits(Fit::kAnywhere);
  // The file may now go on to a version of another size.
  if (!is_unpublished() && !is_being_written) no_longer_fits(Fit::kAtTheEnd);
  std::erase_if(patches_, [this](const Patch& patch) { return patch.changes < published_; });
  if (patches_.empty()) no_longer_fits(Fit::kInLockedRanges);
  return done;
}

void Draft::give_up(const Error& why) {
  losses_.push_back(std::exchange(published_, changes_));
  lost_ = why;
  fit_ = Fit::kOnItsBase;
}

}  // namespace kinfs::fs
