#include "fs/mount/lock_ops.h"

#include <sys/file.h>

#include <cerrno>
#include <memory>
#include <utility>

#include "fs/mount/fuse_call.h"

namespace kinfs::fs {
namespace {

int errno_of(LockOutcome outcome) {
  switch (outcome) {
    case LockOutcome::kLocked:
      return 0;
    case LockOutcome::kHeldByOther:
      return EAGAIN;
    case LockOutcome::kDeadlock:
      return EDEADLK;
    case LockOutcome::kInterrupted:
      return EINTR;
  }
  return ENOLCK;
}

/// The kernel has made the start absolute, and the length positive or 0.
Lock lock_of(const fuse_file_info& file, const struct flock& range) {
  const auto first = static_cast<std::uint64_t>(range.l_start);
  const auto last = range.l_len == 0 ? kLastLockByte : first + static_cast<std::uint64_t>(range.l_len) - 1;
  return {{first, last, range.l_type == F_WRLCK}, file.lock_owner, file.fh, static_cast<std::uint32_t>(range.l_pid)};
}

struct flock flock_of(const std::optional<Lock>& lock) {
  struct flock out {};
  out.l_type = F_UNLCK;
  if (!lock) return out;
  const auto& range = lock->range;
  out.l_type = range.is_exclusive ? F_WRLCK : F_RDLCK;
  out.l_start = static_cast<off_t>(range.first);
  out.l_len = range.last == kLastLockByte ? 0 : static_cast<off_t>(range.last - range.first + 1);
  out.l_pid = static_cast<pid_t>(lock->pid);
  return out;
}

}  // namespace

void LockOps::get(fuse_req* req, const fuse_file_info& file, const struct ::flock& range) {
  const std::lock_guard strand(strand_);
  spawn(locks_.test(lock_of(file, range)),
        [this, req, number = waiting_.begin()](const Result<std::optional<Lock>>& obstacle) {
          waiting_.end(number);
          if (!obstacle) return fuse_reply_err(req, ENOLCK);
          const auto found = flock_of(*obstacle);
          return fuse_reply_lock(req, &found);
        });
}

void LockOps::set(fuse_req* req, std::uint64_t node, const fuse_file_info& file, const struct ::flock& range,
                  bool waits) {
  if (range.l_type == F_UNLCK) return unlock(req, node, lock_of(file, range));
  lock(req, lock_of(file, range), waits);
}

void LockOps::flock(fuse_req* req, std::uint64_t node, const fuse_file_info& file, int operation) {
  const Lock wish{{kFlockByte, kFlockByte, (operation & LOCK_EX) != 0}, file.lock_owner, file.fh};
  if ((operation & LOCK_UN) != 0) return unlock(req, node, wish);
  lock(req, wish, (operation & LOCK_NB) == 0);
}

void LockOps::on_interrupt(fuse_req* req, void* self) {
  auto& ops = *static_cast<LockOps*>(self);
  const std::lock_guard strand(ops.strand_);
  const auto it = ops.requests_.find(req);
  if (it != ops.requests_.end()) LockRequestPtr(it->second)->interrupt();
}

void LockOps::lock(fuse_req* req, const Lock& wish, bool waits) {
  const auto request = std::make_shared<LockRequest>(wish, waits);
  std::unique_lock strand(strand_);
  if (waits) {
    // libfuse may call on_interrupt at once. The call has not begun then, so no reply frees the request under it.
    requests_.emplace(req, request);
    strand.unlock();
    fuse_req_interrupt_func(req, on_interrupt, this);
    strand.lock();
  }
  spawn(locks_.lock(request), [this, req, number = waiting_.begin()](const Result<LockOutcome>& outcome) {
    waiting_.end(number);
    requests_.erase(req);
    fuse_reply_err(req, outcome ? errno_of(*outcome) : ENOLCK);
  });
}

void LockOps::unlock(fuse_req* req, std::uint64_t node, const Lock& held) {
  const std::lock_guard strand(strand_);
  spawn(locks_.unlock(node, held.owner, held.range), [this, req, number = waiting_.begin()](Unit) {
    waiting_.end(number);
    fuse_reply_err(req, 0);
  });
}

Task<Result<Unit>> LockOps::close(Task<Result<Unit>> flush, std::uint64_t node, std::uint64_t owner) {
  auto flushed = co_await flush;
  const LockRange all{0, kLastLockByte};
  co_await locks_.unlock(node, owner, all);
  co_return flushed;
}

void LockOps::end() {
  locks_.tell(nullptr);
  for (const auto& [number, done] : std::exchange(notices_, {})) done.set(Unit{});
}

Task<Unit> LockOps::notify(NoticeThread& thread, std::function<void()> notice) {
  const auto number = ++last_notice_;
  const Promise<Unit> done = notices_[number];
  thread.add([this, number, notice = std::move(notice)] {
    notice();
    resumer_.add([this, number] {
      const std::lock_guard strand(strand_);
      if (const auto waiting = notices_.extract(number)) waiting.mapped().set(Unit{});
    });
  });
  co_return co_await done;
}

Task<Unit> LockOps::drop_pages(std::uint64_t node) {
  return notify(pages_, [this, node] { fuse_lowlevel_notify_inval_inode(session_, node, 0, 0); });
}

Task<Unit> LockOps::drop_name(StaleName name) {
  return notify(names_, [this, stale = std::move(name)] {
    fuse_lowlevel_notify_inval_entry(session_, stale.parent, stale.name.data(), stale.name.size());
  });
}

}  // namespace kinfs::fs
