// How far the changes of an open file have come on their way to its row.
//
//   kPublished --change--> kChanged --offer--> kOffered --doubt--> kInDoubt
//
// From the last two, confirm() leads to kPublished, or to kChanged if the file was changed meanwhile; withdraw() leads
// to kChanged. give_up() leads from kChanged to kPublished, and abandon() from any state to kDetached, for good.
//
// Threading: inside the strand.
#pragma once

#include <cstdint>
#include <optional>
#include <vector>

#include "fs/rows/row_state.h"

namespace kinfs::fs {

class Draft {
 public:
  enum class State : std::uint8_t {
    kPublished,  // the row has all changes
    kChanged,    // a put is due
    kOffered,    // a put is under way, or no host has taken it
    kInDoubt,    // some host may have it: it is repeated with the same event before any other put of the row
    kDetached,   // the file was unlinked or replaced by a rename, and is never put into its row again
  };
  /// Where the changes may go if other hosts have saved the file meanwhile.
  enum class Fit : std::uint8_t {
    kOnItsBase,       // nowhere else: they become a sibling
    kAtTheEnd,        // all of them are appended bytes
    kAnywhere,        // a program that had not read the file has overwritten it
    kInLockedRanges,  // all of them are patches()
  };
  struct Offer {
    RowChange change;
    Entry entry;
    std::uint64_t changes = 0;  // changes() when the content was sealed
  };

  State state() const;
  bool is_unpublished() const;
  /// Counts the changes. A call counts its change before it returns.
  std::uint64_t changes() const { return changes_; }
  /// The time of the first unpublished change.
  std::int64_t since_ms() const { return since_ms_; }
  /// The put that is under way or to be repeated; null if there is none.
  const Offer* offered() const { return offer_ ? &*offer_ : nullptr; }

  void change(std::int64_t now_ms);
  /// Fails with kInternal unless the state is kChanged and the offer has some of the unpublished changes.
  Result<void> offer(Offer offer);
  void doubt() { is_in_doubt_ = true; }
  /// The put is done. `is_being_written`: a call is changing the content.
  Offer confirm(std::int64_t now_ms, bool is_being_written);
  /// The put is not to be repeated.
  Offer withdraw();
  /// Drops all unpublished changes.
  void give_up(const Error& why);
  void abandon() { is_detached_ = true; }
  /// Changes are still to be put after abandon(), for the history of a name: see fs/format/orphans.h.
  struct Orphan {
    NamePlace name;
    EventId id;
  };
  void orphan(Orphan as) { orphan_ = std::move(as); }
  const std::optional<Orphan>& orphaned() const { return orphan_; }
  /// Such a put is done, with all changes up to `changes`.
  void confirm_orphan(std::uint64_t changes, std::int64_t now_ms) { published_ = changes, since_ms_ = now_ms; }

  Fit fit() const { return fit_; }
  /// For Fit::kAtTheEnd: the size of the file before the appended bytes.
  std::uint64_t appended_from() const { return appended_from_; }
  void fits_at_the_end(std::uint64_t from) { fit_ = Fit::kAtTheEnd, appended_from_ = from; }
  void fits_anywhere() { fit_ = Fit::kAnywhere; }
  /// An unpublished write to a range that is locked against other hosts (fs/files/patches.h).
  struct Patch {
    std::uint64_t offset = 0, size = 0;
    std::uint64_t changes = 0;  // changes() before the write
  };
  void patch(std::uint64_t offset, std::uint64_t size);
  const std::vector<Patch>& patches() const { return patches_; }
  /// Goes back to Fit::kOnItsBase from `fit`, and from no other one.
  void no_longer_fits(Fit fit) { fit_ = fit_ == fit ? Fit::kOnItsBase : fit_; }

  /// For each give_up(), the number of changes that were published before it.
  const std::vector<std::uint64_t>& losses() const { return losses_; }
  /// The reason of the last one.
  const std::optional<Error>& lost() const { return lost_; }

 private:
  std::uint64_t changes_ = 0, published_ = 0;
  std::int64_t since_ms_ = 0;
  std::optional<Offer> offer_;
  std::optional<Orphan> orphan_;
  bool is_in_doubt_ = false, is_detached_ = false;
  Fit fit_ = Fit::kOnItsBase;
  std::uint64_t appended_from_ = 0;
  std::vector<Patch> patches_;
  std::vector<std::uint64_t> losses_;
  std::optional<Error> lost_;
};

}  // namespace kinfs::fs
