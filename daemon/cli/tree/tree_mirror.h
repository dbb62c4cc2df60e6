// Keeps a folder equal to a tree that may change meanwhile.
//
// The folder must be closed to other users, and hold nothing but copies: each pass removes whatever the tree does not
// have, or has in another version. The tree itself is only read.
#pragma once

#include <unordered_set>

#include "daemon/cli/tree/file_count.h"
#include "daemon/cli/tree/tree_copy.h"

namespace kinfs::daemon {

class TreeMirror : public TreeCopy {
 public:
  /// `top` may have the copies of an earlier process. They are compared before they count. Without
  /// `keeps_privileged`, devices and programs with set-ID bits or capabilities fail: any member can store these.
  TreeMirror(const OpenPath& top, bool keeps_privileged)
      : TreeCopy(top, Keep::kWhatDiskCan), copies_(top), keeps_privileged_(keeps_privileged) {}

  /// Makes one pass, and returns whether the tree has changed since the last one. Reads only the files that have.
  bool update(const OpenPath& tree);
  /// Whether the last pass has copied the file at the path `below` in `tree`, as it is now.
  bool has_copied(const OpenPath& tree, const std::string& below) const;
  /// The files of the last pass.
  const FileCount& count() const { return count_; }

 private:
  Result<void> copy(const CopyItem& item) override;
  Result<void> fill(const OpenPath& from, const OpenPath& to, bool sets_times) override;
  Result<bool> meet(const CopyItem& /*item*/, const FileStatus& /*present*/) override { return true; }
  bool excuses(const OpenPath& from, const std::string& name, const Error& error) const override;
  void copied(off_t offset) override { count_.add(0, offset - std::exchange(counted_bytes_, offset)); }

  /// Fails if only the bytes can tell, and cannot be read. The copy may then be the only one within reach.
  Result<bool> is_current(const CopyItem& item, const FileStatus& present) const;
  Result<void> remove_outdated(const CopyItem& item);

  const OpenPath& copies_;
  const bool keeps_privileged_;
  /// Hashes of path and status, for all names that the last pass has copied or confirmed, and for those of this pass.
  std::unordered_set<std::size_t> earlier_, current_;
  std::vector<std::string> listed_;  // the names that the folder being filled had before
  FileCount count_{"copying"};
  off_t counted_bytes_ = 0;  // of the current file
};

}  // namespace kinfs::daemon
