// Descriptors for commands that walk through a mount. Names are opened relative to their folder and never through a
// symbolic link, so another user cannot lead a command of root elsewhere.
#pragma once

#include <sys/stat.h>

#include <string>
#include <utility>
#include <vector>

#include "storage/base/descriptor.h"
#include "storage/base/result.h"

namespace kinfs::daemon {

/// An open file or folder, with its path for messages. Calls fail as failure_at() does.
class OpenPath {
 public:
  /// Follows symbolic links. Unless `shown` is empty, that takes the place of `path` in messages.
  static Result<OpenPath> folder(const std::string& path, const std::string& shown = "");

  int fd() const { return fd_.get(); }
  const std::string& path() const { return path_; }
  std::string path_of(const std::string& name) const { return path_ + (path_.ends_with('/') ? "" : "/") + name; }
  /// A file that this call creates is private.
  Result<OpenPath> open(const std::string& name, int flags) const;
  Result<OpenPath> open_folder(const std::string& name) const;
  /// Opens the folder in which open_folder() has found this one. Nobody else must be able to move this one.
  Result<OpenPath> parent() const;
  /// Returns the status of a name in this folder; without a name, that of the open file or folder itself.
  Result<struct stat> status(const std::string& name = "") const;
  /// Returns the names in this folder, sorted.
  Result<std::vector<std::string>> names() const;

 private:
  OpenPath(int fd, std::string path) : fd_(fd), path_(std::move(path)) {}
  Descriptor fd_;
  std::string path_;
};

/// Returns "cannot VERB PATH" with the reason in errno: kNotFound, kUnavailable, or else kRefused.
tl::unexpected<Error> failure_at(const char* verb, const std::string& path);

}  // namespace kinfs::daemon
