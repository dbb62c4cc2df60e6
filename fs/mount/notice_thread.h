// A thread that tells the kernel what to forget. Such a notice may wait for a program whose request waits for this
// process. So the thread serves no requests, and holds no lock while it tells.
//
// Threading: any thread may call add().
#pragma once

#include <condition_variable>
#include <deque>
#include <functional>
#include <mutex>
#include <thread>

namespace kinfs::fs {

class NoticeThread {
 public:
  /// `connection`: the descriptor of the FUSE connection that no request is read from. Notices find it under the number
  /// `device`, and can use no other descriptor. With -1, the thread keeps all descriptors of the process.
  NoticeThread(int connection, int device) : thread_([this, connection, device] { run(connection, device); }) {}
  /// Waits for the present notice, and drops the others. Unmount first: that ends what a notice waits for.
  ~NoticeThread();
  /// Calls `notice` soon, after those that were added before.
  void add(std::function<void()> notice);

 private:
  void run(int connection, int device);

  std::mutex mutex_;
  std::condition_variable wake_;
  std::deque<std::function<void()>> notices_;
  bool ends_ = false;
  std::thread thread_;
};

}  // namespace kinfs::fs
