// Translates the kernel's requests about locks into calls of Locks, and the results into replies.
//
// Threading: the thread that serves the kernel calls get(), set() and flock(), without the strand.
#pragma once

#include <fcntl.h>

#include <cstdint>
#include <functional>
#include <mutex>
#include <unordered_map>

#include "fs/files/locks.h"
#include "fs/mount/notice_thread.h"
#include "fs/mount/waiting_calls.h"

struct fuse_file_info;
struct fuse_req;
struct fuse_session;

namespace kinfs::fs {

class LockOps final : public AwaitedNotices {
 public:
  /// End the threads `names` and `pages` before this object.
  LockOps(Locks& locks, std::mutex& strand, fuse_session* session, WaitingCalls& waiting, NoticeThread& names,
          NoticeThread& pages)
      : locks_(locks), strand_(strand), session_(session), waiting_(waiting), names_(names), pages_(pages) {}

  void get(fuse_req* req, const fuse_file_info& file, const struct ::flock& range);
  void set(fuse_req* req, std::uint64_t node, const fuse_file_info& file, const struct ::flock& range, bool waits);
  void flock(fuse_req* req, std::uint64_t node, const fuse_file_info& file, int operation);
  /// Runs `flush`, then ends the fcntl locks of the process `owner`, which closes the file. Inside the strand.
  Task<Result<Unit>> close(Task<Result<Unit>> flush, std::uint64_t node, std::uint64_t owner);

  /// Lets the calls go on that wait for notices: the kernel is served no more. Inside the strand.
  void end();

  Task<Unit> drop_pages(std::uint64_t node) override;
  Task<Unit> drop_name(StaleName name) override;

 private:
  static void on_interrupt(fuse_req* req, void* self);
  void lock(fuse_req* req, const Lock& wish, bool waits);
  void unlock(fuse_req* req, std::uint64_t node, const Lock& held);
  Task<Unit> notify(NoticeThread& thread, std::function<void()> notice);

  Locks& locks_;
  std::mutex& strand_;
  fuse_session* session_;
  WaitingCalls& waiting_;
  NoticeThread& names_;
  NoticeThread& pages_;
  std::unordered_map<fuse_req*, LockRequestPtr> requests_;    // without a reply; inside the strand
  std::unordered_map<std::uint64_t, Promise<Unit>> notices_;  // under way, by number; inside the strand
  std::uint64_t last_notice_ = 0;
  NoticeThread resumer_{-1, -1};  // the other two have no descriptors with which a call could go on
};

}  // namespace kinfs::fs
