// The rows of snapshots, and the index that says which of them each snapshot has.
//
// All snapshots that one host makes share the rows of one partition key, its *pool*. A pool has these sort keys:
//
//   directory name 0 event digest   a *record*: a packed PastVersion; the row's version names the same tree of blocks
//   "i" hash                        a packed IndexNode
//
// The index of a snapshot is the sorted list of its records, as a tree whose nodes are named by their hashes. The keys
// themselves decide where a node ends, so equal parts of two lists have equal nodes (a "prolly tree", as in Noms and
// Dolt). A further snapshot therefore adds only the records that have changed, and the nodes above them.
//
// In old data each snapshot is a pool of its own. It has no index and no digests. The sort key `directory` has the
// number of that directory's records instead, so that no reader takes a part for all.
//
// Threading: inside the strand.
#pragma once

#include <functional>
#include <memory>
#include <span>
#include <unordered_set>

#include "client/client.h"
#include "fs/past/records.h"
#include "storage/base/lru_map.h"

namespace kinfs::fs {

inline constexpr const char* kSnapshotPrefix = "snapshot/";  // of the partition key of each pool

Bytes pool_of_host(NodeId host);
/// Returns the pool of the snapshot with this Snapshot::key.
Bytes pool_of(ByteView snapshot);
/// Returns what the sort keys of all records of one row begin with.
Bytes prefix_in_snapshot(const NamePlace& place);
/// The same for one version.
Bytes prefix_in_snapshot(const DirectoryId& directory, const PastVersion& record);
/// Returns the version that counts in a row of a pool; null if the row is absent or removed. A removal never wins: it
/// is either garbage, or older than a snapshot that has needed the row again.
const Version* version_in_pool(const Row& row);
/// Returns the directory and the record in a row of a pool; nullopt if it has none.
std::optional<std::pair<DirectoryId, PastVersion>> record_in_snapshot(ByteView sort_key, const Row& row);
/// Returns the directory or the body of a linked file that a record leads to.
std::optional<DirectoryId> directory_below(const PastVersion& record);

/// One record of a snapshot.
struct SnapshotMember {
  Bytes key;    // its sort key
  Bytes below;  // if it leads to a directory: a hash of all records at and below that one
  std::string_view name() const;
  static auto fields(auto& v) { return std::tie(v.key, v.below); }
};
using SnapshotMembers = std::vector<SnapshotMember>;

struct IndexNode {
  std::uint8_t level = 0;
  SnapshotMembers entries;  // ascending. Above level 0: the last key and the hash of each child
  static auto fields(auto& v) { return std::tie(v.level, v.entries); }
};

/// Returns the sort keys and values of all nodes for `members`, which ascend. The root comes last.
std::vector<std::pair<Bytes, Bytes>> build_index(SnapshotMembers members);

/// The parts of snapshots that a walk has dealt with. A member that it has met in one snapshot stands for all that lies
/// below it in the next, so a walk through many snapshots costs about as much as their differences.
class SeenMembers {
 public:
  /// These return false for the second time.
  bool add(const SnapshotMember& member) {
    return hashes_.insert(std::hash<Bytes>()(member.key + member.below)).second;
  }
  bool add_root(const Bytes& root) { return root.empty() || add({root, {}}); }

 private:
  std::unordered_set<std::size_t> hashes_;
};

/// Calls fail as `scan` does.
class SnapshotIndex {
 public:
  /// Returns rows of volume home, as Client::scan.
  using Scan = std::function<Task<Result<RowPage>>(Bytes partition_key, Bytes from, ScanLimit limit)>;
  explicit SnapshotIndex(Scan scan) : scan_(std::move(scan)) {}
  /// Reads from `store`, which must outlive it. Its calls never wait; see at_once().
  explicit SnapshotIndex(const RowReader& store);

  /// Returns the members whose keys begin with `prefix`, ascending. `snapshot` and `root` are those of its head. Fails
  /// with kUnavailable if a part of the index is missing, and for a directory that a snapshot in old data lacks.
  /// With `nodes`, it passes over the nodes that have their sort keys there, and adds the others.
  Task<Result<SnapshotMembers>> members(Bytes snapshot, Bytes root, Bytes prefix, std::set<Bytes>* nodes = nullptr);
  /// Visits the rows of `wanted`, which must outlive the call. Returns whether it has found all of them.
  using Visit = std::function<void(const Bytes& sort_key, const Row& row)>;
  Task<Result<bool>> fetch(Bytes pool, std::span<const SnapshotMember> wanted, Visit visit);
  /// Frees the nodes in memory.
  void shrink() { nodes_ = {}; }

 private:
  using NodePtr = std::shared_ptr<const IndexNode>;
  Task<Result<NodePtr>> node(Bytes pool, Bytes key);
  Task<Result<SnapshotMembers>> counted_members(Bytes pool, Bytes prefix);

  Scan scan_;
  LruMap<Bytes, NodePtr> nodes_;  // by pool and sort key
};

/// The failure for a snapshot of which rows are missing.
tl::unexpected<Error> partial_snapshot();

/// Runs a task that never waits.
template <class T>
Result<T> at_once(Task<Result<T>> task) {
  Result<T> out = fail(Errc::kInternal, "a read of the own store has waited");
  spawn(std::move(task), [&out](Result<T> done) { out = std::move(done); });
  return out;
}

}  // namespace kinfs::fs
