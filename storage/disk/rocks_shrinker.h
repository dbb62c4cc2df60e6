// Decides when the database gives the space of replaced and erased entries back.
//
// RocksDB compacts when enough new bytes have come. A removal has few bytes, and a full disk takes no others. So the
// shrinker estimates the stale bytes of each family, and begins a descent (rocks_descent.h) when they are worth it.
//
// Threading: the thread that writes; a descent has a thread of its own.
#pragma once

#include <rocksdb/db.h>
#include <rocksdb/write_batch.h>

#include <future>
#include <random>

#include "storage/disk/rocks_guard.h"
#include "storage/model/records.h"

namespace kinfs {

class RocksShrinker : private rocksdb::WriteBatch::Handler {
 public:
  /// All of them must outlive the shrinker.
  struct Parts {
    rocksdb::DB& db;
    std::vector<rocksdb::ColumnFamilyHandle*> families;  // as in OpenedDatabase
    RocksGuard& guard;
    Ballast& ballast;
    std::string path;
    std::function<void()> flush;    // begins to write all buffers to tables
    std::function<void()> changed;  // is called in the background, after each change of the tables
  };
  explicit RocksShrinker(Parts parts);
  ~RocksShrinker() override { stop(); }

  /// Call it before each write.
  void note(const rocksdb::WriteBatch& batch);
  /// Whether so much was written that tend() should not wait for its turn.
  bool has_fallen_behind() const { return busy_at_ > tended_at_; }
  /// Begins the work that is due. Call it about once a second, but not during a purge.
  void tend();
  /// Counts a write of rows into the reserve. With a history, removals would fill that before a descent frees anything.
  void charge(std::uint64_t bytes);
  /// Whether such writes have come too fast during a descent; see Reader::needs_pause().
  bool is_outrun() const;
  /// Interrupts the descent, and waits for it.
  void stop();

 private:
  using Clock = std::chrono::steady_clock;
  struct Ledger {
    rocksdb::ColumnFamilyHandle* family = nullptr;
    std::uint64_t stale_bytes = 0;  // since its last descent began
    bool may_have_more = true;      // from before the open, or because that descent did not end
    std::uint64_t retry_at_room = UINT64_MAX;
    Clock::time_point rests_until = {};
  };
  rocksdb::Status PutCF(std::uint32_t id, const rocksdb::Slice& key, const rocksdb::Slice&) override {
    return DeleteCF(id, key);
  }
  rocksdb::Status DeleteCF(std::uint32_t id, const rocksdb::Slice& key) override;
  rocksdb::Status MergeCF(std::uint32_t, const rocksdb::Slice&, const rocksdb::Slice&) override { return {}; }
  bool is_quiet() const;
  bool is_due(const Ledger& one, const StoreUsage& disk) const;
  void flush();
  void finish();

  const Parts parts_;
  std::vector<Ledger> ledgers_;
  std::minstd_rand random_;
  std::uint64_t logged_bytes_ = 0;  // since the last flush()
  Clock::time_point busy_at_, tended_at_, began_at_, charged_until_;
  std::size_t turn_ = 0;               // the family of the last descent
  std::uint64_t began_with_room_ = 0;  // Ballast::room() at its beginning
  std::atomic<bool> stops_ = false;
  std::future<rocksdb::Status> descent_;
};

}  // namespace kinfs
