// Puts the ends of the files that snapshots have (fs/past/snapshots.h).
//
// An end is taken from the change of its row, so it needs no history. It waits in memory, and the snapshot may arrive
// later. So each host puts the ends that it finds missing, and looks once more when its history drops the record.
// Without its end, a file is shown to its owner alone.
//
// Threading: the thread of the node.
#pragma once

#include <deque>

#include "daemon/host/past/history.h"
#include "daemon/host/service.h"
#include "fs/past/snapshots.h"

namespace kinfs::daemon {

class SnapshotCare : public Service {
 public:
  /// All references must outlive it.
  SnapshotCare(History& history, Store& store, Client& client, fs::Env& env);
  ~SnapshotCare() override { history_.before_drop(nullptr); }

  void saving(const Batch& /*batch*/) override { unsaved_.clear(); }
  void changing(const RowKey& key, const Row& before, const Row& after) override;
  void saved(const Batch& batch) override;
  void tick() override;
  bool idle() const override { return !is_due(); }

 private:
  struct End {
    fs::DirectoryId directory{};
    fs::PastVersion record;
    std::int64_t due_ms = 0;
  };
  bool is_due() const;
  void note_head(const Bytes& key, const Row& row);
  bool take_dropped(const fs::DirectoryId& directory, const fs::PastVersion& record);
  std::int64_t due_ms_of(bool is_own) const;
  /// The work for one pool in one pass.
  struct Choice {
    fs::Snapshots::Ends unput;
    std::map<fs::NamePlace, std::vector<fs::PastVersion>> known;  // a name may have hundreds, and end as often
  };
  /// Returns the records and ends that a pool has of one row, with the unput ones.
  Result<std::vector<fs::PastVersion>*> known_at(const Bytes& pool, const fs::NamePlace& place, Choice* choice) const;
  /// Adds `end` to the unput ones if it tells a snapshot something new about one of its files.
  Result<void> choose(const Bytes& pool, const End& end, Choice* choice) const;
  Task<Result<Unit>> work();

  History& history_;
  Store& store_;
  Client& client_;
  fs::Env& env_;
  fs::Snapshots snapshots_{client_, env_};
  std::map<Bytes, std::set<Bytes>> pools_;  // each with the keys of its heads here, at least one
  std::vector<End> unsaved_;
  std::deque<End> ends_;
  struct {
    std::set<Bytes> pools;    // that are still to get
    std::ptrdiff_t ends = 0;  // so many of the first ends_, all in few puts
  } pass_;
  std::int64_t retry_ms_ = 0;  // 0 unless the last work has failed
  bool is_working_ = false;
};

}  // namespace kinfs::daemon
