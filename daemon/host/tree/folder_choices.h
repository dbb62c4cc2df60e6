// The paths that users have pinned or evicted on this host. The choice nearest above a file counts for it.
//
// Threading: the thread of the node.
#pragma once

#include "daemon/host/tree/pins.h"
#include "daemon/host/tree/row_index.h"
#include "daemon/host/tree/use_keeper.h"

namespace kinfs::daemon {

class FolderChoices {
 public:
  using Chosen = UseKeeper::Chosen;

  FolderChoices(const Reader& store, const RowIndex& index, Pins& pins, Pins& evictions)
      : store_(store), index_(index), pins_(pins), evictions_(evictions) {}
  /// These three fail as Pins does. A crash or a failure in between leaves both choices at a path, and the pin counts.
  /// Also ends the evictions at and below `path`.
  Result<void> pin(const std::string& path);
  /// Removes the pin or the eviction of `path`.
  Result<void> unpin(const std::string& path);
  /// Replaces a pin of `path`; those below it stay. `at`: see Chosen.
  Result<void> evict(const std::string& path, std::int64_t at);
  const std::set<std::string>& evicted() const { return evictions_.paths(); }
  /// Whether there is a file or folder at this path.
  bool is_found(const std::string& path) const;

  /// Call it when a folder has been made, moved or removed.
  void folders_changed() { is_current_ = false; }
  /// Moves the choices to where their folders are now, if any has changed.
  void follow();
  /// Returns the choice for the files of a row; kNone for all of them while nothing is evicted.
  Chosen of(const RowKey& key, const fs::View& view);

 private:
  Chosen of_name(const fs::NamePlace& name);

  const Reader& store_;
  const RowIndex& index_;
  Pins& pins_;
  Pins& evictions_;
  bool is_current_ = false;
  std::map<std::string, std::int64_t> evicted_at_;  // since this start
  std::map<fs::NamePlace, Chosen> chosen_;          // by FolderTrail::target()
  std::optional<std::pair<fs::DirectoryId, Chosen>> last_folder_;
};

}  // namespace kinfs::daemon
