// Watches a tree with inotify(7), and turns the kernel's events into one for each change. Folders that the user may not
// read are left out, and so are other file systems. It keeps nothing open in the tree, so it does not hinder umount.
#pragma once

#include <sys/inotify.h>
#include <sys/types.h>

#include <cstdint>
#include <map>
#include <optional>
#include <string>
#include <vector>

#include "fs/mount/mount_table.h"
#include "storage/base/descriptor.h"
#include "storage/base/result.h"

namespace kinfs::daemon {

struct TreeEvent {
  enum class Kind : std::uint8_t { kCreated, kChanged, kRemoved, kMoved, kConflict, kOverflow, kMassChange };
  Kind kind = Kind::kChanged;
  std::string path;
  std::string other = {};  // of kMoved: the old path; of kConflict: the sibling
  std::string words = {}, undo = {};  // of kMassChange
};

class TreeWatch {
 public:
  /// `top` is the absolute path of a folder. Fails with kRefused if a limit of inotify is reached.
  static Result<TreeWatch> open(const std::string& top, bool is_recursive);
  /// Returns a descriptor that is readable when take() has work.
  int fd() const { return inotify_.get(); }
  /// Appends the events since the last call. Fails with kNotFound when the top is gone, with kUnavailable when it is
  /// unmounted, and as open() does.
  Result<void> take(std::vector<TreeEvent>* out);

 private:
  Result<void> add(const std::string& folder, bool is_new);
  Result<void> handle(const inotify_event& event, const std::string& name);
  Result<void> moved_here(const inotify_event& event, const std::string& path);
  void move_folders(const std::string& from, const std::string& to);
  void note(TreeEvent::Kind kind, const std::string& path);

  Descriptor inotify_;
  std::string top_;
  dev_t device_ = 0;
  bool is_recursive_ = true;
  std::map<int, std::string> folders_;  // by watch
  // Within one take():
  std::vector<TreeEvent> events_;
  std::map<std::string, TreeEvent::Kind> last_;   // by path
  std::map<std::uint32_t, std::size_t> leaving_;  // by cookie: the event of a name that has moved away
};

/// Tells when a mount has left its place. inotify says nothing while the file system is still mounted elsewhere, as in
/// the mount namespace of a service, or while a process has its working directory there.
class MountWatch {
 public:
  explicit MountWatch(const std::string& path);
  /// Returns a descriptor that has POLLPRI after each change of the mounts.
  int fd() const { return table_.get(); }
  /// Fails with kUnavailable if the mount that was above the path is gone.
  Result<void> check() const;

 private:
  Descriptor table_;
  std::optional<fs::Mounted> mount_;
};

}  // namespace kinfs::daemon
