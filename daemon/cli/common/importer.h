// The two steps of --import, as the commands that mount see them.
#pragma once

#include <string>

#include "storage/base/result.h"

namespace kinfs::daemon {

class Importer {
 public:
  virtual ~Importer() = default;
  /// Asks the user about the ignored files in `folder`, and changes nothing. Fails if the import must not go on.
  virtual Result<void> confirm(const std::string& folder) = 0;
  /// Moves the same files, which are in `originals` by now, into `mount`. Prints the outcome; returns an exit code.
  virtual int run(const std::string& originals, const std::string& mount) = 0;
};

}  // namespace kinfs::daemon
