#include "storage/disk/rocks_descent.h"

#include <algorithm>
#include <thread>

#include "storage/disk/disk_room.h"
#include "storage/disk/rocks_guard.h"
#include "storage/disk/rocks_options.h"

namespace kinfs {
namespace {

constexpr std::uint64_t kStepBytes = 16 << 20;
constexpr std::chrono::milliseconds kPause(10);

// The keys after which this thread's compaction ends a table, ascending.
thread_local std::vector<std::string> table_ends;

class TableCutter : public rocksdb::SstPartitioner {
 public:
  const char* Name() const override { return "kinfs.TableCutter"; }
  rocksdb::PartitionerResult ShouldPartition(const rocksdb::PartitionerRequest& keys) override {
    const auto end = std::lower_bound(table_ends.begin(), table_ends.end(), view(*keys.prev_user_key));
    return end != table_ends.end() && *end < view(*keys.current_user_key) ? rocksdb::kRequired : rocksdb::kNotRequired;
  }
  bool CanDoTrivialMove(const rocksdb::Slice&, const rocksdb::Slice&) override { return true; }
};

class TableCutters : public rocksdb::SstPartitionerFactory {
 public:
  const char* Name() const override { return "kinfs.TableCutters"; }
  std::unique_ptr<rocksdb::SstPartitioner> CreatePartitioner(const rocksdb::SstPartitioner::Context&) const override {
    return std::make_unique<TableCutter>();
  }
};

class Descent {
 public:
  Descent(rocksdb::DB& db, rocksdb::ColumnFamilyHandle* family, Ballast& ballast, const std::atomic<bool>& stops,
          const std::function<void()>& changed)
      : db_(db), family_(family), ballast_(ballast), stops_(stops), changed_(changed) {}

  rocksdb::Status run() {
    while (!stops_ && is_busy()) std::this_thread::sleep_for(kPause);
    look();
    if (shape_.size > kStepBytes) {
      in_steps();
      if (!RocksGuard::is_refusal(status_)) return status_;
    }
    // Without the room for a step, this still succeeds if few entries are left.
    Tables all;
    for (int level = 0; level < last_level_; ++level) all.insert(all.end(), at(level).begin(), at(level).end());
    if (!all.empty()) merge(all, last_level_);
    return status_;
  }

 private:
  using Tables = std::vector<rocksdb::SstFileMetaData>;
  void look() { db_.GetColumnFamilyMetaData(family_, &shape_); }
  const Tables& at(int level) const { return shape_.levels[static_cast<std::size_t>(level)].files; }
  static std::uint64_t size_of(const Tables& tables) {
    std::uint64_t sum = 0;
    for (const auto& table : tables) sum += table.size;
    return sum;
  }
  /// `upper` are neighbours in one level below the first.
  Tables overlapping(const Tables& upper, int level) const {
    Tables out;
    std::ranges::copy_if(at(level), std::back_inserter(out), [&](const auto& table) {
      return table.largestkey >= upper.front().smallestkey && table.smallestkey <= upper.back().largestkey;
    });
    return out;
  }

  bool is_busy() {
    constexpr int kMostLooksAtFlush = 3000;  // a flush that has failed leaves its buffer
    std::uint64_t unflushed = 0;
    db_.GetAggregatedIntProperty(rocksdb::DB::Properties::kNumImmutableMemTable, &unflushed);
    if (unflushed != 0 && ++looks_ < kMostLooksAtFlush) return true;
    look();
    return std::ranges::any_of(shape_.levels, [](const auto& level) {
      return std::ranges::any_of(level.files, &rocksdb::SstFileMetaData::being_compacted);
    });
  }

