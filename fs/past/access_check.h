// Decides what a user gets of a node of views.h. Its owner gets all. Any other user needs the rights of now
// (present.h), and those of then: all folders above were open to the user at the time shown, and when the version went.
//
// A host sees only some versions of a laptop, so the rights of a folder are known only from the time at which they were
// set to their last version, or to a version that names them as replaced. In the gaps a folder counts as closed.
//
// Times come from the clocks of the writers, which may be wrong. So a folder must also have been open by the order in
// which each host took the versions into its history. No clock changes that order. If a folder may have been closed at
// a point that has no place in that order, it counts as closed.
//
// Rows overtake each other, so only the order of a *witness* is a proof. That is the host on which the version was
// ended, or one on which all openings above had counted before (fs/format/openings.h). Without the history of a
// witness, the folders above must always have been open, at each place that they have had.
//
// A snapshot has no such order, and nothing else tells whether a removal came before the chmod(2) of a folder. So it
// shows a removed name only if the folders above have been open ever since the snapshot.
//
// Calls fail as those of PastReader do. An object serves one request. Threading: inside the strand.
#pragma once

#include "fs/past/present.h"
#include "fs/past/rights_chain.h"

namespace kinfs::fs {

class PastAccessCheck {
 public:
  /// `asked_ns` is the time of the request.
  PastAccessCheck(PastReader& reader, RowClient& rows, const settle::User& user, std::int64_t asked_ns)
      : reader_(reader), rows_(rows), user_(user), asked_ns_(asked_ns), present_(reader, rows, user, asked_ns) {}

  /// Whether the user may find the node, by its name or else in a listing. The caller keeps `node` until these end.
  Task<Result<bool>> may_find(const PastNode& node, bool is_listed);
  /// Checks the rights of now, or the last ones, for a node that the user has found.
  Task<Result<Sight>> sight_of(const PastNode& node);

 private:
  /// A time in which a folder had the same rights.
  struct Span {
    std::int64_t from_ns = kNeverNs, until_ns = 0;
    bool is_open = false;
  };
  bool is_open(const DirectoryId& id, const PastVersion& own_row) const;
  RightsChain chain_of(const DirectoryId& id, const PastFolder::Versions& versions) const;
  std::vector<Span> spans_of(const DirectoryId& id, const PastFolder& folder) const;
  bool was_always_open(const DirectoryId& id, const PastFolder& folder) const;
  bool was_open_on_witness(const DirectoryId& id, const PastFolder& folder, const PastMoment& moment,
                           NodeId host) const;
  /// Returns the parents of a moved directory of which no witness can tell whether it was in them.
  Task<Result<std::vector<DirectoryId>>> unplaced_parents(DirectoryId id, FolderPtr folder, const PastMoment& moment);
  bool was_open(const DirectoryId& id, const FolderPtr& folder, const PastMoment& moment);
  /// Returns the parents that the directory had by the time and by each order; none if they are not known.
  Task<Result<std::vector<DirectoryId>>> parents_at(DirectoryId id, FolderPtr folder, const PastMoment& moment);
  Task<Result<bool>> was_reached(DirectoryId id, const PastMoment& moment);
  // These three do the same for all moments since a snapshot.
  Task<Result<bool>> is_open_since(const Bytes& snapshot, DirectoryId id);
  Task<Result<std::vector<DirectoryId>>> parents_since(const Bytes& snapshot, DirectoryId id);
  Task<Result<bool>> is_reached_since(const Bytes& snapshot, DirectoryId id);
  Task<Result<FolderPtr>> folder_after(const DirectoryId& id, const std::string& name, const PastMoment& moment);

  PastReader& reader_;
  RowClient& rows_;
  const settle::User& user_;
  const std::int64_t asked_ns_;
  PresentRights present_;
  std::map<FolderPtr, std::vector<Span>> spans_;
  std::set<FolderPtr> with_gaps_, once_closed_;  // among those of spans_
  std::set<std::pair<Bytes, DirectoryId>> reached_since_;
};

}  // namespace kinfs::fs
