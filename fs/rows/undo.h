// How a mount takes back an exclusive put that was refused, but that some host may have done.
#pragma once

#include <vector>

#include "fs/rows/row_state.h"

namespace kinfs::fs {

struct Undo {
  std::vector<Dot> gone;
  /// A version that the put had replaced, and that no other one has replaced too.
  struct Again {
    Version version;
    bool is_apart = false;  // it comes back as a new file
  };
  std::vector<Again> again;
};
/// `now`: the row as it is. A put that `was_refused` leaves what it had replaced to the winner. Any other put brings
/// that back even behind the edits of others, because these may be taken back at the same time.
Undo undo_of(const RowChange& change, const Row& now, bool was_refused);

/// Whether `now` has what `change` puts.
bool is_there(const RowChange& change, const Row& now);

/// Whether somebody has made a version of `now` from one that `change` puts: then it was put, and stays. `undone`: the
/// versions that were put anew; these do not count.
bool is_continued(const RowChange& change, const Row& now, const std::vector<Version>& undone);

}  // namespace kinfs::fs
