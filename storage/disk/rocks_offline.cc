#include "storage/disk/rocks_offline.h"

#include <fcntl.h>
#include <fmt/format.h>
#include <rocksdb/db.h>
#include <rocksdb/env.h>
#include <sys/file.h>
#include <unistd.h>

#include <cerrno>
#include <cstring>

#include "storage/base/descriptor.h"
#include "storage/base/whole_file.h"
#include "storage/disk/rocks_hooks.h"
#include "storage/disk/rocks_options.h"
#include "storage/disk/rocks_patches.h"
#include "storage/disk/rocks_store.h"

namespace kinfs {
namespace {

/// Without a logger, RocksDB may make a file LOG.
class SilentLogger : public rocksdb::Logger {
 public:
  using Logger::Logv;
  void Logv(const char* /*format*/, va_list /*arguments*/) override {}
};

Result<void> check_offline_format(const std::string& path) {
  const auto file = path + "/FORMAT";
  if (::access(file.c_str(), R_OK) != 0 && errno == EACCES) {
    return fail(Errc::kAccess, fmt::format("cannot read {}: Permission denied; run this as root", path));
  }
  const auto text = read_whole_file(file, 64);
  if (!text) {
    return fail(Errc::kFormat, fmt::format("{} is not a data directory of kinfs: it has no readable file FORMAT. The "
                                           "usual ones are /var/lib/kinfs and ~/.local/share/kinfs",
                                           path));
  }
  for (int format = RocksStore::kOldestFormat; format <= RocksStore::kMarkFormat; ++format) {
    if (*text == fmt::format("kinfs data {}\n", format)) return {};
  }
  return fail(Errc::kFormat, file + " names an unknown format; use the version of kinfs that wrote it, or a later one");
}

class RocksOffline : public OfflineStore {
 public:
  explicit RocksOffline(std::string path) : path_(std::move(path)) {}
  ~RocksOffline() override {
    for (auto* family : families_) db_->DestroyColumnFamilyHandle(family);
  }
  Result<void> start();

  bool has_lost_writes() const override { return has_lost_writes_; }
  Result<NodeMeta> meta() const override { return read(kMeta, "node").and_then(decode_meta); }
  Result<Row> get(const RowKey& key) const override {
    const auto value = read(kRows, row_key_bytes(key));
    return !value && value.error().code == Errc::kNotFound ? Row{} : value.and_then(decode_row);
  }
  Result<PartitionStat> stat(VolumeId volume, ByteView partition_key) const override {
    const auto value = read(kStats, row_key_prefix(volume, partition_key));
    return !value && value.error().code == Errc::kNotFound ? PartitionStat{} : value.and_then(decode_stat);
  }
  Result<Bytes> get_block(const BlockKey& key) const override;
  bool each_row(ByteView prefix, const Visit& visit) const override;

 private:
  Result<Bytes> read(Family family, ByteView key) const;

