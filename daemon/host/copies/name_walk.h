// Lists the files of all volumes, with their snapshots and this host's local folders, and then the keys on this host.
// A file with several names comes once, and so does a record that several snapshots share: under the newest one.
// Rows are read from the own store where it has them, and else from the cluster.
//
// A walk for a user begins at one directory, and has only the live files that this user can find by listing. Their
// paths begin at that directory.
//
// Threading: the thread of the host.
#pragma once

#include "cluster/client/client.h"
#include "daemon/host/copies/census.h"
#include "fs/format/entry.h"
#include "fs/past/snapshots.h"
#include "fs/rows/env.h"
#include "fs/settle/settle.pb.h"

namespace kinfs::daemon {

class NameWalk {
 public:
  using Visit = std::function<void(CountedFile file, const RowKey& row, const Version& version, Census::Rows rows)>;
  struct Parts {
    CopySources own;
    Result<const CopySources*> local;  // null if this host has no local folders
    Client& client;
    fs::Env& env;
    std::optional<settle::UserCount> for_user = {};
    bool is_of_mounts = false;  // only the shared files that a mount of this host shows, under the names that it shows
  };
  /// See CountRequest for `path`. The walk notes its progress in `report`, and the places that it leaves out.
  NameWalk(Parts parts, const std::string& path, CountReport& report, Visit visit);
  NameWalk(const NameWalk&) = delete;  // its index refers to it
  NameWalk& operator=(const NameWalk&) = delete;

  /// Reads one page of rows. Call nothing else until it has ended.
  Task<Unit> step();
  bool is_done() const { return has_begun_ && left_.empty() && key_partition_ == kPartitions; }
  /// Whether `path` exists, or may lie in a place that was left out.
  bool has_found() const { return has_found_; }
  /// The top directories of the local folders that it has entered.
  const std::set<fs::DirectoryId>& local_tops() const { return local_tops_; }

 private:
  struct Folder {
    fs::DirectoryId id{};
    std::string path;       // without a slash at the end
    std::shared_ptr<const fs::Snapshot> snapshot = {};
    std::string link = {};  // set for the body of a linked file: its name in `path`
    Bytes from = {};
    bool is_one_row = false;  // only the row at `from` is wanted
    fs::SnapshotMembers unread = {};  // of a snapshot's folder that has been begun
  };
  struct Page {
    RowPage rows;
    Census::Rows origin = Census::Rows::kHere;
  };
  Task<Unit> begin();
  Task<Page> read(Bytes partition, Bytes from, std::size_t rows, std::string path);
  void begin_for_user();
  Task<bool> may_list(Folder folder);
  Task<Unit> read_folder(Folder folder);
  Task<Result<RowPage>> read_pool(Bytes pool, Bytes from, ScanLimit limit);
  Task<Unit> read_past_folder(Folder folder);
  Task<Unit> read_holders(Folder folder);
  void read_keys();
  void take_row(const Folder& folder, const RowKey& key, const Row& row, Census::Rows origin);
  bool enter(const Folder& parent, const std::string& name, const fs::Entry& entry);
  void push(Folder folder);
  bool goes_by_names() const { return parts_.for_user && !parts_.for_user->names().empty(); }
  bool is_wanted(const std::string& path);
  void leave_out(const std::string& path, const Error& error);

  Parts parts_;
  std::optional<std::string> wanted_;
  CountReport& report_;
  const Visit visit_;
  std::vector<Folder> left_;
  std::map<const fs::Snapshot*, std::set<fs::DirectoryId>> seen_;
  fs::SnapshotIndex index_{std::bind_front(&NameWalk::read_pool, this)};
  std::map<Bytes, fs::SeenMembers> counted_;  // by pool
  std::set<fs::DirectoryId> local_tops_;
  std::uint16_t key_partition_ = 0;
  Bytes after_key_;
  bool has_begun_ = false, has_found_ = false, is_degraded_ = false;
};

}  // namespace kinfs::daemon
