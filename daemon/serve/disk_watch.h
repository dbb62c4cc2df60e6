// Tells clients and the service manager that this daemon waits for its disk, and so is neither dead nor stuck.
//
// Reads and writes block the event loop, which then can tell nobody. The loop sleeps only in its poll or for a disk. So
// it waits for the disk if it leaves posted work undone without running. A daemon that is stopped answers nothing, and
// one that spins answers no. See cluster/net/disk_question.h for the client's side.
//
// Threading: make and destroy it on the loop's thread. Its own thread sleeps while nobody asks, and touches no disk.
#pragma once

#include <sys/types.h>

#include <functional>
#include <future>
#include <string>
#include <thread>

#include "cluster/net/event_loop.h"
#include "storage/base/descriptor.h"

namespace kinfs::daemon {

class DiskWatch {
 public:
  /// Listens beside `socket`, on which no other daemon may listen; a failure is logged. `sync_stalls` runs on the loop,
  /// and says whether a sync on another thread takes long. Without it, the daemon is starting, and the answer is yes.
  DiskWatch(cluster::EventLoop& loop, const std::string& socket, std::function<bool()> sync_stalls);
  ~DiskWatch();

 private:
  void run();
  bool disk_stalls();

  cluster::EventLoop& loop_;
  const std::string path_;
  const std::function<bool()> sync_stalls_;
  const pid_t loop_thread_ = ::gettid();
  Descriptor listener_;
  std::future<bool> asked_;  // the result of sync_stalls_, once the loop has come to it
  std::thread thread_;
};

}  // namespace kinfs::daemon
