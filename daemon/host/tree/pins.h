// The paths that are pinned on this host, in a file of its data directory. Each is as fs::split_volume() takes
// it, and ends with a zero byte. A second file has each path again, followed by the rest of its trail, so that a pin
// follows its folders.
// The evicted paths are another such list.
//
// Threading: none.
#pragma once

#include <map>
#include <set>
#include <string>
#include <utility>

#include "daemon/host/tree/folder_trail.h"
#include "storage/base/result.h"

namespace kinfs::daemon {

class Pins {
 public:
  /// There are none if the file is not there. Fails if it cannot be read.
  static Result<Pins> open(const std::string& data_dir, const std::string& name = "pins");
  const std::set<std::string>& paths() const { return paths_; }
  /// Returns once the change is on disk. Fails with kInvalid if `path` is none.
  Result<void> add(const std::string& path);
  /// Fails with kNotFound if `path` is not pinned itself.
  Result<void> remove(const std::string& path);
  /// Moves the pins to where their folders are now, and returns their trails. If that cannot be saved, the files still
  /// lead to the same folders.
  std::vector<FolderTrail> follow(const Reader& store);
  /// Whether the last follow() met a move of which only some rows had arrived.
  bool awaits_move() const { return awaits_move_; }

 private:
  explicit Pins(std::string file) : file_(std::move(file)) {}
  using Folders = std::map<std::string, FolderTrail>;  // by path
  Result<void> save(std::set<std::string> paths);
  Result<void> save_folders(const Folders& folders) const;

  std::string file_;
  std::set<std::string> paths_;
  Folders folders_;
  bool awaits_move_ = false;
};

}  // namespace kinfs::daemon
