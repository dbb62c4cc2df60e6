// The records of the history, as daemons keep them and as mounts ask for them. See kinfs-history(7).
//
// All times are nanoseconds since 1970. Pure functions.
#pragma once

#include <algorithm>
#include <cstdint>
#include <limits>
#include <map>
#include <optional>
#include <set>
#include <string>
#include <vector>

#include "fs/format/facts.h"
#include "fs/format/fields.h"

namespace kinfs::fs {

inline constexpr std::int64_t kMillisecondNs = 1'000'000;
inline constexpr std::int64_t kSecondNs = 1000 * kMillisecondNs;
inline constexpr std::int64_t kHourNs = 3600 * kSecondNs;
inline constexpr std::int64_t kDayNs = 24 * kHourNs;
inline constexpr std::int64_t kNeverNs = std::numeric_limits<std::int64_t>::max();
/// Removals with shorter pauses between them count as one, such as those of `rm -r`.
inline constexpr std::int64_t kRemovalPauseNs = 10 * kSecondNs;

/// Returns when the last such removal began. `times_ns` are those of its names and of earlier ones, at least one.
std::int64_t last_removal_began(std::vector<std::int64_t> times_ns);

/// Why a version left its row. The numbers are stored.
enum class Fate : std::uint8_t {
  kLive = 0,  // it has not
  kReplaced = 1,
  kRemoved = 2,
  kDiscarded = 3,  // in favour of a sibling
  kMoved = 4,
  kTrace = 5,     // no version of this row: it was moved here from PastVersion::from, and its value is left out
  kOrphaned = 6,  // it was never in the row: a program wrote it after the file had lost this name
  kEarly = 7,     // no version: one with this event arrived before the time that its writer has given it
  kBound = 8,     // no version, and not stored: the host has a record of all that went after PastVersion::went_ns
};

/// A version may seem so much older than its parent although all clocks are right: it has the time of its last write.
inline constexpr std::int64_t kMostLagNs = 5 * kSecondNs;

/// Returns when the version was made, by the clock of its writer. For a hybrid clock alone, the result may be late.
std::int64_t came_ns(const Version& version);

/// The place of a record among those of a host that has handed its history over.
struct FormerStamp {
  NodeId host{};
  std::uint64_t stamp = 0;
  bool is_adopted = false;  // then `stamp` is that host's PastVersion::adopted_at
  bool operator==(const FormerStamp&) const = default;
  static auto fields(auto& v) { return std::tie(v.host, v.stamp, v.is_adopted); }
};
/// Precedes a key of PastVersion::stamps if that host has not seen the version go. It had gone by that stamp.
inline constexpr char kAdoptedMark = '+';
/// Returns the key of PastVersion::stamps for a former keeper. It is no host's name.
inline std::string former_keeper(NodeId host) { return "/" + std::to_string(static_cast<std::uint64_t>(host)); }

/// PastVersion::witness in old data, which names none.
inline constexpr NodeId kWitnessNotNoted{UINT64_MAX};

struct PastVersion {
  std::string name;  // of its row
  Version version;
  Fate fate = Fate::kLive;
  std::int64_t went_ns = kNeverNs;
  std::uint64_t size = 0;
  std::uint32_t uid = 0;
  PartitionStat stat;       // of the directory just before, if the end of this version changed a name
  NamePlace from;           // of a trace. Else where the file went, or the last name of a removed body
  std::uint64_t stamp = 0;  // tells the records of one host apart; in a pool: the Snapshot::serial that put it
  bool is_abridged = false;
  std::string keeper;  // the host that has the record; not stored
  /// The file has ended with rights or at a place that this host has not seen.
  bool has_unknown_end = false;
  std::map<std::string, std::uint64_t> stamps;  // on all hosts that have the record; not stored
  std::vector<std::string> removed_on;          // those of them for which its fate is kRemoved; not stored
  std::int64_t received_ns = 0;                 // when the keeper made the record, by its wall clock; 0: unknown
  /// Set in a *gap*: the history has dropped the value, and keeps this entry without content in its place.
  Bytes stub;
  Bytes names;               // if the row had siblings just before: an encoded Marker that gives each its name of then
  bool is_text = false;      // the content that was abridged has no zero byte
  std::int64_t from_ns = 0;  // when the version came: see PastFolder::label(); not stored
  Bytes snapshot;            // Snapshot::key, if the record is of a snapshot; not stored
  std::vector<FormerStamp> former_stamps;
  /// If the keeper has the record from another host: the keeper's last stamp at that moment.
  std::uint64_t adopted_at = 0;
  /// A host whose order of changes is a proof for this version (access_check.h); NodeId{} if none is known. In a bound:
  /// the keeper. The first page begins with one, whose version has the keeper's attributes of the directory as its
  /// value.
  NodeId witness = kWitnessNotNoted;
  std::set<NodeId> witnesses;  // that the records of all hosts name; not stored
  std::string ended_on;        // the name of the host that has removed or moved the file; empty if that is unknown
  static constexpr int kFirstFields = 12;

