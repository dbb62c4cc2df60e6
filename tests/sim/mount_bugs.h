// The planted bugs of mounts. They spoil puts on the way to the daemon, so the file layer needs no switches.
//
// Threading: none.
#pragma once

#include <map>
#include <optional>
#include <utility>
#include <vector>

#include "cluster/core/node.h"
#include "cluster/core/planted_bug.h"

namespace kinfs::sim {

// Only the simulator knows these bugs, so the core has no names for them.
/// The history leaves all checks of rights to the kernel.
inline constexpr auto kTrustPastRights = cluster::PlantedBug{1000};
/// A change of a log is no edit of its database if that has had a hard link.
inline constexpr auto kMissLinkedLogs = cluster::PlantedBug{1001};
/// A write goes nowhere if, by the clocks of the two hosts, its file is removed or moved only after it.
inline constexpr auto kTrustClocks = cluster::PlantedBug{1002};
/// The contents of local folders go to the cluster.
inline constexpr auto kShareLocalFolders = cluster::PlantedBug{1003};
/// A directory does not record which of its modes a chmod(2) has seen.
inline constexpr auto kForgetClosings = cluster::PlantedBug{1004};
/// A restored file has the mode of a new one.
inline constexpr auto kReviveAsCopy = cluster::PlantedBug{1005};
/// A restore does not learn from where a file was renamed.
inline constexpr auto kHideMoves = cluster::PlantedBug{1006};
/// A restore does not learn of the versions that the history has dropped.
inline constexpr auto kHideGaps = cluster::PlantedBug{1007};
/// A full history drops its oldest versions, however small.
inline constexpr auto kDropOldest = cluster::PlantedBug{1008};
/// A restore does not learn when hosts have received versions, and goes by the clocks of the writers.
inline constexpr auto kTrustWriters = cluster::PlantedBug{1009};
/// An imported file replaces the versions that the name has.
inline constexpr auto kImportOver = cluster::PlantedBug{1010};
/// A folder that becomes local by a rename gets its files without their bytes.
inline constexpr auto kEmptyLocalCopies = cluster::PlantedBug{1011};
/// A mount shows the removed folders that are kept for the local files of other hosts.
inline constexpr auto kShowRemovedFolders = cluster::PlantedBug{1020};
/// A mount shows none of them, although its host has files there.
inline constexpr auto kHideLocalFiles = cluster::PlantedBug{1021};
/// All mounts take the own files of the first host for theirs.
inline constexpr auto kMixOwnFiles = cluster::PlantedBug{1030};
/// The removal of a folder takes the own files of other hosts along.
inline constexpr auto kTakeOwnFiles = cluster::PlantedBug{1031};
/// Only the reads of the saving process count, and not those of its program.
inline constexpr auto kForgetPrograms = cluster::PlantedBug{1060};
/// A version that a save has removed unread comes back without its bytes.
inline constexpr auto kLoseUnread = cluster::PlantedBug{1061};
/// A chosen version does not say which versions were discarded for it.
inline constexpr auto kForgetChoices = cluster::PlantedBug{1062};
/// Programs go on while an instant is taken, and their open files are not published for it.
inline constexpr auto kSkipPause = cluster::PlantedBug{1070};
/// A snapshot reads each directory as it is at that moment.
inline constexpr auto kSnapshotLiveRows = cluster::PlantedBug{1071};

class MountBugs {
 public:
  /// A row to put afterwards, with its partition key. Its versions need new events.
  using Extra = std::pair<Bytes, RowPut>;

  explicit MountBugs(cluster::PlantedBug bug) : bug_(bug) {}
  std::optional<Extra> spoil(const Bytes& partition_key, std::vector<RowPut>* rows);
  /// Whether this put is reported as refused, although it was done.
  bool denies(const std::vector<RowPut>& rows) const;
  /// These two are for kTrustClocks.
  void saw(const Bytes& sort_key, const Row& row);
  void judge_by_clock(std::int64_t wall_ms, std::vector<RowPut>* rows);

 private:
  void spoil_file(Version* version) const;

  const cluster::PlantedBug bug_;
  std::map<Bytes, Version> last_;  // by sort key: the last version of a file that this mount has put
  std::map<Bytes, Extra> moved_;   // by the sort key of the old name: the put that discards the moved file
  std::map<Bytes, std::int64_t> ended_ms_;  // by sort key: the time of its last marker
};

}  // namespace kinfs::sim
