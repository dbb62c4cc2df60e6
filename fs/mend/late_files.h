// Brings what turns up under a file's old name to where the file is now: an edit on the other side of a cut, or the
// file itself, which others have moved elsewhere. A file is where it was placed last.
//
// Threading: inside the strand.
#pragma once

#include <optional>
#include <vector>

#include "fs/format/facts.h"
#include "fs/mend/link_care.h"
#include "fs/rows/link_rows.h"
#include "fs/rows/row_client.h"

namespace kinfs::fs {

class LateFiles {
 public:
  explicit LateFiles(RowClient& rows) : rows_(rows) {}

  /// Whether there may be something to do for the row. False for nearly all rows.
  static bool may_concern(const Row& row);
  /// Returns false if a row cannot be had now.
  Task<bool> mend(RowId at);

 private:
  /// Where a move has brought a file.
  struct End {
    RowId at;
    Hlc clock;  // when it came there
    RowPtr row;
    std::optional<Shown> file;  // nullopt: it is not there

    /// Whether the file was there, and has been removed.
    bool is_dead() const { return !file && row->row.latest() >= clock; }
  };
  struct Copy {
    RowId at;
    Save of;           // the version that was copied
    RowChange change;  // that has put the copy
  };
  struct Moved {
    std::vector<Dot> gone;        // versions that are to be removed from the old name
    std::vector<Version> traces;  // markers that say there where these went
    std::vector<Copy> copies;     // of them
    std::vector<Unlinked> unlinked;  // the pointers among them
  };
  Task<Result<Moved>> bring_together(RowId at, RowPtr row, std::vector<Trail> moves);
  static std::optional<std::size_t> move_to_body(const RowState& row, const std::vector<End>& ends);
  Task<Result<Moved>> bring_to_body(RowId at, RowPtr row, std::vector<Trail> moves, End body, std::vector<End> ends);
  Task<Result<Unit>> link_moved(End end, End body);
  Task<Result<Unit>> end_moved_log(RowPtr row, Facts move);
  Task<Result<End>> follow(Facts marker);
  static std::vector<Dot> dead_ends(const RowState& row, const Shown& file, const std::vector<Trail>& moves,
                                    const std::vector<End>& ends);
  void leave(const RowPtr& row, const Shown& file, const End& to, Moved* out);
  Task<Result<std::vector<Copy>>> copy(Shown file, End end);
  Task<Result<Unit>> remove(RowId at, RowPtr row, Moved moved);

  RowClient& rows_;
  LinkCare links_{rows_};
};

}  // namespace kinfs::fs
