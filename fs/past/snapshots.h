// Snapshots: named states of a folder, which stay until somebody removes them. It checks no permissions.
//
// A snapshot is made of ordinary rows, so the ring replicates and repairs it, and keeps its blocks. It has a *head* in
// kSnapshotsPartition, and records in a pool (snapshot_index.h). The directories above its folder have only their
// attributes, and the name that leads on. A local folder has its name, which leads to a directory without records.
//
// Other users need the last rights and place of a file (present.h), also when the history has let them go. So a second
// partition key has a pool's *ends*: the records by which its files have left their rows since, without contents. A
// kTrace says that a file has come to a row. The ends of a directory's own row are the versions before and after each
// change of its rights. Daemons put them (daemon/host/past/snapshot_care.h).
//
// Calls fail as those of Client do. Threading: inside the strand.
#pragma once

#include <functional>

#include "fs/past/folder.h"
#include "fs/past/snapshot_index.h"
#include "fs/rows/env.h"
#include "fs/rows/row_state.h"
#include "fs/settle/permission.h"

namespace kinfs::fs {

inline constexpr const char* kSnapshotsPartition = "snapshots";
inline constexpr std::string_view kEndsPrefix = "ends/";  // comes before the key of a pool, for its ends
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
  bool is_whole = false;  // else it is being made, or that was interrupted
  Bytes key;              // the sort key of its head: that of its pool, a slash and an id. In old data, the pool alone
  /// The local folders that it leaves out and its maker could see: their number, and the paths of the first ones.
  std::uint64_t local_count = 0;
  std::vector<std::string> local_folders;
  bool is_at_quorum = false;  // W owners had all of its rows before this one was put
  bool is_damaged = false;    // only in a checked list: a part of it is on no host
  Bytes root;                 // the sort key of the root of its index, once it is whole
  std::uint64_t serial = 0;   // greater than that of the earlier snapshots of its pool
  std::vector<std::string> awaited;  // the near hosts whose latest changes it may lack
  static constexpr int kFirstFields = 9;
  static auto fields(auto& v) {
    return std::tie(v.name, v.host, v.uid, v.time_ns, v.way, v.files, v.bytes, v.is_whole, v.key, v.local_count,
                    v.local_folders, v.is_at_quorum, v.is_damaged, v.root, v.serial, v.awaited);
  }
};

/// Returns the snapshot in a row of kSnapshotsPartition; nullopt if there is none. A removal wins over other versions.
std::optional<Snapshot> snapshot_in(const Row& head);
/// Returns the snapshots of one pool that `store` has, the newest first. Fails if one of their heads cannot be read.
Result<std::vector<Snapshot>> snapshots_in(const RowReader& store, const Bytes& pool);
inline Bytes ends_of(ByteView pool) { return Bytes(kEndsPrefix).append(pool); }

class Snapshots {
 public:
  Snapshots(Client& client, Env& env);

  /// Returns those of one volume, or of all, the oldest first. If hosts that were apart have used one name, the later
  /// ones get the names of siblings. `removed` gets the keys and roots of those whose removal some member
  /// may not have seen; part() reads these too, for as long as their rows are there.
  Task<Result<std::vector<Snapshot>>> list(std::optional<DirectoryId> top, std::vector<Snapshot>* removed = nullptr);
  /// Fails with kNotFound.
  Task<Result<Snapshot>> find(DirectoryId top, std::string name);
  /// Removes its head. A daemon removes the rows that no other snapshot has (daemon/host/past/snapshot_collector.h).
  Task<Result<Unit>> remove(Snapshot snapshot);
  using Ends = std::multimap<NamePlace, PastVersion>;
  Task<Result<Unit>> put_ends(const Bytes& pool, const Ends& ends);
  /// Returns a folder with the versions that `history` has in one row, and with the snapshot's ends there. It may lack
  /// the other rows. For an empty key it is `history`.
  Task<Result<FolderPtr>> with_ends(Bytes key, NamePlace place, FolderPtr history);
  /// kRoots: a near host must also reach the root of each tree of blocks, which is sent after its leaves.
  enum class Parts : std::uint8_t { kRows, kRoots };
  /// Whether this host can read all rows of a whole snapshot, whose head may have overtaken them. It may read all of
  /// them, until it has found them once. Calls for the same `parts` may share `found`, and then read less. Fails with
  /// kCorrupt for a part that all of its owners lack.
  using Found = std::map<Bytes, SeenMembers>;  // by pool
  Task<Result<bool>> has_arrived(Snapshot snapshot, Parts parts, Found* found);
  /// Makes gaps of the records that `is_meant` chooses, in all directories or in one. Returns their number.
  using Choice = std::function<bool(const DirectoryId& directory, const PastVersion& record)>;
  Task<Result<std::uint64_t>> forget(Bytes pool, Choice is_meant, std::optional<DirectoryId> only);

  /// Returns a directory, whose versions all count as live. Fails with kUnavailable unless all of them can be read.
  Task<Result<FolderPtr>> folder(Bytes key, DirectoryId id);
  /// The same with only the records that `is_wanted` chooses.
  using Filter = std::function<bool(const SnapshotMember& member)>;
  Task<Result<FolderPtr>> part(Bytes key, DirectoryId id, Filter is_wanted);
  /// Visits the records of a whole snapshot, but for those that `seen` has from earlier calls. `folder` is the path of
  /// the record's directory below the top of the volume; for the body of a linked file, it is that of one of its names.
  /// Gaps and the directories' own rows come too. Fails as folder() does; `seen` must not be used again then.
  using Visit = std::function<void(const std::string& folder, const DirectoryId& directory, const PastVersion& record)>;
  Task<Result<Unit>> each_version(Snapshot snapshot, SeenMembers* seen, Visit visit);
  /// See PastReader for these three.
  Task<Result<Entry>> whole(DirectoryId directory, PastVersion record);
  void refresh() { folders_.clear(); }
  void tick();

  // For those who make snapshots and remove their rows. Without a value, a row is removed. Puts are on disk at W.
  RowChange change_of(Bytes sort_key, const Row& before, Bytes value, std::optional<BlockTree> tree = {});
  Task<Result<Unit>> put(Bytes partition, std::vector<RowChange> changes);
  /// Fails with kRefused if that would bring a removed snapshot back.
  Task<Result<Unit>> put_head(Snapshot snapshot);
  /// Counts the puts that have reached fewer than W owners.
  std::uint64_t degraded_puts() const { return degraded_puts_; }
  Client& client() { return client_; }
  Env& env() { return env_; }

 private:
  Task<Result<SnapshotMembers>> members(Bytes key, Bytes prefix);
  Task<Result<Unit>> read_through(const Snapshot& snapshot, bool with_roots, SeenMembers* seen);

  Client& client_;
  Env& env_;
  SnapshotIndex index_;
  std::map<Bytes, Bytes> roots_;                                 // by Snapshot::key
  std::map<Bytes, std::pair<FolderPtr, std::int64_t>> folders_;  // each with the Env::mono_ms until which it counts
  std::int64_t used_ms_ = 0;                                     // when the index was last used
  std::set<std::pair<Bytes, Parts>> arrived_;
  std::uint64_t degraded_puts_ = 0;
};

}  // namespace kinfs::fs
