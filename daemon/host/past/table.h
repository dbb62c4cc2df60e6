// The table of this host's history. Its keys:
//
//   'j' stamp                    a PastArrival: the journal
//   'v' directory name 0 stamp   a PastVersion; if it has no value and is no gap, the journal has its Version
//   'a' stamp                    its PastAge; so the oldest come first
//   's'                          the PastSums
//   't'                          the PastCalendar
//   'm'                          the recent mass changes
//   '!purges'                    the BlockPurges
//
// A stamp is the time at which this host took the version in, made unique. A write only appends to the journal, along
// with the reference to the blocks. The entries after PastSums::last_stamp are the *backlog*: they get their other two
// keys later, many in one batch with the sums. So a crash leaves all in step.
//
// Reads fail as those of Store do, and pass over entries that cannot be decoded.
//
// Threading: the thread of the node.
#pragma once

#include <functional>

#include "daemon/host/past/calendar.h"
#include "fs/past/mass_change.h"
#include "fs/past/records.h"
#include "storage/disk/store.h"

namespace kinfs::daemon {

struct PastAge {
  fs::NamePlace place;
  std::uint64_t stamp = 0;
  std::int64_t came_ns = 0, went_ns = 0;
  std::uint64_t record_bytes = 0;
  std::uint64_t block_bytes = 0;  // that no later version of the file has
  bool may_be_thinned = false;    // it is a step between two states of its file
  bool is_protected = false;  // for a day it goes last: a restore or a decision has replaced it, or a conflict needs it
  bool is_gap = false;
  bool is_sent = false;  // the near hosts had confirmed it before it left its row on a roaming host; see lone_past.h
  static constexpr int kFirstFields = 8;

  std::uint64_t bytes() const { return record_bytes + block_bytes; }
  bool is_protected_at(std::int64_t now_ns) const {
    return is_protected && static_cast<std::int64_t>(stamp) > now_ns - fs::kDayNs;
  }
  static auto fields(auto& v) {
    return std::tie(v.place.first, v.place.second, v.stamp, v.came_ns, v.went_ns, v.record_bytes, v.block_bytes,
                    v.may_be_thinned, v.is_protected, v.is_gap, v.is_sent);
  }
};

struct PastArrival {
  fs::DirectoryId directory{};
  fs::PastVersion record;
  std::uint64_t block_bytes = 0;  // see PastAge
  bool may_be_thinned = false;
  fs::NamePlace moved_to;  // without a name: nowhere. The trace there gets the stamp before that of the record.
  /// If there are any, they have taken the place of the version, and its fate is still to be read from them.
  std::vector<Version> markers;
  bool is_protected = false;
  std::string changed_by;  // see Departure for these two
  std::int64_t mtime_ns = 0;
  bool is_sent = false;  // see PastAge
  static constexpr int kFirstFields = 7;
  static auto fields(auto& v) {
    return std::tie(v.directory, v.record, v.block_bytes, v.may_be_thinned, v.moved_to.first, v.moved_to.second,
                    v.markers, v.is_protected, v.changed_by, v.mtime_ns, v.is_sent);
  }
};

struct PastBacklog {
  std::uint64_t entries = 0, bytes = 0, block_bytes = 0;  // appended since it was last empty
};

struct PastSums {
  fs::HistoryLimits limits{30, fs::HistoryLimits::kNoLimit};
  std::uint64_t versions = 0, record_bytes = 0, block_bytes = 0;
  std::uint64_t last_stamp = 0;
  std::uint64_t hourly_until = 0, daily_until = 0;  // only old data has values here
  std::int64_t known_since_ns = 0;                  // each version that went later has a record; 0: not begun
  std::int64_t lost_until_ns = 0;                   // the last version that was dropped for want of room went then
  bool owes_purge = false;                          // the store's files may hold forgotten bytes
  /// The size of the steps before a stamp; see PastTable::count_some_steps(). These two are not stored.
  std::uint64_t step_bytes = 0, steps_counted_until = 0;
  static constexpr int kFirstFields = 7;
  std::uint64_t bytes() const { return record_bytes + block_bytes; }
  static auto fields(auto& v) {
    return std::tie(v.limits, v.versions, v.record_bytes, v.block_bytes, v.last_stamp, v.hourly_until, v.daily_until,
                    v.known_since_ns, v.lost_until_ns, v.owes_purge);
  }
};

/// The blocks of a forgotten version are erased later, perhaps after weeks, and also by hosts that have no record of
/// it. So more purges follow an order, each after some blocks were erased. The pause between them doubles.
struct BlockPurges {
  std::int64_t last_ns = 0;
  std::int64_t pause_ns = 0;  // 0: nothing was ever forgotten
  static auto fields(auto& v) { return std::tie(v.last_ns, v.pause_ns); }
};

class PastTable {
 public:
  explicit PastTable(Store& store);

