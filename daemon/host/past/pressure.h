// Decides when a history must drop versions, and which go first. Does no I/O, and has no clock.
#pragma once

#include <algorithm>
#include <memory>
#include <set>

#include "daemon/host/past/table.h"

namespace kinfs::daemon {

using fs::PastRoom;

constexpr std::uint64_t beyond(std::uint64_t bytes, std::uint64_t mark) { return bytes - std::min(bytes, mark); }

/// Returns the space that the history leaves free: the store's reserve, and some seconds of fast writing.
constexpr std::uint64_t free_margin(std::uint64_t disk_bytes) {
  constexpr std::uint64_t kLeast = 384 << 20, kMost = 4ULL << 30;
  return std::min(std::clamp(disk_bytes / 20, kLeast, kMost), disk_bytes / 4 * 3);
}

/// The part that a history plays for a write that waits for space; see space_requests.h.
struct Demand {
  std::optional<std::uint64_t> lacking_bytes;    // see PastDuty
  std::uint64_t to_drop_bytes = 0;               // the history counts these down
  std::shared_ptr<const std::set<Bytes>> files;  // the ids of those whose versions may go for that
  bool takes_protected = false;                  // see Overwrites
  bool is_ranked = false, is_exhausted = false;  // the history sets these: it has begun, and has nothing more
};

/// A disk that is nearly full may have room again in a moment. So the history gives way only to what is written to
/// kinfs meanwhile, and step by step while the disk refuses blocks for long.
class Shortage {
 public:
  /// `past_bytes` is the size of the history. `new_bytes` were written to kinfs since the last call.
  void measure(const PastRoom& room, std::uint64_t past_bytes, std::uint64_t new_bytes, bool is_full,
               std::int64_t now_ns);
  bool must_shrink(std::uint64_t past_bytes) const {
    return past_bytes > room_.full_bytes || must_give_way(past_bytes);
  }
  bool must_give_way(std::uint64_t past_bytes) const { return past_bytes > room_.bytes && owed_bytes_ > 0; }
  std::uint64_t owed_bytes() const { return owed_bytes_; }
  void freed(std::uint64_t bytes) { owed_bytes_ -= std::min(owed_bytes_, bytes); }

 private:
  PastRoom room_;
  std::uint64_t owed_bytes_ = 0;
  std::uint64_t unpaid_bytes_ = 0;  // were owed when the history had nothing to give
  std::optional<std::int64_t> full_since_ns_;
};

/// The room that a history has given up, and that the disk does not show yet. Without it, a short disk would have the
/// history pay again and again for the same bytes.
class PendingRoom {
 public:
  void dropped(std::uint64_t record_bytes, std::uint64_t block_bytes, std::int64_t now_ns);
  /// The store has erased at most so many bytes of blocks.
  void erased(std::uint64_t bytes, std::int64_t now_ns);
  /// Blocks count for ten minutes at most, since another file or an absent member may need them.
  std::uint64_t bytes_at(std::int64_t now_ns);

 private:
  struct Sum {
    std::uint64_t bytes = 0;
    std::int64_t since_ns = 0;  // when the first of them were added
    void add(std::uint64_t more_bytes, std::int64_t now_ns);
    /// Returns the bytes, and forgets them all once the first ones are older than `time_ns`.
    std::uint64_t within(std::int64_t time_ns, std::int64_t now_ns);
  };
  Sum records_, blocks_;  // dropped
  Sum erased_;            // blocks that wait for the next sync
};

/// Orders the records by their cost: the size times the age. A step between two states costs more, and a gap less.
/// It has only the first ones in memory, and is filled only while the history is under pressure.
class Ranking {
 public:
  /// The bytes that have a cost. kSteps: all bytes of the steps between two states.
  enum class Of : std::uint8_t { kAll, kBlocks, kRecords, kSteps };
  explicit Ranking(Of of) : of_(of) {}

  /// Has all entries added again, also those that were taken and have stayed.
  void restart(std::int64_t now_ns);
  /// Returns the stamp from which on add() must get the entries before take() is called.
  std::uint64_t wanted_from(std::int64_t now_ns);
  void add(const PastAge& age);
  /// Call it for an entry that has got another size.
  void changed(const PastAge& age) {
    if (age.stamp < next_stamp_) add(age);
  }
  /// Returns the entry that is to go next; nullopt if it has gone or changed, or if empty().
  std::optional<PastAge> take(const PastTable& table);
  /// Puts a taken entry back, behind all but the protected ones. Returns false if it has been there before.
  bool defer(const PastAge& age);
  bool empty() const { return first_.empty(); }
  /// A planted bug, for the simulator: the oldest go first.
  void ignore_sizes() { ignores_sizes_ = true; }

 private:
  double cost_of(const PastAge& age) const;

  const Of of_;
  bool ignores_sizes_ = false;
  std::set<std::pair<double, std::uint64_t>> first_;  // cost and stamp
  std::set<std::uint64_t> deferred_;                  // stamps
  double left_out_ = 0;                               // the highest cost that is not in `first_`
  std::uint64_t next_stamp_ = 0;
  std::int64_t began_ns_ = 0;  // the costs are as of then
};

}  // namespace kinfs::daemon
