// The paths that are pinned on this host, in a file of its data directory. Each begins with "/", the top of volume
// home, and ends with a zero byte.
//
// Threading: none.
#pragma once

#include <set>
#include <string>
#include <utility>

#include "storage/base/result.h"

namespace kinfs::daemon {

class Pins {
 public:
  /// There are none if the file is not there. Fails if it cannot be read.
  static Result<Pins> open(const std::string& data_dir);
  const std::set<std::string>& paths() const { return paths_; }
  /// Returns once the change is on disk. Fails with kInvalid if `path` is none.
  Result<void> add(const std::string& path);
  /// Fails with kNotFound if `path` is not pinned itself.
  Result<void> remove(const std::string& path);

 private:
  explicit Pins(std::string file) : file_(std::move(file)) {}
  Result<void> save(std::set<std::string> paths);

  std::string file_;
  std::set<std::string> paths_;
};

}  // namespace kinfs::daemon
