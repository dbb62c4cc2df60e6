// Takes changed names from the daemon (daemon/serve/name_feed.h), and has the replayer repeat those that a program
// watches: in order, and at most about a thousand a second.
//
// Threading: a thread of its own, which sleeps while nothing changes. Make and destroy a Relay without the strand.
#pragma once

#include <atomic>
#include <mutex>
#include <string>
#include <thread>

#include "fs/watch/stage.h"

namespace kinfs::fs {

struct RelayOptions {
  std::string socket;     // of the daemon
  std::string directory;  // of the mount
  std::string device;     // MAJOR:MINOR
  ClientId client{};
  bool replays_all = false;  // in all directories that the kernel holds, whether /proc shows a watcher or not
  bool continues = false;    // the mount of a process that has died, and may not have replayed the last changes
};

class Relay {
 public:
  /// All references must outlive the Relay.
  Relay(Filesystem& filesystem, Stage& stage, std::mutex& strand, Env& env, const Replayer& replayer,
        RelayOptions options);
  /// Waits neither for the daemon nor for the replayer.
  ~Relay();

 private:
  void run();
  bool wait(int fd, std::int64_t timeout_ms) const;
  void connect();
  void receive();
  void enqueue(NameChange change);
  void release_removals();
  void look_for_watchers();
  void replay(const NameChange& change);
  void play(Scene scene);

  Filesystem& filesystem_;
  Stage& stage_;
  std::mutex& strand_;
  Env& env_;
  const Replayer& replayer_;
  const RelayOptions options_;
  const dev_t device_;
  Descriptor feed_;
  std::int64_t since_ms_;  // changes have not been heard of since then, if there is no feed
  WatchedNodes watched_;
  std::int64_t next_look_ms_ = 0;
  bool needs_look_ = false;
  ChangeQueue due_;
  ChangeQueue unsure_;  // nobody watched these at the last look, but a program may have begun since
  /// Removals of directories wait for those of the names in them, which may arrive later: no call reaches a name in a
  /// directory that the kernel has removed.
  std::map<RowId, NameChange> removals_;
  std::int64_t removals_due_ms_ = 0;
  std::atomic<bool> ends_{false};
  Descriptor ending_;  // readable from then on
  std::thread thread_;
};

}  // namespace kinfs::fs
