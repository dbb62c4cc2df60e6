// This host's history: takes in the versions that leave its rows, in the same batch, and keeps to its limits. See
// kinfs-history(7). A write waits or fails for the history's sake only on a full disk; see space_requests.h.
//
// Threading: the thread of the node.
#pragma once

#include <deque>
#include <map>
#include <set>
#include <unordered_map>

#include "cluster/core/upkeep/past_duty.h"
#include "daemon/host/past/departures.h"
#include "daemon/host/past/lone_past.h"
#include "daemon/host/past/mass_changes.h"
#include "daemon/host/past/overwrites.h"
#include "daemon/host/past/owners.h"
#include "fs/format/orphans.h"

namespace kinfs::daemon {

/// A record on its way to another host's history.
struct OfferedRecord {
  PastAge age;  // with the time since the stamp in place of the stamp, since the two clocks may differ
  fs::PastVersion record;
  static auto fields(auto& v) { return std::tie(v.age, v.record); }
};
/// The answer to an offer. The numbers are sent.
enum class Adoption : std::uint8_t {
  kKept = 0,    // or forgotten
  kWanted = 1,  // offer it again, unabridged
  kBeyondLimits = 2,
};

class History {
 public:
  explicit History(Store& store);

  /// Applies `batch` to the store, and adds the versions that it drops. `replaced`: see rows_before().
  /// `witnesses`: see WaitingRows::witnesses_for(); without one, a record names the host that ended its version.
  Result<void> apply(Batch& batch, const std::vector<Row>& replaced, std::int64_t wall_ns,
                     const std::vector<NodeId>& witnesses = {});
  /// Brings table() and state() up to date with apply().
  Result<void> index();
  /// Returns the next page of a directory's versions, from (place, stamp) on; none at the end. Returns gaps for
  /// those that are forgotten, even if they could not be dropped.
  Result<std::vector<fs::PastVersion>> versions(fs::NamePlace place, std::uint64_t stamp, std::size_t most);
  /// Drops some of what is forgotten, too old or beyond the room. Returns whether more is to be done at once.
  bool trim(std::int64_t wall_ns);
  /// Saves the time of the history. trim() does so once a day.
  void save_calendar();
  /// `call` gets each record that goes whole. If it returns false, an expired record waits for a later trim().
  using BeforeDrop = std::function<bool(const fs::DirectoryId&, const fs::PastVersion&)>;
  void before_drop(BeforeDrop call) { before_drop_ = std::move(call); }
  /// Returns the ids of the files whose blocks were released since the last call.
  std::set<Bytes> take_released() { return std::exchange(released_, {}); }
  /// Returns whether versions were forgotten since the last call. A person may be waiting for their room.
  bool take_has_obeyed() { return std::exchange(has_obeyed_, false); }
  /// The caller passes its evictions on to the node.
  LonePast& lone_past() { return lone_; }
  Demand& demand() { return demand_; }
  Overwrites& overwrites() { return overwrites_; }
  /// The node has no live file left that it may evict. So lone versions may go, until a near host is in reach.
  void note_no_copies() { has_no_copies_ = true; }

