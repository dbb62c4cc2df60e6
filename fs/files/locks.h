// The flock, fcntl and OFD locks of one mount. A table for each file decides between the mount's own programs; towards
// other hosts, the mount holds one lease on all ranges of that table. See kinfs-locks(7).
//
// Invariants:
//  - a range enters the table after the owners have granted it and the file has been read anew; a reservation
//    does both for all ranges. It ends with a recall, or else at the next tick, and on a laptop after a lease unused;
//  - a range leaves the lease after it has left the table and the near hosts have the file, or that has failed
//    for a minute;
//  - once a lease may have lapsed, no lock moves the file to another version until all its locks have ended. So the
//    writes of two hosts that both believed to hold a lock become siblings.
//
// Threading: inside the strand. LockedFile::turn is taken before the lock of a row, and is never held while a call
// waits for another program's lock.
#pragma once

#include <cstdint>
#include <functional>
#include <map>
#include <memory>
#include <optional>
#include <utility>
#include <vector>

#include "fs/files/coherence.h"
#include "fs/locks/kept_locks.h"

namespace kinfs::fs {

/// One call of a program for a lock.
class LockRequest {
 public:
  LockRequest(const Lock& lock, bool waits) : lock_(lock), waits_(waits) {}
  /// Ends the wait, or prevents it. The call may end before this returns.
  void interrupt() {
    is_interrupted_ = true;
    wake();
  }

 private:
  friend class Locks;
  void wake() { std::exchange(woken_, {}).set(Unit{}); }

  Lock lock_;
  bool waits_;
  bool is_interrupted_ = false;
  bool has_asked_ = false;    // the owners
  bool has_recalled_ = false;  // the holders that were in its way
  std::uint64_t ticket_ = 0;  // see LockWish
  Promise<Unit> woken_;
};
using LockRequestPtr = std::shared_ptr<LockRequest>;

enum class LockOutcome : std::uint8_t {
  kLocked,
  kHeldByOther,  // and the request does not wait
  kDeadlock,     // among the programs of this mount
  kInterrupted,
};

class Locks {
 public:
  /// Returns the file of a handle, or fails if the handle is of a process that has died.
  using FileOf = std::function<Result<FilePtr>(std::uint64_t handle)>;
  Locks(Shared& shared, Coherence& coherence, FileOf file_of)
      : shared_(shared), coherence_(coherence), file_of_(std::move(file_of)) {}
  void tell(AwaitedNotices* kernel) { coherence_.tell(kernel); }
  /// Takes over the locks that a dead process has kept, by node, and calls `keep` with each change from now on.
  using Keep = std::function<void(std::uint64_t node, const Bytes& locks)>;
  void resume(const std::map<std::uint64_t, Bytes>& kept, Keep keep);

  /// Fails with kTooLarge at kMaxLockRanges, and with the cluster's error if no daemon answers or the file cannot be
  /// read.
  Task<Result<LockOutcome>> lock(LockRequestPtr request);
  /// Returns a lock that excludes `wish`, as F_GETLK does.
  Task<Result<std::optional<Lock>>> test(Lock wish);
  /// Ends the locks of `owner` in `range`. If the file cannot be published now, other hosts get the range after a
  /// later attempt, and close(2) or fsync(2) reports the error.
  Task<Unit> unlock(std::uint64_t node, std::uint64_t owner, LockRange range);
  /// Ends the locks that were taken through `handle`: at once for this mount, in the background for other hosts.
  void release(std::uint64_t node, std::uint64_t handle);
  /// Call it before the mount ends, or other hosts wait for the end of these leases.
  Task<Unit> end_reservations();
  /// Whether a program of this mount holds or awaits a lock on `node`, or did so a moment ago.
  bool has_any(std::uint64_t node) const { return files_.contains(node); }
  /// Whether a lease keeps other hosts from these bytes, but not from the whole file.
  bool guards_part(std::uint64_t node, std::uint64_t offset, std::size_t size) const;
  /// Renews leases. Call it at least once a second; without locks it does nothing.
  void tick();

 private:
  enum class Lease : std::uint8_t {
    kNone,    // other hosts take no part
    kSure,    // a majority has known of all ranges without a break, if `sure_until_ms` has not passed
    kLapsed,  // another host may have had one of the ranges too
  };
  struct LockedFile : KeptLocks {
    std::uint64_t node = 0;
    FilePtr file;                          // null while all locks are those of a dead process
    std::vector<LockRequestPtr> requests;  // under way, the oldest first
    AsyncMutex turn;                       // of the calls that change `leased`
    std::vector<LockRange> leased;
    Released owed = Released::kNothing;  // has left the table, and is still in `leased`
    Lease lease = Lease::kNone;
    std::int64_t renewed_ms = 0, sure_until_ms = 0, used_ms = 0;
    std::optional<std::int64_t> failing_ms;  // since when the put before a release fails
    int takes = 0;                           // counts towards a reservation
    bool is_reserved = false;                // the owners hold kReservation for this mount
    bool is_taking = false;                  // any other call would release the range that is being granted
    bool is_narrowing = false;               // ranges that were `owed` wait for the file
    bool is_offline = false;                 // the daemon has said so since the last tick
  };
  using Locked = std::shared_ptr<LockedFile>;

  Locked locked(const FilePtr& file);
  bool is_sure(const LockedFile& locked) const;
  bool would_deadlock(const LockedFile& locked, const Lock& wish) const;
  /// Returns the number of takes within one tick after which the mount asks for a reservation.
  int takes_to_reserve() const;
  LockCall new_call(const LockedFile& locked, LockCall::Verb verb, const LockWish& wish);
  /// Returns the value of LockCall::rows.
  Task<std::vector<RowKey>> rows_of(Locked locked);
  Task<Result<LockResult>> call(Locked locked, LockCall::Verb verb, LockWish wish);
  void note_verdict(LockedFile& locked, const LockCall& call, LockResult::Verdict verdict, std::int64_t sent_ms) const;
  /// Serves the recalls of other hosts for as long as this mount has a lease.
  void listen();
  Task<Unit> hear_recalls();
  Task<Result<LockOutcome>> contend(Locked locked, LockRequestPtr request);
  /// Widens the lease and reads the file anew. The caller has the turn, as for all up to reserve().
  Task<Result<LockResult::Verdict>> take(Locked locked, LockWish wish);
  /// Does the part of take() that needs the owners.
  Task<Result<LockResult::Verdict>> take_from_owners(Locked locked, LockWish wish);
  /// Brings the file to the near hosts. Returns whether the ranges that are `owed` may go.
  Task<bool> hand_over(Locked locked, Released owed);
  /// Publishes the file, and narrows the lease to the table.
  Task<Unit> narrow(Locked locked);
  /// Tries to get kReservation. SQLite would otherwise wait for 14 round trips more in each transaction.
  Task<Unit> reserve(Locked locked);
  /// Takes the turn, and gives kReservation back.
  Task<Unit> end_reservation(Locked locked);
  /// Tells the owners what the mount holds and awaits now.
  Task<Unit> renew(Locked locked);
  /// Follows each change of the table.
  Task<Unit> changed(Locked locked, Released released);

  Shared& shared_;
  Coherence& coherence_;
  FileOf file_of_;
  Keep keep_;
  std::uint64_t last_sequence_ = 0;
  bool is_listening_ = false;
  std::map<std::uint64_t, Locked> files_;  // by node
};

}  // namespace kinfs::fs
