// Snapshots: named states of a folder, which stay until somebody removes them. It checks no permissions.
//
// A snapshot is made of ordinary rows, so the ring replicates and repairs it, and keeps its blocks. It has a row in
// kSnapshotsPartition, and a partition key of its own with these sort keys:
//
//   directory                the number of the directory's records; without it, a reader could take a part for all
//   directory name 0 event   a packed PastVersion; the row's version names the same tree of blocks
//
// The directories above its folder have only their attributes, and the name that leads on. A local folder
// has its name, which leads to a directory without records.
//
// Other users need the last rights and place of a file (present.h), also when the history has let them go. So a
// second partition key has the snapshot's *ends*: the records by which its files have left
// their rows since, without contents, under sort keys of the second form. A kTrace says that a file has come to a row.
// The ends of a directory's own row are the versions before and after each change of its rights.
// Daemons put them (daemon/host/past/snapshot_care.h).
//
// Calls fail as those of Client do. Threading: inside the strand.
#pragma once

#include <functional>

#include "fs/past/folder.h"
#include "fs/rows/env.h"
#include "fs/rows/row_state.h"
#include "fs/settle/permission.h"

namespace kinfs::fs {

inline constexpr const char* kSnapshotsPartition = "snapshots";
inline constexpr const char* kSnapshotPrefix = "snapshot/";  // of the partition key of each
inline constexpr std::string_view kEndsPrefix = "ends/";     // comes before that key, for the snapshot's ends
/// A name with so many ends gets no more, and none of them counts.
inline constexpr std::size_t kMostEndsOfName = 512;

/// Takes the place of the figures of another user's snapshot.
inline constexpr std::uint64_t kUntold = UINT64_MAX;

struct Snapshot {
  std::string name, host;
  std::uint32_t uid = 0;  // of its maker
  std::int64_t time_ns = 0;
  std::vector<DirectoryName> way;  // as in MassChange
  std::uint64_t files = 0, bytes = 0;
  bool is_whole = false;  // else it is being made or removed, or that was interrupted
  Bytes key;              // its partition key, and its sort key in kSnapshotsPartition
  /// The local folders that it leaves out and its maker could see: their number, and the paths of the first ones.
  std::uint64_t local_count = 0;
  std::vector<std::string> local_folders;
  bool is_at_quorum = false;  // W owners had all of its rows before this one was put
  bool is_damaged = false;    // only in a checked list: a part of it is on no host
  static constexpr int kFirstFields = 9;
  static auto fields(auto& v) {
    return std::tie(v.name, v.host, v.uid, v.time_ns, v.way, v.files, v.bytes, v.is_whole, v.key, v.local_count,
                    v.local_folders, v.is_at_quorum, v.is_damaged);
  }
};

/// Returns the directory and the record in a row of a snapshot's own partition; nullopt if it has none.
std::optional<std::pair<DirectoryId, PastVersion>> record_in_snapshot(ByteView sort_key, const Row& row);

/// Returns what the sort keys of all records of one row begin with.
Bytes prefix_in_snapshot(const NamePlace& place);
inline Bytes ends_of(ByteView snapshot) { return Bytes(kEndsPrefix).append(snapshot); }

class Snapshots {
 public:
  Snapshots(Client& client, Env& env) : client_(client), env_(env) {}

  /// Returns those of one volume, or of all, the oldest first. If hosts that were apart have used one name, the later
  /// ones get the names of siblings.
  Task<Result<std::vector<Snapshot>>> list(std::optional<DirectoryId> top);
  /// Fails with kNotFound.
  Task<Result<Snapshot>> find(DirectoryId top, std::string name);
  /// Takes `name`, `uid` and `way` from `snapshot`, and returns it whole. It is on disk at W then.
  /// Its figures leave out the folders that `maker` may not list.
  Task<Result<Snapshot>> create(Snapshot snapshot, settle::User maker);
  Task<Result<Unit>> remove(Snapshot snapshot);
  /// Removes the records and the ends of the snapshot with this partition key, but not its head.
  Task<Result<Unit>> remove_rows(Bytes key);
  using Ends = std::multimap<NamePlace, PastVersion>;
  Task<Result<Unit>> put_ends(const Bytes& key, const Ends& ends);
  /// Returns a folder with the versions that `history` has in one row, and with the snapshot's ends there. It may lack
  /// the other rows. For an empty key it is `history`.
  Task<Result<FolderPtr>> with_ends(Bytes key, NamePlace place, FolderPtr history);
  /// kRoots: a near host must also reach the root of each tree of blocks, which is sent after its leaves.
  enum class Parts : std::uint8_t { kRows, kRoots };
  /// Whether this host can read all rows of a whole snapshot, whose head may have overtaken them. It may read all of
  /// them, until it has found them once. Fails with kCorrupt for a part that all of its owners lack.
  Task<Result<bool>> has_arrived(Snapshot snapshot, Parts parts);
  /// Makes gaps of the records that `is_meant` chooses, in all directories or in one. Returns their number.
  using Choice = std::function<bool(const DirectoryId& directory, const PastVersion& record)>;
  Task<Result<std::uint64_t>> forget(Bytes key, Choice is_meant, std::optional<DirectoryId> only);

  /// Returns a directory, whose versions all count as live. Fails with kUnavailable unless all of them can be read.
  Task<Result<FolderPtr>> folder(Bytes key, DirectoryId id);
  /// See PastReader for these three.
  Task<Result<Entry>> whole(DirectoryId directory, PastVersion record);
  void refresh() { folders_.clear(); }
  void tick();

 private:
  struct Walk;
  /// Without a value, the row is removed.
  RowChange change_of(Bytes sort_key, const Row& before, Bytes value, std::optional<BlockTree> tree = {});
  Task<Result<Unit>> put(Bytes partition, std::vector<RowChange> changes);
  Task<Result<Unit>> put_head(Bytes key, Bytes value);
  using Rewrite = std::function<std::optional<Bytes>(const Bytes& sort_key, const Row& row)>;
  Task<Result<std::uint64_t>> rewrite(Bytes key, Bytes prefix, Rewrite value_of);
  static void note_local(Walk& walk, const NamePlace& name);
  void take_row(Walk& walk, const NamePlace& place, const Row& row, const PartitionStat& stat);
  Task<Result<Unit>> take_directory(Walk& walk, DirectoryId id);
  Task<Result<Unit>> read_through(const Snapshot& snapshot, bool with_roots);

  Client& client_;
  Env& env_;
  std::map<Bytes, std::pair<FolderPtr, std::int64_t>> folders_;  // each with the Env::mono_ms until which it counts
  std::set<std::pair<Bytes, Parts>> arrived_;
  std::uint64_t degraded_puts_ = 0;
};

}  // namespace kinfs::fs
