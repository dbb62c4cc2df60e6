// Checks that a backup has all that was in the folders when it began. restic lists a folder first and reads its entries
// later, so it misses what is moved in between. From release 0.18 on, it does not say so.
#pragma once

#include <sys/types.h>

#include <string>
#include <vector>

#include "daemon/cli/backup/restic.h"

namespace kinfs::daemon {

/// Returns a hash that a path shares with its form in restic's JSON, which has U+FFFD for each byte that is not UTF-8.
std::size_t hash_of_path(const std::string& path);

class Inventory {
 public:
  /// Lists the trees at `folders` now, without sockets and other file systems, as restic saves them. Passes over
  /// folders that it cannot read, since restic names these. Ends early after an interrupt.
  explicit Inventory(std::vector<std::string> folders);

  /// A folder stands for its contents.
  struct Gaps {
    std::vector<std::string> missed;   // these still exist, at these paths
    std::vector<std::string> removed;  // these were not found again
  };
  /// Returns the listed entries that `snapshot` has under neither their old nor their present path. Fails as Restic
  /// does.
  Result<Gaps> gaps_of(const Restic& restic, const std::string& snapshot) const;

 private:
  struct Listed {
    std::string path;
    std::string identity;  // outlasts a rename
  };
  std::vector<std::string> folders_;
  std::vector<Listed> listed_;  // a folder comes right before its contents
};

}  // namespace kinfs::daemon