  /// Notes the sort key of a row of fs::kForgottenPartition.
  void learn_order(ByteView key);
  /// Drops what the known orders cover, and leaves the rest of a large folder to trim(). An error in one directory does
  /// not stop the others.
  Result<void> obey_orders();
  /// Whether an order covers `record`. For a record in a `pool`, only orders that have missed it count.
  bool is_forgotten(const fs::DirectoryId& directory, const fs::PastVersion& record, ByteView pool = {}) const;
  /// Whether the directory has such an order for the snapshot with this Snapshot::serial.
  bool has_missed(const fs::DirectoryId& directory, ByteView pool, std::uint64_t serial) const;
  struct Sweep {
    std::uint64_t turn = 0;     // rises with each new reason
    std::set<Bytes> pools;      // that are known to need it; their rows may arrive before they are listed
  };
  /// Returns the directories in which a snapshot may have forgotten versions. The purge waits for these.
  const std::map<fs::DirectoryId, Sweep>& to_sweep() const { return to_sweep_; }
  /// Takes a directory off that list, unless its turn has changed.
  void swept(const fs::DirectoryId& directory, std::uint64_t turn) {
    if (to_sweep_[directory].turn == turn) to_sweep_.erase(directory);
  }
  /// Fails with kInvalid for limits that are out of range.
  Result<void> set_limits(fs::HistoryLimits limits);
  std::int64_t limit_changes() const { return limit_changes_; }
  /// Other hosts have the blocks of this history too. Each block stays while one of its owners has room.
  PastOwners& owners() { return owners_; }
  /// The versions that these members saw last do not expire: each may become the ancestor of a conflict.
  void set_absent(std::set<NodeId> members, std::int64_t wall_ns) { calendar_.set_absent(std::move(members), wall_ns); }
  /// See PastRoom for these two.
  std::uint64_t room() const { return room_; }
  std::uint64_t full_room() const { return full_room_; }
  /// Whether the disk of this host, or of another one that has its blocks, is nearly full.
  bool is_disk_short() const { return is_tight_ || owners_.is_other_tight(); }
  /// Leaves HistoryState::recent_bytes out.
  fs::HistoryState state() const;
  std::uint64_t recent_bytes() const;
  /// See MassChanges for these two.
  void update_mass_changes(const MassChanges::WayTo& way_to, std::int64_t wall_ns,
                           std::optional<std::uint32_t> dismissed_by = std::nullopt);
  const std::vector<fs::MassChange>& mass_changes() const { return mass_changes_.all(); }
  /// See Ranking.
  void ignore_sizes() { by_size_.ignore_sizes(), by_blocks_.ignore_sizes(); }
  /// A planted bug, for the simulator: the limit of the steps holds for all versions.
  void take_all_for_steps() { takes_all_for_steps_ = true; }
  /// A planted bug, for the simulator: no past is lone.
  void ignore_lone_past() { ignores_lone_past_ = true; }
  /// Returns the reasons for which the last purge has left forgotten bytes; see Store::purge_obstacles().
  const std::vector<std::string>& purge_obstacles() const { return obstacles_; }
  const PastTable& table() const { return table_; }

  // adoption.cc; see handover.h
  /// Returns some records from the stamp `next` on, and moves that on; to 0 at the end. `self` is this host.
  Result<std::vector<OfferedRecord>> offer(NodeId self, std::uint64_t* next, std::int64_t wall_ns);
  /// Takes in the records that this history lacks, as far as they displace none. They keep their ages. May be repeated.
  Result<std::vector<Adoption>> adopt(const std::vector<OfferedRecord>& offers, std::int64_t wall_ns);
  /// This history has adopted each record of a version that went after this time.
  Result<void> adopt_bound(std::int64_t since_ns);
  /// Frees the memory that speeds up the next adopt().
  void end_adoption() { twins_.clear(), awaited_bytes_ = 0; }

  // lending.cc
  struct Loan {
    NodeId heir{};
    std::uint64_t next = 0;  // see offer()
    std::uint64_t epoch = 0;
  };
  /// Takes the PastRoom::term of this host and of the near ones. A change begins a new epoch, in which no earlier
  /// adoption counts.
  using Terms = std::map<NodeId, std::int64_t>;
  void set_terms(Terms terms);
  std::uint64_t epoch() const { return epoch_; }
  /// Returns the records that are to be offered now, so that their blocks can leave this disk.
  std::optional<Loan> next_loan() const;
  /// The heir has answered for the records before the stamp `next`. `is_last`: there were no later ones.
  void offered(const Loan& loan, const std::vector<OfferedRecord>& offers, const std::vector<Adoption>& answers,
               std::uint64_t next, bool is_last);
  /// These two are for Node::set_past_duty().
  cluster::PastDuty duty() const;
  std::set<Bytes> take_lent_files() { return std::exchange(lending_.files, {}); }
  /// Looks at some versions from the stamp `next` on, and moves that on; to 0 at the end. Returns by their stamps those
  /// that have blocks of their own, and no root on this disk. See audit.h.
  Result<std::map<std::uint64_t, BlockTree>> without_roots(std::uint64_t* next) const;
  /// Leaves a gap for one of these that no other host has either, unless its root has come meanwhile.
  Result<void> drop_lost(std::uint64_t stamp);

 private:
  /// The recent versions of a row, or the recent removals in a directory.
  struct Pace {
    std::int64_t busy_until_ns = 0;
    std::optional<BlockTree> skipped;  // of the first version that was left out since the last one was kept
    std::uint64_t unshared = 0;        // the stamp of the last version, if it counts with all of its blocks
    std::uint64_t run_bytes = 0;       // of the versions since the last one that lasted, and of that one
    /// The version with which the run began, until the saves have rewritten enough of it for Overwrites.
    struct {
      std::uint64_t stamp = 0, bytes = 0, rewritten_bytes = 0;
    } original;
    bool is_spent(std::int64_t now_ns) const;
  };

