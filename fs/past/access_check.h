// Decides what a user gets of a node of views.h. Its owner gets all. Any other user needs the rights of now
// (present.h), and those of then: all folders above were open to the user at the time shown, and when the version went.
//
// A host sees only some versions of a laptop, so the rights of a folder are known only from the time at which they were
// set to their last version, or to a version that names them as replaced. In the gaps a folder counts as closed.
//
// Times come from the clocks of the writers, which may be wrong. So a folder must also have been open by the order in
// which each host took the versions into its history. No clock changes that order.
//
// Calls fail as those of PastReader do. An object serves one request. Threading: inside the strand.
#pragma once

#include "fs/past/present.h"

namespace kinfs::fs {

class PastAccessCheck {
 public:
  /// `asked_ns` is the time of the request.
  PastAccessCheck(PastReader& reader, RowClient& rows, const settle::User& user, std::int64_t asked_ns)
      : reader_(reader), user_(user), asked_ns_(asked_ns), present_(reader, rows, user, asked_ns) {}

  /// Whether the user may find the node, by its name or else in a listing. The caller keeps `node` until these end.
  Task<Result<bool>> may_find(const PastNode& node, bool is_listed);
  /// Checks the rights of now alone, for a node that the user has found.
  Task<Result<Sight>> sight_of(const PastNode& node);

 private:
  /// A time in which a folder had the same rights.
  struct Span {
    std::int64_t from_ns = kNeverNs, until_ns = 0;
    bool is_open = false;
  };
  bool is_open(const DirectoryId& id, const PastVersion& own_row) const;
  std::vector<Span> spans_of(const DirectoryId& id, const PastFolder& folder) const;
  bool was_open(const DirectoryId& id, const FolderPtr& folder, const PastMoment& moment);
  /// Returns the parents that the directory had by the time and by each order; none if they are not known.
  Task<Result<std::vector<DirectoryId>>> parents_at(DirectoryId id, FolderPtr folder, const PastMoment& moment);
  Task<Result<bool>> was_reached(DirectoryId id, const PastMoment& moment);
  Task<Result<FolderPtr>> folder_after(const DirectoryId& id, const PastMoment& moment);

  PastReader& reader_;
  const settle::User& user_;
  const std::int64_t asked_ns_;
  PresentRights present_;
  std::map<FolderPtr, std::vector<Span>> spans_;
};

}  // namespace kinfs::fs
