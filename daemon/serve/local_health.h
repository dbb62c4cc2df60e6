// Reports trouble with the store of local folders (local_node.h). No other host can notice it, or repair it.
//
// Threading: the loop's thread.
#pragma once

#include <functional>
#include <utility>

#include "daemon/serve/local_node.h"

namespace kinfs::daemon {

class LocalHealth : public Service {
 public:
  /// Returns the node; null if none was needed yet. Fails as the last try to open it did.
  using Source = std::function<Result<const LocalNode*>()>;
  LocalHealth(const Config& config, Source node) : config_(config), node_(std::move(node)) {}
  /// Call it before the store of local folders is opened. If that is gone although holds() has last heard of files, or
  /// rows of `shared` list `self` as a holder (local_holders.h), writes a note, which is reported until a person
  /// deletes it. Returns these rows once the note is on the disk: they may be corrected then.
  std::vector<RowKey> note_loss(const Store& shared, NodeId self);
  /// Remembers outside of the data directory whether local folders have files, since the rows may be lost with them.
  void holds(bool has_files);
  void report(Status& status) const override;

 private:
  const Config& config_;
  const Source node_;
  bool has_unnoted_loss_ = false;
  std::optional<bool> has_files_;  // as this run has noted it
};

}  // namespace kinfs::daemon