  bool is_gap() const { return !stub.empty(); }
  /// Makes the record a gap. Returns false, and changes nothing, if it has no content to drop.
  bool drop_content();
  /// Whether the row has ever had this version.
  bool was_in_row() const { return fate <= Fate::kMoved; }
  /// Replaces content that lies in the value by its digest, so that listings stay small.
  void abridge();
  static auto fields(auto& v) {
    return std::tie(v.name, v.version, v.fate, v.went_ns, v.size, v.uid, v.stat.last_hlc.value, v.stat.last_time_ns,
                    v.from.first, v.from.second, v.stamp, v.is_abridged, v.has_unknown_end, v.received_ns, v.stub,
                    v.is_text, v.names, v.former_stamps, v.adopted_at, v.witness, v.ended_on);
  }
};

/// Some versions of one run (facts.h) under one name.
struct RunPart {
  std::uint64_t run = 0;              // a digest of its first event and of the name
  std::uint64_t first = 0, last = 0;  // sequences
  static RunPart of(const std::string& name, const Save& save);
  bool operator==(const RunPart&) const = default;
  static auto fields(auto& v) { return std::tie(v.run, v.first, v.last); }
};

/// Stands for the records that the snapshots of one pool have put, up to the one with `serial` (snapshots.h).
struct PoolMark {
  Bytes tag;  // see snapshot_tag()
  std::uint64_t serial = 0;
  bool operator==(const PoolMark&) const = default;
  static auto fields(auto& v) { return std::tie(v.tag, v.serial); }
};

/// An order to all hosts to keep certain versions out of their history.
struct Forgetting {
  NamePlace place;  // without a name: all rows of the directory, but its own
  /// The versions that came in this span; for a whole directory, or with `goes_by_end`, those that went in it. Only
  /// old data names a span: with a wrong clock, that covers versions of the future.
  std::int64_t from_ns = 0, until_ns = 0;
  bool of_any_owner = false;
  std::uint32_t uid = 0;
  bool goes_by_end = false;
  /// Also these versions, whenever they go: a host that is away may still show one. Sorted by run.
  std::vector<RunPart> runs;
  Bytes snapshots;  // in old data: the tags of `pools`, one after the other
  /// The records of snapshots that the command deals with itself. Daemons apply `runs` to all others.
  std::vector<PoolMark> pools;
  static constexpr int kFirstFields = 6;

