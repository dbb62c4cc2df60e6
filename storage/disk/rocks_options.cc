#include "storage/disk/rocks_options.h"

#include <fcntl.h>
#include <linux/fs.h>
#include <rocksdb/cache.h>
#include <rocksdb/convenience.h>
#include <rocksdb/filter_policy.h>
#include <rocksdb/memtablerep.h>
#include <rocksdb/options.h>
#include <rocksdb/perf_level.h>
#include <rocksdb/slice_transform.h>
#include <rocksdb/table.h>
#include <sys/ioctl.h>
#include <unistd.h>

#include <algorithm>
#include <array>
#include <utility>

#include "storage/base/descriptor.h"
#include "storage/disk/damage.h"
#include "storage/disk/log_mark.h"
#include "storage/disk/log_padding.h"
#include "storage/disk/rocks_descent.h"
#include "storage/disk/rocks_hooks.h"

#if __has_include(<rocksdb/advanced_cache.h>)
#include <rocksdb/advanced_cache.h>  // defines Cache since RocksDB 8
#endif

namespace kinfs {
namespace {

constexpr std::array<const char*, kFamilies> kFamilyNames{"rows", "stats", "hints", "blocks", "meta", "refs", "sums"};

// A daemon stays well under 300 MiB: these buffers, and half as much again that RocksDB does not count.
constexpr std::size_t kWriteBufferBytes = 48 << 20;  // of all families
constexpr std::size_t kBlockCacheBytes = 48 << 20;   // index and filter blocks included
constexpr std::size_t kMaxLogBytes = 128 << 20;      // how much is replayed after kill -9 at most
constexpr long kLeastOpenTables = 256, kMostOpenTables = 2048;

rocksdb::DBOptions database_options(bool create) {
  rocksdb::DBOptions o;
  o.create_if_missing = create;
  o.create_missing_column_families = create;
  o.error_if_exists = false;
  o.paranoid_checks = true;
  // A record cut at the end of the log is a batch that was never confirmed.
  o.wal_recovery_mode = rocksdb::WALRecoveryMode::kTolerateCorruptedTailRecords;
  o.track_and_verify_wals_in_manifest = true;
  o.db_write_buffer_size = kWriteBufferBytes;
  o.max_total_wal_size = kMaxLogBytes;
  o.max_open_files = static_cast<int>(std::clamp(::sysconf(_SC_OPEN_MAX) / 8, kLeastOpenTables, kMostOpenTables));
  o.max_background_jobs = 2;
  // There is only one writer: support for several would only cost time.
  o.allow_concurrent_memtable_write = false;
  o.enable_write_thread_adaptive_yield = false;
  o.avoid_flush_during_shutdown = true;  // the log has it
  o.avoid_unnecessary_blocking_io = true;
  o.bytes_per_sync = 1 << 20;
  o.stats_dump_period_sec = 0;
  o.stats_persist_period_sec = 0;
  o.info_log_level = rocksdb::InfoLogLevel::WARN_LEVEL;
  o.keep_log_file_num = 2;
  o.max_log_file_size = 1 << 20;
  o.max_manifest_file_size = 4 << 20;  // it is hashed after each change of the tables (manifest_mark.h)
  return o;
}

rocksdb::ColumnFamilyOptions family_options(std::size_t family, const std::shared_ptr<rocksdb::Cache>& cache) {
  rocksdb::BlockBasedTableOptions table;
  table.block_cache = cache;
  table.cache_index_and_filter_blocks = true;
  table.pin_l0_filter_and_index_blocks_in_cache = true;
  table.filter_policy.reset(rocksdb::NewBloomFilterPolicy(10));
  table.optimize_filters_for_memory = true;
  // raw_table.h reads just this format and checksum, and no compression but LZ4.
  table.format_version = 5;
  table.checksum = rocksdb::kXXH3;
  if (family != kSums) {  // that family has a fixed size
    // Once indexes and filters outgrow the cache, a miss reads 4 KiB of them, and not megabytes.
    table.index_type = rocksdb::BlockBasedTableOptions::kTwoLevelIndexSearch;
    table.partition_filters = true;
  }
  rocksdb::ColumnFamilyOptions o;
  o.table_factory.reset(rocksdb::NewBlockBasedTableFactory(table));
  o.level_compaction_dynamic_level_bytes = true;
  // Each start and each rest writes small tables, and four of them rewrite the first level. At the usual 256 MiB, that
  // took seven seconds for each family of a large store.
  o.max_bytes_for_level_base = 16 << 20;
  o.target_file_size_base = 16 << 20;  // a full disk must have the room to rewrite two tables
  o.sst_partitioner_factory = descent_partitioner();
  o.level0_stop_writes_trigger = 1 << 20;  // a write must not wait for a compaction that has no room
  o.write_buffer_size = family == kRows ? 32 << 20 : 8 << 20;
  o.compression = rocksdb::kNoCompression;
  if (family == kRows) {
    const auto known = rocksdb::GetSupportedCompressions();
    if (std::find(known.begin(), known.end(), rocksdb::kLZ4Compression) != known.end()) {
      o.compression = rocksdb::kLZ4Compression;
    }
  }
  if (family == kRows || family == kHints || family == kBlocks) {
    // Each new file and block is looked for several times before it is there.
    o.memtable_whole_key_filtering = true;
    o.memtable_prefix_bloom_size_ratio = 0.01;
  }
  // A hint follows the last one for its host, which saves the search for its place.
  if (family == kHints) o.memtable_insert_with_hint_prefix_extractor.reset(rocksdb::NewFixedPrefixTransform(9));
  if (family == kSums) {
    // Each write changes some of the same few entries. They are updated in place, not kept until the next flush,
    // and found by a hash of the whole key. Only the start reads them all.
    o.inplace_update_support = true;
    o.inplace_update_num_locks = 1;
    o.prefix_extractor.reset(rocksdb::NewNoopTransform());
    o.memtable_factory.reset(rocksdb::NewHashLinkListRepFactory());
  }
  if (family == kStats) {
    o.merge_operator = std::make_shared<LatestChange>();
    // A directory that gets ten thousand files has ten thousand changes of its stat: a read must not merge them
    // all.
    o.max_successive_merges = 4;
  }
  return o;
}

rocksdb::Status open_with(const rocksdb::DBOptions& options, const std::string& folder, bool rewrites,
                          OpenedDatabase& out) {
  // One shard, because a block that is larger than its shard is read anew at each lookup. The tables of old
  // data have their whole index in one block. Only one thread serves reads, so more shards would gain nothing.
  const auto cache = rocksdb::NewLRUCache(kBlockCacheBytes, /*num_shard_bits=*/0);
  std::vector<rocksdb::ColumnFamilyDescriptor> wanted;
  for (std::size_t i = 0; i < kFamilies; ++i) wanted.emplace_back(kFamilyNames[i], family_options(i, cache));
  wanted.emplace_back(rocksdb::kDefaultColumnFamilyName, family_options(kMeta, cache));
  // Most entries of the past follow the last one of their kind, which saves the search for their place.
  wanted.back().options.memtable_insert_with_hint_prefix_extractor.reset(rocksdb::NewFixedPrefixTransform(1));
  for (auto& family : wanted) family.options.disable_auto_compactions = !rewrites;
  rocksdb::DB* db = nullptr;
  out.families.clear();
  const auto status = rocksdb::DB::Open(options, folder, wanted, &out.families, &db);
  out.db.reset(db);
  return status;
}

/// New files in `folder` get no access times, where the file system has that flag. A read from the kernel's cache would
/// write such a time, and wake a disk that sleeps.
void keep_no_access_times(const std::string& folder) {
  const Descriptor opened(::open(folder.c_str(), O_RDONLY | O_DIRECTORY | O_CLOEXEC));
  int flags = 0;
  if (::ioctl(opened.get(), FS_IOC_GETFLAGS, &flags) != 0 || (flags & FS_NOATIME_FL) != 0) return;
  flags |= FS_NOATIME_FL;
  (void)::ioctl(opened.get(), FS_IOC_SETFLAGS, &flags);
}

}  // namespace

const char* name_of(Family family) { return kFamilyNames[family]; }

rocksdb::ReadOptions iteration() {
  rocksdb::ReadOptions options;
  options.ignore_range_deletions = true;
  return options;
}

void empty_cache(const rocksdb::DB& db) {
  db.GetOptions().table_factory->GetOptions<rocksdb::BlockBasedTableOptions>()->block_cache->EraseUnRefEntries();
}

rocksdb::Status create_database(const std::string& folder, OpenedDatabase& out) {
  auto options = database_options(/*create=*/true);
  options.error_if_exists = true;
  return open_with(options, folder, /*rewrites=*/true, out);
}

rocksdb::Status open_database(const std::string& path, bool create, DatabaseHooks hooks, OpenedDatabase& out) {
  rocksdb::SetPerfLevel(rocksdb::PerfLevel::kDisable);  // of this thread: it would count each comparison of keys
  auto options = database_options(create);
  options.listeners = std::move(hooks.listeners);
  options.env = hooks.env;
  options.wal_filter = hooks.log_filter;
  // Readable parts of a damaged database are served. RocksDB refuses writes once it has to rewrite a damaged part.
  const bool rewrites = noted_damage(path).empty();
  remove_log_padding(path + "/db");
  keep_no_access_times(path + "/db");
  auto status = open_with(options, path + "/db", rewrites, out);
  // The next attempt shows whether a log is damaged.
  if (!status.IsCorruption() || create) return status;
  if ((!hooks.cuts_synced_writes && has_synced_writes_behind_damage(path)) || !keep_damaged_log(path)) return status;
  options.wal_recovery_mode = rocksdb::WALRecoveryMode::kPointInTimeRecovery;
  // RocksDB before 7.9 may list a log that it has removed as of no more use, and then miss it (its issue 10892). A log
  // that is really lost is like one that was cut: the caller takes the writes at its end for missing.
  options.track_and_verify_wals_in_manifest = false;
  if (auto again = open_with(options, path + "/db", rewrites, out); again.ok()) return again;
  forget_damaged_log(path);
  return status;
}

}  // namespace kinfs
