// One directory with all of its versions, live and past, and what it showed at a time. Pure functions.
#pragma once

#include <map>
#include <memory>
#include <set>
#include <string>
#include <vector>

#include "fs/format/place.h"
#include "fs/merge/siblings.h"
#include "fs/past/records.h"

namespace kinfs::fs {

struct PastName {
  Shown shown;
  const PastVersion* record = nullptr;  // in its folder
};

struct PastRights {
  DirectoryAttributes attributes;
  std::int64_t since_ns = 0;  // owner, group, mode and ACL had not changed since then
  bool is_known = true;
};

/// A moment of the past. If a version went just after it, it has the stamps of that version.
struct PastMoment {
  std::int64_t time_ns = 0;
  std::map<std::string, std::uint64_t> stamps;
  std::set<NodeId> witnesses;  // none in old data, and for a moment at which no version went
};
/// Returns the last moment at which both were there; nullopt if they still are.
std::optional<PastMoment> last_moment(const PastVersion& one, const PastVersion& other);

/// Returns a time by which the mode and the owner were set.
std::int64_t rights_set_ns(const DirectoryAttributes& attributes);
bool has_same_rights(const DirectoryAttributes& a, const DirectoryAttributes& b);

class PastFolder {
 public:
  /// Only a replayed machine gives one event to several versions of a file (fs/merge/forks.h).
  using Versions = std::multimap<EventId, PastVersion>;

  /// `reader` sees its own files in the place of the shared ones.
  explicit PastFolder(ReadingHost reader = {}) : reader_(std::move(reader)) {}

  /// Call it for all live rows before any add_past().
  void add_live(const std::string& name, Row row);
  /// Hosts may differ in when a version went, since one may have missed the next. The earliest time counts.
  void add_past(PastVersion version);
  /// Gives each version its time, PastVersion::from_ns, and corrects went_ns. Call it last.
  ///
  /// A time is that of the writer. But it is never after the moment at which this host received the version, and never
  /// before that of its parent. The moments of other hosts count only for a time that is sure to be wrong.
  void label(std::int64_t now_ns);
  void add_stat(const PartitionStat& stat) { stats_.push_back(stat); }
  void set_place(DirectoryPlace place) { place_ = std::move(place); }

  const DirectoryPlace& place() const { return place_; }
  /// For a body: returns the clock of the version that came with the link of `pointer`, or of an earlier one. Older
  /// versions never had that name, whatever their times say.
  Hlc linked_at(const Version& pointer) const;
  /// By name. The directory's own row has the empty one.
  const std::map<std::string, Versions>& rows() const { return rows_; }
  const Versions& versions(const std::string& name) const;
  /// Returns the names that a row showed; for kNeverNs, those that it shows now. A version that is missing is stood in
  /// for by the one before it. `with_gaps`: a gap counts as a version.
  std::vector<PastName> names_at(const std::string& name, std::int64_t time_ns, bool with_gaps = false) const;
  /// Returns the names that the last removal took from a row, also those of gaps.
  std::vector<PastName> removed(const std::string& name) const;
  /// The calls above leave out the own folders of hosts. This one returns that of `host` at a time, or without a time
  /// the one that it has removed last. At present, a shared name below a cover counts as such a folder.
  std::optional<PastName> own_folder(const std::string& name, NodeId host, std::optional<std::int64_t> time_ns) const;
  /// Whether a row that shows no name at that time has a later version whose file may have been there then.
  bool lacks_version(const std::string& name, std::int64_t time_ns) const;
  /// Some host has a record of each version that went after this time.
  std::int64_t known_since_ns() const { return known_since_ns_; }
  /// Whether this host has answered, and has the rows of the directory.
  bool is_kept_by(const std::string& host) const { return keepers_.contains(host); }
  /// Returns the bound of that host, with its rights of the directory (PastVersion::witness); null if it has sent none.
  const PastVersion* bound_of(NodeId host) const { return bounds_.contains(host) ? &bounds_.at(host) : nullptr; }
  /// By name: the markers that the rows have now.
  const std::map<std::string, std::vector<Version>>& markers() const { return markers_; }
  /// If the rights of that time are unknown, only the owner has any. For kNeverNs, returns the last ones.
  PastRights rights_at(std::int64_t time_ns) const;
  std::int64_t mtime_at(std::int64_t time_ns, const DirectoryAttributes& attributes) const;
  /// Returns when the removal began that ended at `end_ns`.
  std::int64_t removal_began(std::int64_t end_ns) const;

 private:
  /// When hosts have seen a version come, or go.
  struct Receipts {
    std::int64_t own_ns = kNeverNs;
    std::set<std::int64_t> all_ns;
    void add(const PastVersion& record);
    std::int64_t bound(std::int64_t time_ns, std::int64_t now_ns) const;
  };
  /// Bounds a time by the arrival of `event` in a row, or else of the next one of its writer there.
  std::int64_t by_arrival(const std::string& name, const EventId& event, std::int64_t time_ns) const;
  std::vector<PastName> names_of(const std::string& name, const Row& row, NodeId layer) const;
  void note_own_file(const std::string& name, const Version& version, std::int64_t from_ns, std::int64_t went_ns);
  /// Returns the layer of own files that the reader showed in a row at that time; else kAllHosts.
  NodeId layer_at(const std::string& name, std::int64_t time_ns) const;
  const PastVersion* last_removed(const std::string& name, NodeId layer) const;

  /// From when to when a layer was there, with a file or with a cover.
  struct OwnSpan {
    std::int64_t from_ns = kNeverNs, went_ns = 0;
  };
  ReadingHost reader_;
  std::map<std::string, std::map<std::pair<NodeId, Hlc>, OwnSpan>> own_spans_;  // by row, layer and OwnFile::since
  std::map<std::string, Versions> rows_;
  std::map<std::string, std::vector<Version>> markers_;
  std::set<std::string> keepers_;
  std::map<NodeId, PastVersion> bounds_;
  // These two are empty after label().
  std::map<std::pair<std::string, EventId>, Receipts> arrivals_;
  std::map<std::pair<EventId, std::int64_t>, Receipts> departures_;  // by event and Version::time_ns
  std::int64_t known_since_ns_ = kNeverNs, read_ns_ = 0;
  std::vector<PartitionStat> stats_;
  DirectoryPlace place_;
};
using FolderPtr = std::shared_ptr<const PastFolder>;

}  // namespace kinfs::fs