  /// `version` lies in the directory of `place`, and `own` is its part.
  bool covers(const PastVersion& version, const RunPart& own) const;
  /// Whether daemons must apply the order to the records that the snapshot with `serial` has put into `pool`.
  bool has_missed(ByteView pool, std::uint64_t serial) const;
  bool operator==(const Forgetting&) const = default;
  static auto fields(auto& v) {
    return std::tie(v.place.first, v.place.second, v.from_ns, v.until_ns, v.of_any_owner, v.uid, v.goes_by_end, v.runs,
                    v.snapshots, v.pools);
  }
};
/// Returns eight bytes that stand for the partition key of a pool.
Bytes snapshot_tag(ByteView pool);
/// Each sort key below this partition key of volume home is a packed Forgetting.
inline constexpr const char* kForgottenPartition = "forgotten";

/// Returns the latest version that both have seen.
std::optional<Save> common_save(const Facts& one, const Facts& other);

// --- Questions to a daemon: the AdminRequest kPastCommand, with a packed PastQuestion as its argument ---

inline constexpr const char* kPastCommand = "past";
inline constexpr std::int64_t kMostHistoryDays = 36'500;
inline constexpr std::int64_t kMostHistoryMib = std::int64_t{1} << 40;

struct HistoryLimits {
  static constexpr std::int64_t kNoLimit = -1;
  static constexpr std::int64_t kUnchanged = -2;
  std::int64_t days = kUnchanged;
  std::int64_t room_mib = kUnchanged;
  bool changes() const { return days != kUnchanged || room_mib != kUnchanged; }
  static auto fields(auto& v) { return std::tie(v.days, v.room_mib); }
};

/// The room of one host's history.
struct PastRoom {
  std::uint64_t bytes = UINT64_MAX;       // that the disk can spare, with those that the history has
  std::uint64_t full_bytes = UINT64_MAX;  // the limit that a person has set, or else the size of the disk
  std::uint64_t block_bytes = 0;          // that the large versions of this history have, wherever they lie
  std::int64_t term = 0;                  // changes whenever the host may not keep all records that it has adopted
  /// Whether the disk lets the history grow by less than a tenth of `full_bytes`.
  bool is_tight() const { return bytes < full_bytes && bytes - std::min(bytes, block_bytes) < full_bytes / 10; }
  static auto fields(auto& v) { return std::tie(v.bytes, v.full_bytes, v.block_bytes, v.term); }
};

struct PastQuestion {
  enum class Verb : std::uint8_t {
    kHosts = 1,        // answered with the names of all other members
    kList = 2,         // with the abridged PastVersions of the directory that follow (name, stamp); none at the end
    kRead = 3,         // with the whole PastVersion at (name, stamp)
    kState = 4,        // with the HistoryState, after `limits` are set
    kRoom = 5,         // between daemons: tells `room`, and is answered with that of the receiver
    kForget = 6,       // once `orders` hold, with the obstacles to a purge, each as "HOST: WORDS"
    kNames = 7,        // with the live names of the directory, each a DirectoryName, if the host knows them
    kMassChanges = 8,  // with the recent ones, each a MassChange
    kReturns = 9,      // with the Returns of `file` that the host has not put yet
    kRemovals = 10,    // with the ways (MassChange::way) to the live directories that have lost a name lately
    kDismiss = 11,     // as kMassChanges, once the user with the number `stamp` has dismissed them
  };
  Verb verb = Verb::kHosts;
  std::string host;  // that is to answer; empty: the receiver
  NamePlace place;
  std::uint64_t stamp = 0;
  HistoryLimits limits;
  PastRoom room;
  std::vector<Forgetting> orders;
  bool is_for_rows = false;  // kHosts is to name none if the receiver has all names
  FileId file{};
  std::vector<std::string> rows;  // kList needs to give only their versions; ascending. Empty: it gives all.
  static constexpr int kFirstFields = 10;
  static auto fields(auto& v) {
    return std::tie(v.verb, v.host, v.place.first, v.place.second, v.stamp, v.limits, v.room, v.orders, v.is_for_rows,
                    v.file, v.rows);
  }
};

struct DirectoryName {
  NamePlace place;
  static auto fields(auto& v) { return std::tie(v.place.first, v.place.second); }
};

struct HistoryState {
  HistoryLimits limits;
  std::uint64_t room_bytes = 0;         // by the limits
  std::uint64_t limit_bytes = 0;        // now: less if the disk is nearly full
  std::uint64_t block_limit_bytes = 0;  // for large files: by the room of their owners
  std::uint64_t bytes = 0, versions = 0;
  std::int64_t oldest_ns = 0;      // when the oldest version went; 0: there is none
  /// If PastQuestion::stamp is set: the size of the versions that restores and decisions have replaced in the last day.
  std::uint64_t recent_bytes = 0;
  std::int64_t complete_ns = 0;            // it has each version that went after this time; 0: unknown
  bool is_shortened = false;               // versions within its days have gone for want of room
  std::uint64_t undoable_bytes = 0;        // `recent_bytes` may grow up to this, and all of these versions stay
  std::uint64_t undoable_block_bytes = 0;  // likewise for large files

  /// Whether the history would keep a version of `size` bytes that a restore or a decision replaces. If so, counts it.
  bool take_room(std::uint64_t size);
  static auto fields(auto& v) {
    return std::tie(v.limits, v.room_bytes, v.limit_bytes, v.block_limit_bytes, v.bytes, v.versions, v.oldest_ns,
                    v.recent_bytes, v.complete_ns, v.is_shortened, v.undoable_bytes, v.undoable_block_bytes);
  }
};

}  // namespace kinfs::fs
