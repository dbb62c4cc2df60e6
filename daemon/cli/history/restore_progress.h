// The progress of `kinfs restore --to`. A restore that ends within two seconds shows none.
#pragma once

#include <set>
#include <string>

#include "daemon/cli/common/progress_line.h"
#include "daemon/cli/tree/file_copy.h"

namespace kinfs::daemon {

class RestoreProgress {
 public:
  static constexpr std::int64_t kQuietMs = 2000;

  /// Adds the tree at `name` to the work, as far as `only` has its paths. Leaves errors to the restore itself.
  void survey(const OpenPath& folder, const std::string& name, const std::set<std::string>& only);
  /// The current file is copied up to `offset`.
  void copied(off_t offset);
  /// A file or folder is restored, was right already, or has failed.
  void passed(const FileStatus& st);

 private:
  struct Amount {
    double names = 0, bytes = 0;
    void add(const FileStatus& st);
  };

  ProgressLine line_{kQuietMs};
  Amount all_, done_;
};

}  // namespace kinfs::daemon
