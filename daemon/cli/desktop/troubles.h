// Finds what a user should hear of. It asks only mounts, so it learns only of the files that this user may see.
//
// Threading: one thread.
#pragma once

#include <cstdint>
#include <map>
#include <set>
#include <string>
#include <vector>

#include "daemon/cli/common/session.h"

namespace kinfs::daemon {

struct Trouble {
  enum class Kind : std::uint8_t { kConflict, kMassChange, kFileAtRisk, kOverdueBackup, kUnsentWork };
  Kind kind = Kind::kConflict;
  std::string key;    // the same for as long as this trouble lasts
  std::string words;  // one line
  std::string mount;
};
/// By source, which is one kind of trouble in one volume or cluster. A source that cannot tell now has no entry.
using Troubles = std::map<std::string, std::vector<Trouble>>;

/// Returns one trouble if changes have waited on the host of `status` for two days; else none.
std::vector<Trouble> unsent_work(const Status& status, const std::string& mount);

class TroubleFinder {
 public:
  /// Asks each mount of kinfs that this user can read.
  Troubles look();

 private:
  struct Counted {
    std::string problems;  // of the status, which made it count
    std::int64_t at_ms = 0;
    std::vector<Trouble> files;
  };
  void look_at(const std::string& mount, const std::string& socket, Troubles& out);
  Result<std::vector<Trouble>> files_at_risk(const std::string& mount, const Status& status);

  std::map<std::string, Counted> counted_;  // by mount
  std::set<std::string> failing_;           // the mounts that it has complained of
};

}  // namespace kinfs::daemon
