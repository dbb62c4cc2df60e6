// The arguments and results of Client::lock. kinfs-locks(7) describes the protocol.
//
// Each call states all that one mount holds and awaits on one file. So a call may be lost, repeated or overtaken: the
// one with the highest sequence counts, and any call renews the lease.
#pragma once

#include <cstdint>
#include <limits>
#include <vector>

#include "storage/model/key.h"
#include "storage/model/version.h"

namespace kinfs {

inline constexpr std::int64_t kLockLeaseMs = 10'000;  // a lock that is not renewed for this long is free
inline constexpr std::size_t kMaxLockRanges = 4096;   // of each list in a call
inline constexpr std::size_t kMaxLockRows = 64;
inline constexpr std::uint64_t kLastLockByte = std::numeric_limits<std::int64_t>::max();
/// flock(2) locks this byte, which fcntl(2) cannot name: on Linux the two kinds of locks never meet.
inline constexpr std::uint64_t kFlockByte = kLastLockByte + 2;

struct LockRange {
  std::uint64_t first = 0, last = 0;  // both bytes are included; first <= last <= kFlockByte
  bool is_exclusive = false;

  bool overlaps(const LockRange& other) const { return first <= other.last && other.first <= last; }
  bool excludes(const LockRange& other) const { return overlaps(other) && (is_exclusive || other.is_exclusive); }
  bool operator==(const LockRange&) const = default;
};

/// All locks of a file, which no program can ask for. A mount that has this range grants locks by itself. Owners refuse
/// it if another holder uses the file. It never makes them refuse a program's wish: the verdict is kUndecided, with
/// this obstacle, and they recall it. A mount also names it last in `held` while it is giving other ranges up.
inline constexpr LockRange kReservation{0, kFlockByte, true};

/// A range that a program asks for. When it becomes free, the lowest ticket gets it.
struct LockWish {
  LockRange range;
  std::uint64_t ticket = 0;  // the hybrid clock when the program asked
  bool operator==(const LockWish&) const = default;
};

struct LockCall {
  enum class Verb : std::uint8_t {
    kHold = 0,   // renews `held`, and releases all else; `wish` is ignored
    kTake = 1,   // also takes `wish`. After a refusal some owners may have given it: the next call releases it there
    kTest = 2,   // also asks whether `wish` is free
    kAwait = 3,  // as kTest, but the answer waits up to half a second for that
    kAsk = 4,    // as kAwait, but recalls the holders in the way, and ends once these have called again
    // The own daemon answers the other verbs, and enters no lease.
    kListen = 5,   // waits some seconds for recalls
    kDeliver = 6,  // on a roaming host: waits up to a second until the near hosts have `rows`; see LockResult
  };
  VolumeId volume{};
  Bytes file_id;
  std::uint64_t holder = 0;    // random; ranges of one holder never exclude each other
  std::uint64_t sequence = 0;  // grows with each call of the holder
  Verb verb = Verb::kHold;
  LockWish wish = {};
  std::vector<LockRange> held = {};
  std::vector<LockWish> awaited = {};
  /// On a roaming host: the row of the file, and then those of its logs. A kTake that is granted brings them here.
  std::vector<RowKey> rows = {};
  NodeId laptop{};  // the roaming host of the holder; its gate fills this in
  bool waits() const { return verb == Verb::kAwait || verb == Verb::kAsk; }
  bool operator==(const LockCall&) const = default;
};

struct LockResult {
  enum class Verdict : std::uint8_t {
    kNotShared = 0,  // other hosts take no part: the file is local, or this host roams and is offline
    kGranted = 1,    // by a majority of the owners
    kAlone = 2,      // no majority is in reach, and no owner in reach objects
    kRefused = 3,    // another holder has `obstacle`; for kDeliver: the near hosts take nothing
    kUndecided = 4,  // the owners disagree, or may not know all locks yet: ask again
  };
  Verdict verdict = Verdict::kNotShared;
  LockRange obstacle = {};
  std::vector<std::uint64_t> recalled = {};  // for kListen: at most kMaxLockRanges holders, of any mount of this host
  bool operator==(const LockResult&) const = default;
};

}  // namespace kinfs