  const std::string path_;
  Descriptor lock_;
  bool has_lost_writes_ = false;
  std::unique_ptr<rocksdb::DB> db_;
  std::vector<rocksdb::ColumnFamilyHandle*> families_;  // up to kMeta, then the default one
};

Result<void> RocksOffline::start() {
  lock_ = Descriptor(::open((path_ + "/LOCK").c_str(), O_RDONLY | O_CLOEXEC));
  if (lock_ && ::flock(lock_.get(), LOCK_SH | LOCK_NB) != 0 && errno == EWOULDBLOCK) {
    return fail(Errc::kBusy, path_ + " is in use; stop kinfsd first, or copy the files from a mount instead");
  }
  const auto database = path_ + "/db";
  has_lost_writes_ = has_cut_log(path_) || !ManifestMark(database, path_ + "/MARK").check();
  rocksdb::DBOptions options;
  options.info_log = std::make_shared<SilentLogger>();
  options.max_open_files = 128;
  // Else RocksDB would strike the logs from a manifest that names some, and abort because it may not write.
  options.track_and_verify_wals_in_manifest = true;
  options.wal_recovery_mode = rocksdb::WALRecoveryMode::kTolerateCorruptedTailRecords;
  std::vector<rocksdb::ColumnFamilyDescriptor> wanted(kMeta + 2);
  for (std::size_t i = 0; i <= kMeta; ++i) wanted[i].name = name_of(static_cast<Family>(i));
  wanted[kStats].options.merge_operator = std::make_shared<LatestChange>();
  rocksdb::DB* db = nullptr;
  auto status = rocksdb::DB::OpenForReadOnly(options, database, wanted, &families_, &db);
  if (!status.ok()) {
    has_lost_writes_ = true;
    options.paranoid_checks = false;
    options.wal_recovery_mode = rocksdb::WALRecoveryMode::kSkipAnyCorruptedRecords;
    status = rocksdb::DB::OpenForReadOnly(options, database, wanted, &families_, &db);
  }
  if (!status.ok()) {  // such a log is missing, so only the tables can be read
    options.best_efforts_recovery = true;
    status = rocksdb::DB::OpenForReadOnly(options, database, wanted, &families_, &db);
  }
  db_.reset(db);
  if (status.ok()) return {};
  return corrupt(fmt::format("cannot open the database in {} ({}); use the data directory of another host", path_,
                             status.ToString()));
}

Result<Bytes> RocksOffline::read(Family family, ByteView key) const {
  Bytes value;
  const auto status = db_->Get(rocksdb::ReadOptions(), families_[family], slice(key), &value);
  if (status.ok()) return value;
  return fail(status.IsNotFound() ? Errc::kNotFound : Errc::kCorrupt, path_ + ": " + status.ToString());
}

Result<Bytes> RocksOffline::get_block(const BlockKey& key) const {
  auto at = read(kBlocks, block_key_bytes(key)).and_then(decode_location);
  if (!at) return pass(std::move(at));
  // BlockFiles opens segments for writing, and repairs the newest one.
  const auto segment = fmt::format("{}/blocks/{:010}.blocks", path_, at->segment);
  const int fd = ::open(segment.c_str(), O_RDONLY | O_CLOEXEC);
  if (fd < 0) return corrupt(fmt::format("cannot open {}: {}", segment, std::strerror(errno)));
  Bytes bytes(std::min<std::size_t>(at->length, kMaxBlockBytes), '\0');
  const auto got = ::pread(fd, bytes.data(), bytes.size(), static_cast<off_t>(at->offset));
  ::close(fd);
  // RocksPatches notes damage in the directory that it is given, so it gets a path that is no directory.
  const RocksPatches patches(*db_, families_.back(), "/dev/null", {});
  if (got == std::ssize(bytes) && patches.apply(*at, key.hash, BlockRange{}, bytes) && sha256(bytes) == key.hash) {
    return bytes;
  }
  return corrupt(segment + " is damaged");
}

bool RocksOffline::each_row(ByteView prefix, const Visit& visit) const {
  const std::unique_ptr<rocksdb::Iterator> it(db_->NewIterator(iteration(), families_[kRows]));
  bool is_whole = true;
  for (it->Seek(slice(prefix)); it->Valid() && view(it->key()).starts_with(prefix); it->Next()) {
    const auto key = parse_row_key(view(it->key()));
    const auto row = decode_row(view(it->value()));
    is_whole &= key && row;
    if (key && row) visit(*key, *row);
  }
  return is_whole && it->status().ok();
}

}  // namespace

Result<std::unique_ptr<OfflineStore>> OfflineStore::open(const std::string& path) {
  if (auto known = check_offline_format(path); !known) return pass(std::move(known));
  auto store = std::make_unique<RocksOffline>(path);
  if (auto started = store->start(); !started) return pass(std::move(started));
  return store;
}

}  // namespace kinfs
