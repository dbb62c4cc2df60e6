// Decides what a user gets of a node of views.h. Its owner gets all. Any other user needs the rights of now
// (present.h), and those of then: all folders above were open to the user at the time shown, and when the version went.
//
// A host sees only some versions of a laptop, so the rights of a folder are known only from the time at which they were
// set to their last version, or to a version that names them as replaced. In the gaps a folder counts as closed.
//
// Times come from the clocks of the writers, which may be wrong. So a folder must also have been open by the order in
// which each host took the versions into its history. No clock changes that order.
//
// No version goes from a snapshot. There, the folders must have been open when the file was removed. A snapshot has no
// stamps, so this goes by hybrid clocks, which keep the order while the hosts' clocks differ by under a minute.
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
  /// Checks the rights of now, or the last ones, for a node that the user has found.
  Task<Result<Sight>> sight_of(const PastNode& node);

 private:
  /// A time in which a folder had the same rights.
  struct Span {
    std::int64_t from_ns = kNeverNs, until_ns = 0;
    bool is_open = false;
    bool is_made = false;  // mkdir(2) has set these rights
  };
  bool is_open(const DirectoryId& id, const PastVersion& own_row) const;
  std::vector<Span> spans_of(const DirectoryId& id, const PastFolder& folder, bool by_clocks) const;
  bool was_open(const DirectoryId& id, const FolderPtr& folder, const PastMoment& moment);
  /// Returns the parents that the directory had by the time and by each order; none if they are not known.
  Task<Result<std::vector<DirectoryId>>> parents_at(DirectoryId id, FolderPtr folder, const PastMoment& moment,
                                                    bool by_clocks);
  /// With an `ending`, `moment` is its clock, and `snapshot` has the file.
  Task<Result<bool>> was_reached(DirectoryId id, const PastMoment& moment, const Ending* ending = nullptr,
                                 ByteView snapshot = {});
  bool allow(const std::vector<Span>& spans, const Ending& ending, Hlc owner_set) const;
  Task<Result<bool>> was_open_at(const Ending& ending, ByteView snapshot, DirectoryId id, FolderPtr folder);
  Task<Result<FolderPtr>> folder_after(const DirectoryId& id, const PastMoment& moment);

  PastReader& reader_;
  const settle::User& user_;
  const std::int64_t asked_ns_;
  PresentRights present_;
  std::map<FolderPtr, std::vector<Span>> spans_;
  std::map<std::pair<Bytes, FolderPtr>, std::vector<Span>> spans_in_snapshots_;
};

}  // namespace kinfs::fs