  void in_steps() {
    // Tables of level 0 overlap, and cannot be cut in place. They go to an empty level 1, the oldest first.
    for (auto left = at(0); !left.empty() && empty_level(1, 2);) {
      Tables some;
      for (; !left.empty() && (some.empty() || size_of(some) + left.back().size <= kStepBytes); left.pop_back())
        some.push_back(left.back());
      merge(some, 1);
    }
    for (int from = 1, to = 2; to <= last_level_; ++to) {
      if (to == last_level_ || !at(to).empty()) empty_level(std::exchange(from, to), to);
    }
  }

  bool empty_level(int from, int to) {
    constexpr std::size_t kMostNewTables = 16;  // RocksDB delays writes at 20
    const auto most_new = at(0).size() + kMostNewTables;
    for (bool has_cut = false; status_.ok() && !at(from).empty();) {
      Tables some{at(from).front()};
      const auto lower = overlapping(some, to);
      has_cut = !has_cut && lower.size() > 1 && size_of(some) + size_of(lower) > kStepBytes;
      if (has_cut) {
        for (const auto& table : lower) table_ends.push_back(table.largestkey);
        merge(some, from);
        table_ends.clear();
        continue;
      }
      const auto bytes = [&] { return size_of(some) + size_of(overlapping(some, to)); };
      while (some.size() < at(from).size() && bytes() <= kStepBytes) some.push_back(at(from)[some.size()]);
      if (some.size() > 1 && bytes() > kStepBytes) some.pop_back();
      merge(some, to);
      if (status_.ok() && at(0).size() >= most_new) status_ = rocksdb::Status::Aborted();
    }
    return status_.ok();
  }

  /// RocksDB deletes no table that is younger than a running compaction, and a refused one runs for another second.
  /// Steps in that time would keep their inputs.
  void wait_for_other_compactions() const {
    constexpr int kMostLooks = 200;
    for (int looks = 0; looks < kMostLooks && !stops_ && usage_of_disk(db_.GetName()).full; ++looks) {
      std::uint64_t running = 0;
      db_.GetIntProperty(rocksdb::DB::Properties::kNumRunningCompactions, &running);
      if (running == 0) return;
      std::this_thread::sleep_for(kPause);
    }
  }

  /// RocksDB adds the tables that overlap with `tables`, down to `level`.
  void merge(const Tables& tables, int level) {
    std::vector<std::string> names;
    names.reserve(tables.size());
    for (const auto& table : tables) names.push_back(table.name);
    rocksdb::CompactionOptions options;
    options.compression = db_.GetOptions(family_).compression;
    options.output_file_size_limit = kStepBytes / 2;
    wait_for_other_compactions();
    RocksGuard::allow(&stops_);
    if (!stops_) ballast_.lend([&] { status_ = db_.CompactFiles(options, family_, names, level); });
    RocksGuard::allow(nullptr);
    if (stops_) status_ = rocksdb::Status::Aborted();
    changed_();
    look();
  }

  rocksdb::DB& db_;
  rocksdb::ColumnFamilyHandle* const family_;
  Ballast& ballast_;
  const std::atomic<bool>& stops_;
  const std::function<void()>& changed_;
  const int last_level_ = db_.NumberLevels(family_) - 1;
  rocksdb::ColumnFamilyMetaData shape_;
  rocksdb::Status status_;
  int looks_ = 0;
};

}  // namespace

std::shared_ptr<rocksdb::SstPartitionerFactory> descent_partitioner() { return std::make_shared<TableCutters>(); }

rocksdb::Status descend(rocksdb::DB& db, rocksdb::ColumnFamilyHandle* family, Ballast& ballast,
                        const std::atomic<bool>& stops, const std::function<void()>& changed) {
  // An option holds even if RocksDB cannot write its file of options.
  (void)db.SetOptions(family, {{"disable_auto_compactions", "true"}});
  auto status = Descent(db, family, ballast, stops, changed).run();
  if (!RocksGuard::is_refusal(status)) (void)db.SetOptions(family, {{"disable_auto_compactions", "false"}});
  return status;
}

}  // namespace kinfs