  /// Returns the time of the calendar, which the calls below take as `now_ns`.
  std::int64_t time_at(std::int64_t wall_ns);
  bool is_empty() const { return table_.sums().record_bytes + table_.backlog().entries == 0; }
  bool is_off() const { return table_.sums().limits.days == 0 || full_room_ == 0; }
  void note_arrivals(const fs::NamePlace& place, const Row& before, const Row& after, std::int64_t wall_ns,
                     Batch* batch);
  void purge();
  void take_row(const fs::NamePlace& place, const Row& before, const Row& after, NodeId witness, std::int64_t wall_ns,
                Batch* batch);
  /// Returns the stamp of the new record.
  std::uint64_t append(PastArrival arrival, std::int64_t now_ns, Batch* batch);
  Result<void> index_some();
  /// Moves `next` on by one page. Returns whether its directory is done.
  Result<bool> obey_page(PastAge* next);
  bool has_orders(const fs::NamePlace& place) const {
    return orders_.contains(place) || orders_.contains({place.first, ""});
  }
  void take_in(const fs::DirectoryId& directory, Departure one, std::int64_t now_ns, Batch* batch);
  Pace& pace_of(const fs::NamePlace& place);
  void note_snapshot_row(const RowKey& key, const Row& row);

  // lending.cc
  struct Lending {
    bool is_over_budget = false;  // the greatest history of a near host exceeds the room here
    bool is_short = false, is_tight = false;
    Loan offered;
    std::uint64_t adopted_until = 0;  // the end of the last whole round of offers
    std::set<std::uint64_t> refused;  // the stamps of the large versions that the heir does not keep
    std::set<Bytes> files;
  };
  static std::uint64_t shedding_margin(std::uint64_t margin) { return margin / 4 * 3; }
  void measure_lending(std::uint64_t free_bytes, std::uint64_t margin);
  bool lacks_room() const;
  bool keeps_too_much() const;
  bool lend_oldest();
  /// Whether the version has blocks, and their root is not on this disk.
  bool lacks_root(const fs::NamePlace& place, std::uint64_t stamp) const;

  // adoption.cc
  /// The stamps of a name's records. Some may have gone.
  struct Twins {
    std::multimap<EventId, std::uint64_t> stamps;
    std::uint64_t next = 0;  // from this stamp on, the table has not been read
  };
  /// Returns the stamp of a record here that tells all that `record` does; else 0.
  Result<std::uint64_t> twin_of(const fs::NamePlace& place, const fs::PastVersion& record);
  Result<Adoption> adopt_one(OfferedRecord offered, std::int64_t now_ns, bool is_full);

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
  void measure_shortages(const StoreUsage& disk, const PastRoom& own, std::int64_t now_ns);
  bool has_set_limit() const { return table_.sums().limits.room_mib != fs::HistoryLimits::kNoLimit; }
  /// Returns the limit of the steps between two states.
  std::uint64_t step_room() const { return has_set_limit() ? UINT64_MAX : total_room() / 10; }
  /// These return the limits of the whole history and of its blocks, wherever these lie.
  std::uint64_t total_room() const;
  std::uint64_t block_room() const;
  /// Returns the room that the hosts in reach are known to give to the blocks of any file.
  PastRoom sure_room() const;
  /// Whether no other host can keep blocks in the place of this one.
  bool bears_all() const;
  PastOwner weakest_bearer() const;
  bool is_borne(const PastAge& age) const;
  /// Whether the version stays at its turn in `ranking`, and live files are evicted in its place; see lone_past.h.
  bool is_lone(const Ranking& ranking, const PastAge& age) const;
  /// Whether the version is one of overwrites.h, and outlasts a short disk.
  bool is_held(const PastAge& age) const;
  bool evict_for(Shortage& shortage);
  bool drop_steps(std::int64_t now_ns);
  bool drop_for_write(std::int64_t now_ns);
  bool drop_for_room(std::int64_t now_ns);
  void note_paid(std::uint64_t bytes);
  /// Call it for an entry that has got another size.
  void rank_anew(const PastAge& age);
  bool is_index_due(std::int64_t now_ns) const;
  bool is_ancestor(const PastAge& age, const fs::PastVersion& record) const;
  bool is_still_needed(const PastAge& age, const fs::PastVersion& record) const;
  bool drop_oldest(std::int64_t now_ns);
  bool drop_costliest(Ranking& ranking, std::int64_t now_ns);
  Result<void> renew(const PastAge& age, const fs::PastVersion& record, std::int64_t now_ns);
  /// Leaves a gap. A record that has no content goes whole.
  Result<void> drop_content(const PastAge& age, fs::PastVersion record);
  /// The same, and notes that the history is shortened.
  Result<void> lose(const PastAge& age, const fs::PastVersion& record);
  Result<void> drop(const PastAge& age, const std::optional<BlockTree>& tree, Batch batch);

