// This host's history: takes in the versions that leave its rows, in the same batch, and keeps to its limits. See
// kinfs-history(7). A write never fails or waits for the history's sake.
//
// Threading: the thread of the node.
#pragma once

#include <map>
#include <set>
#include <unordered_map>

#include <functional>
#include "daemon/host/past/departures.h"
#include "daemon/host/past/table.h"
#include "fs/format/orphans.h"

namespace kinfs::daemon {

class History {
 public:
  explicit History(Store& store);

  using Changes = std::function<void(const RowKey& key, const Row& before, const Row& after)>;
  /// Applies `batch` to the store, and adds the versions that it drops. Tells `changes` of each row of a directory
  /// first, so that nobody else need read these.
  Result<void> apply(Batch& batch, std::int64_t wall_ns, const Changes& changes = {});
  /// Brings table() and state() up to date with apply().
  Result<void> index();
  /// Returns the next page of a directory's versions, from (place, stamp) on; none at the end. Leaves out those that
  /// are forgotten, even if they could not be dropped.
  Result<std::vector<fs::PastVersion>> versions(fs::NamePlace place, std::uint64_t stamp, std::size_t most);
  /// Drops some of what is forgotten, too old or beyond the room. Returns whether more is to be done at once.
  bool trim(std::int64_t wall_ns);
  /// Returns whether blocks were released since the last call.
  bool take_released() { return std::exchange(has_released_, false); }

  /// Notes the sort key of a row of fs::kForgottenPartition.
  void learn_order(ByteView key);
  /// Drops what the known orders cover, and leaves the rest of a large folder to trim(). An error in one directory does
  /// not stop the others.
  Result<void> obey_orders();
  /// Fails with kInvalid for limits that are out of range.
  Result<void> set_limits(fs::HistoryLimits limits);
  /// Other hosts have the blocks of this history too, and give them only so much room.
  void set_others_room(std::uint64_t bytes) { others_room_ = bytes; }
  /// The versions that these members saw last do not expire: each may become the ancestor of a conflict.
  void set_absent(std::set<NodeId> members, std::int64_t wall_ns) { calendar_.set_absent(std::move(members), wall_ns); }
  /// Returns the room for the history now, which is less than the limit if the disk is nearly full.
  std::uint64_t room() const { return room_; }
  std::uint64_t full_room() const { return full_room_; }
  /// Returns the size of all blocks on this host, as of the last trim().
  std::uint64_t stored_bytes() const { return stored_bytes_; }
  bool is_disk_short() const { return room_ < full_room_; }
  /// For `since` see HistoryState::recent_bytes.
  fs::HistoryState state(std::uint64_t since = 0) const;
  const PastTable& table() const { return table_; }

 private:
  /// The recent versions of a row, or the recent removals in a directory.
  struct Pace {
    std::int64_t busy_until_ns = 0;
    std::optional<BlockTree> skipped;  // of the first version that was left out since the last one was kept
    bool is_spent(std::int64_t now_ns) const;
  };

  /// Returns the time of the calendar, which the calls below take as `now_ns`.
  std::int64_t time_at(std::int64_t wall_ns);
  bool is_empty() const { return table_.sums().versions + table_.backlog().entries == 0; }
  void take_row(const fs::NamePlace& place, const Row& before, const Row& after, std::int64_t wall_ns, Batch* batch);
  void append(PastArrival arrival, std::int64_t now_ns, Batch* batch);
  Result<void> index_some();
  /// Moves `next` on by one page. Returns whether its directory is done.
  Result<bool> obey_page(PastAge* next);
  bool has_orders(const fs::NamePlace& place) const {
    return orders_.contains(place) || orders_.contains({place.first, ""});
  }
  void take_in(const fs::DirectoryId& directory, Departure one, std::int64_t now_ns, Batch* batch);
  Pace& pace_of(const fs::NamePlace& place);
  bool is_forgotten(const fs::DirectoryId& directory, const fs::PastVersion& record) const;
  std::uint64_t block_room() const { return std::min(room_, others_room_); }

  // orphans.cc
  struct Orphan {
    EventId event;  // of its last state here
    std::uint64_t stamp = 0;
    bool is_logged = false;  // that a state could not be kept
  };
  void take_orphans(const fs::NamePlace& place, const Row& before, const Row& after, std::int64_t wall_ns,
                    Batch* batch);
  void count_blocks_once(const fs::NamePlace& place, const BlockTree& orphan);
  /// Drops the states whose successors are stored.
  void settle_orphans();

  // thinning.cc. Each step returns false if there is nothing to do, or it cannot be done now.
  void measure_room(std::int64_t now_ns);
  bool is_index_due(std::int64_t now_ns) const;
  bool is_ancestor(const PastAge& age, const fs::PastVersion& record) const;
  bool drop_oldest(std::int64_t now_ns);
  bool drop_oldest_blocks(std::int64_t now_ns);
  bool evict(const PastAge& age, bool needs_room, std::int64_t now_ns);
  bool thin(std::int64_t step_ns, std::uint64_t* until, std::int64_t now_ns);
  Result<void> drop(const PastAge& age, const std::optional<BlockTree>& tree, Batch batch);

  Store& store_;
  PastTable table_;
  PastCalendar calendar_ = table_.calendar();
  std::int64_t appended_ns_ = 0;
  std::uint64_t stored_bytes_ = 0;
  std::unordered_map<std::size_t, Pace> paces_;
  std::map<fs::OrphanId, Orphan> orphans_;
  std::vector<std::pair<std::uint64_t, std::uint64_t>> new_orphans_;  // the stamps of the last state, or 0, and the new
  std::map<fs::NamePlace, std::map<Bytes, fs::Forgetting>> orders_;
  std::map<fs::DirectoryId, PastAge> to_obey_;  // with the next record to look at
  std::uint64_t full_room_ = 0, room_ = 0, others_room_ = UINT64_MAX;
  std::uint64_t oldest_ = 0, oldest_blocks_ = 0;  // no lower stamp is there, or has blocks
  std::uint64_t fitted_until_ = 0;                // the last stamp before the present run of trim() calls
  bool is_trimming_ = false;
  std::uint64_t freed_bytes_ = 0;  // since freed_ns_: the disk may not show them yet
  std::int64_t freed_ns_ = 0;
  bool has_released_ = false;
};

}  // namespace kinfs::daemon
