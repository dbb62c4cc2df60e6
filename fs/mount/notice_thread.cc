#include "fs/mount/notice_thread.h"

#include <sched.h>
#include <sys/syscall.h>
#include <unistd.h>

#include <utility>

namespace kinfs::fs {

NoticeThread::~NoticeThread() {
  {
    const std::lock_guard lock(mutex_);
    ends_ = true;
  }
  wake_.notify_one();
  thread_.join();
}

void NoticeThread::add(std::function<void()> notice) {
  {
    const std::lock_guard lock(mutex_);
    notices_.push_back(std::move(notice));
  }
  wake_.notify_one();
}

void NoticeThread::run(int connection, int device) {
  // If this process is killed while this thread waits in the kernel for a program, and that program for an answer, the
  // kernel ends the program's request only once nobody has the descriptor that it was read from.
  if (connection >= 0 && ::unshare(CLONE_FILES) == 0) {
    ::syscall(SYS_dup3, connection, device, 0);  // the thread sanitizer takes dup2() for a change in all threads
    if (device > 0) ::close_range(0, static_cast<unsigned>(device) - 1, 0);
    ::close_range(static_cast<unsigned>(device) + 1, ~0U, 0);
  }
  for (;;) {
    std::unique_lock lock(mutex_);
    wake_.wait(lock, [this] { return ends_ || !notices_.empty(); });
    if (ends_) return;
    const auto notice = std::move(notices_.front());
    notices_.pop_front();
    lock.unlock();
    notice();
  }
}

}  // namespace kinfs::fs