  /// With the changes that are not committed yet.
  PastSums& sums() { return sums_; }
  const PastSums& sums() const { return sums_; }
  /// Returns up to `most` versions of the directory, from (place, stamp) on. Adds those that it passes over to
  /// `damaged`.
  Result<std::vector<fs::PastVersion>> versions(const fs::NamePlace& place, std::uint64_t stamp, std::size_t most,
                                                std::vector<PastAge>* damaged = nullptr) const;
  /// Fails with kNotFound.
  Result<fs::PastVersion> version(const fs::NamePlace& place, std::uint64_t stamp) const;
  /// Returns the first entry from `stamp` on; nullopt if there is none, or it cannot be read.
  std::optional<PastAge> age_from(std::uint64_t stamp) const;
  /// Returns the entry with just this stamp.
  std::optional<PastAge> age_of(std::uint64_t stamp) const;
  /// Returns some thousand entries from `stamp` on; none at the end.
  Result<std::vector<PastAge>> ages_from(std::uint64_t stamp) const;

  /// Gives the record its stamp, and returns that. The batch needs no commit().
  std::uint64_t append(PastArrival arrival, std::int64_t now_ns, Batch* batch);
  /// Adds a record of another host, at the first free stamp from that of `age` on. Needs an empty backlog. Takes the
  /// place, the blocks and the flags from `age`. Returns the stamp.
  std::uint64_t insert(PastAge age, fs::PastVersion record, Batch* batch);
  /// Adds those that the record lacks. Needs no commit().
  Result<void> add_former_stamps(const fs::NamePlace& place, std::uint64_t stamp,
                                 const std::vector<fs::FormerStamp>& stamps);
  /// Returns the latest end of the records that were dropped, or made gaps, since the start.
  std::int64_t dropped_until_ns() const { return dropped_until_ns_; }
  const PastBacklog& backlog() const { return backlog_; }
  /// The entries before a stamp, and the sum of their blocks, which follows their changes. It is not stored.
  struct Lent {
    std::uint64_t until = 0, block_bytes = 0;
  };
  const Lent& lent() const { return lent_; }
  void set_lent(Lent lent) { lent_ = lent; }
  /// Adds some thousand entries to PastSums::step_bytes, which follows their changes from then on. Returns false if all
  /// are counted, or the next ones cannot be read. The sums must be committed.
  bool count_some_steps();
  /// Makes the next part of the backlog known to the other calls. `keeps` completes an entry, or has it dropped.
  Result<void> index_some(const std::function<bool(PastArrival&)>& keeps);
  /// Does nothing unless the store has lost entries (kLossKey). Then it withdraws PastSums::known_since_ns, makes lost
  /// keys and references from the remaining ones, leaves gaps for lost contents, and counts the sums anew.
  Result<void> record_loss(const std::function<bool(PastArrival&)>& keeps);
  BlockPurges block_purges() const;
  Result<void> save(const BlockPurges& purges);
  PastCalendar calendar() const;
  Result<void> save(const PastCalendar& calendar);
  std::vector<fs::MassChange> mass_changes() const;
  Result<void> save(const std::vector<fs::MassChange>& changes);
  /// `tree`: that of the version.
  void drop(const PastAge& age, const std::optional<BlockTree>& tree, Batch* batch);
  /// Puts `gap` in the place of its version.
  void leave_gap(const PastAge& age, const std::optional<BlockTree>& tree, const fs::PastVersion& gap, Batch* batch);
  void set_block_bytes(PastAge age, std::uint64_t bytes, Batch* batch);
  /// Applies the batch with the sums. After an error the sums are those of the last commit.
  Result<void> commit(Batch& batch);

 private:
  /// Takes the place, the blocks, the flag and the bytes in the journal from `age`, and fills in the rest.
  void add(PastAge age, const fs::PastVersion& record, Batch* batch);
  void count_blocks(std::uint64_t stamp, std::uint64_t before, std::uint64_t after);
  void count_step(const PastAge& age, std::uint64_t before, std::uint64_t after);
  void index_one(const Bytes& key, std::size_t bytes, PastArrival arrival, Batch* batch);
  void mend_arrival(const Bytes& key, std::size_t bytes, PastArrival arrival, Batch* batch);
  void mend_version(ByteView key, ByteView value, Batch* batch);
  /// Returns nullopt for a damaged entry.
  Result<std::optional<fs::PastVersion>> whole(ByteView value) const;

  Store& store_;
  PastSums sums_, stored_;
  PastBacklog backlog_;
  Lent lent_;
  std::uint64_t last_appended_ = 0;
  std::int64_t dropped_until_ns_ = 0;
};

}  // namespace kinfs::daemon
