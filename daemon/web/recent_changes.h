// Keeps the latest changes below a folder: first the files with the newest times, then the events of `kinfs watch`.
#pragma once

#include <deque>
#include <mutex>
#include <thread>

#include "daemon/cli/watch/tree_watch.h"
#include "daemon/web/shown_tree.h"

namespace kinfs::daemon {

/// Watches on a thread of its own, and begins again after a failure, such as an unmount.
class RecentChanges {
 public:
  explicit RecentChanges(ShownTree tree);
  ~RecentChanges();
  /// Returns {serial, trouble, list[{event, path, from, time}]}, the newest first. The serial grows with each change.
  /// Any thread may call.
  Json shown() const;

 private:
  struct Change {
    TreeEvent event;
    std::int64_t time_ms = 0;
    bool is_new = false;  // the name was made by this change, or by the ones just before it
  };
  void run();
  Result<void> follow(const MountWatch& mount);
  void add_newest_files();
  void add(Change change);
  /// Turns a step of an editor's save into a change of the saved file. Returns false if the list needs no entry for it.
  /// The caller holds the mutex.
  bool join_save(Change* change) const;
  void set_trouble(std::string words);
  /// Waits for a change of the mounts, for `fd` or the timeout. Returns false if the thread must end.
  bool wait(const MountWatch& mount, int fd, int timeout_ms) const;

  const ShownTree tree_;
  const Descriptor end_;
  mutable std::mutex mutex_;  // guards the next three
  std::deque<Change> changes_;
  std::uint64_t serial_ = 0;
  std::string trouble_;
  std::thread thread_;
};

}  // namespace kinfs::daemon