  // shared_blocks.cc
  /// The trees of versions that follow each other, by their stamps. A live one has the highest stamp.
  using Series = std::map<std::uint64_t, BlockTree>;
  Series relatives_of(const BlockTree& tree);
  Series trees_at(const fs::NamePlace& place, std::uint64_t around);
  struct Inheritance {
    PastAge earlier;
    std::uint64_t block_bytes = 0;  // that it counts from then on
  };
  /// Returns the versions before this one, which may have to count some of its blocks when it goes.
  std::vector<Inheritance> heirs_of(const PastAge& age, const BlockTree& tree);
  /// If earlier versions have most blocks of this last state, returns the oldest one, which may go in its place.
  std::optional<PastAge> sharer_of(const PastAge& age, std::int64_t now_ns);
  bool discount_revived();
  bool discount_succeeded();
  static constexpr std::size_t kTrimSteps = 500;  // some milliseconds
  static constexpr std::size_t kReadsPerStep = 16;

  Store& store_;
  PastTable table_;
  PastCalendar calendar_ = table_.calendar();
  std::int64_t appended_ns_ = 0;
  std::int64_t trimmed_ns_ = 0;
  std::unordered_map<std::size_t, Pace> paces_;
  std::map<fs::NamePlace, Twins> twins_;
  std::map<fs::OrphanId, Orphan> orphans_;
  std::vector<std::pair<std::uint64_t, std::uint64_t>> new_orphans_;  // the stamps of the last state, or 0, and the new
  std::map<fs::NamePlace, std::map<Bytes, fs::Forgetting>> orders_;
  std::map<fs::DirectoryId, PastAge> to_obey_;  // with the next record to look at
  std::map<fs::DirectoryId, Sweep> to_sweep_;
  MassChanges mass_changes_{store_, table_.mass_changes()};
  std::vector<fs::NamePlace> restored_;             // since the last update_mass_changes()
  Store::Purge purge_;                              // that is under way
  std::int64_t purged_ns_ = 0, purge_rest_ns_ = 0;  // when the last one began or ended, and the pause after it
  bool has_forgotten_ = false;                      // since the last one began
  bool has_erased_blocks_ = true;                   // the same
  std::vector<std::string> obstacles_;              // at the beginning of the last purge, unless it has succeeded
  BlockPurges block_purges_ = table_.block_purges();
  std::uint64_t full_room_ = 0, room_ = 0;
  bool is_tight_ = false;            // see PastRoom
  std::uint64_t spare_bytes_ = 0;    // of the disk, beyond its margin
  std::uint64_t awaited_bytes_ = 0;  // of the versions that this adoption keeps, and whose blocks are not here
  Shortage own_shortage_, others_shortage_;
  struct {
    std::uint64_t block_bytes = UINT64_MAX, own_bytes = UINT64_MAX;
    PastOwner bearer;
  } measured_;                          // by the last measure_shortages()
  std::uint64_t unfollowed_bytes_ = 0;  // that a tight bearer has given up, and this history has not
  LonePast lone_;
  bool has_no_copies_ = false, keeps_lone_ = false, has_obeyed_ = false;
  bool takes_all_for_steps_ = false, ignores_lone_past_ = false;
  PastOwners owners_;
  Lending lending_;
  Terms terms_;
  std::uint64_t epoch_ = 0;
  std::int64_t limit_changes_ = 0;
  Ranking by_size_{Ranking::Of::kAll}, by_blocks_{Ranking::Of::kBlocks}, by_records_{Ranking::Of::kRecords};
  Ranking by_steps_{Ranking::Of::kSteps};
  struct {
    std::uint64_t bytes = 0;
    std::int64_t versions = 0, since_ns = 0;
  } borne_;                          // have had their turn in `by_blocks_`, and stay since their owners have room
  std::vector<BlockTree> revived_;   // that the history may still count as its own
  std::deque<std::pair<std::uint64_t, BlockTree>> succeeded_;  // Pace::unshared, and the next tree of that name
  std::uint64_t indexed_bytes_ = 0;  // of all records since the start
  std::uint64_t oldest_ = 0;         // no lower stamp is there
  std::size_t work_ = 0;             // of the present trim()
  PendingRoom pending_;
  std::set<Bytes> released_;
  BeforeDrop before_drop_;
  Demand demand_;
  Ranking for_writes_{Ranking::Of::kBlocks};
  Overwrites overwrites_{store_};
};

}  // namespace kinfs::daemon
