#include "storage/disk/rocks_offline.h"
#include "storage/disk/data_directory.h"

#include <fcntl.h>
#include <fmt/format.h>
#include <sys/file.h>
#include <unistd.h>

#include <cerrno>

#include "storage/base/descriptor.h"
#include "storage/base/whole_file.h"
#include "storage/disk/block_files.h"
#include "storage/disk/rocks_index.h"
#include "storage/disk/rocks_options.h"
#include "storage/disk/rocks_patches.h"
#include "storage/disk/rocks_store.h"
#include "storage/disk/row_audit.h"

namespace kinfs {
namespace {

Result<void> check_offline_format(const std::string& path) {
  const auto file = path + "/FORMAT";
  if (::access(file.c_str(), R_OK) != 0 && errno == EACCES) {
    return fail(Errc::kAccess, fmt::format("cannot read {}: Permission denied; run this as root", path));
  }
  if (!read_whole_file(file, 64)) {
    return fail(Errc::kFormat, fmt::format("{} is not a data directory of kinfs: it has no readable file FORMAT. The "
                                           "usual ones are /var/lib/kinfs and ~/.local/share/kinfs",
                                           path));
  }
  return stored_format(path).map([](std::uint32_t /*format*/) {});
}

std::pair<Row, Trust> decode_found_row(ByteView value, Trust trust) {
  auto row = decode_row(value);
  return row && trust != Trust::kDamaged ? std::pair(std::move(*row), trust) : std::pair(Row{}, Trust::kDamaged);
}

class RocksOffline : public OfflineStore {
 public:
  RocksOffline(std::string path, Descriptor lock, RawFiles files)
      : path_(std::move(path)), lock_(std::move(lock)), files_(std::move(files)) {}

  const RawFiles& files() const override { return files_; }
  Result<NodeMeta> meta() const override { return read(RawFamily::kMeta, kMetaKey).and_then(decode_meta); }
  bool has_latest_meta() const override {
    return !files_.has_lost_writes() && read(RawFamily::kMeta, kMetaKey, Trust::kSound).has_value();
  }
  std::pair<Row, Trust> get(const RowKey& key) const override;
  Result<PartitionStat> stat(VolumeId volume, ByteView partition_key) const override {
    const auto value = read(RawFamily::kStats, row_key_prefix(volume, partition_key));
    return !value && value.error().code == Errc::kNotFound ? PartitionStat{} : value.and_then(decode_stat);
  }
  Result<Bytes> get_block(const BlockKey& key) const override;
  Result<Bytes> block_at(const BlockLocation& at, const Digest256& hash) const override;
  bool each_row(ByteView prefix, const Visit& visit) const override;
  bool each_stored_row(ByteView prefix, const RawFiles::Visit& visit) const override;

 private:
  Result<Bytes> read(RawFamily family, ByteView key, Trust worst = Trust::kDoubtful) const;

  const std::string path_;
  const Descriptor lock_;
  const RawFiles files_;
  const RowAudit audit_{files_};
};

Result<Bytes> RocksOffline::read(RawFamily family, ByteView key, Trust worst) const {
  std::optional<Bytes> out;
  const bool is_whole = files_.find(family, key, [&](ByteView, ByteView value, Trust trust) {
    if (trust <= worst) out = value;
  });
  if (out) return std::move(*out);
  return is_whole ? fail(Errc::kNotFound, path_ + " has no such entry") : corrupt(path_ + " has a damaged database");
}

std::pair<Row, Trust> RocksOffline::get(const RowKey& key) const {
  std::optional<std::pair<Row, Trust>> out;
  const auto at = row_key_bytes(key);
  const bool is_whole = files_.find(RawFamily::kRows, at, [&](ByteView, ByteView value, Trust trust) {
    out = decode_found_row(value, audit_.trust_of(at, trust));
  });
  if (out) return std::move(*out);
  const bool is_absent = audit_.trust_of(at, is_whole ? Trust::kSound : Trust::kDoubtful) == Trust::kSound;
  return {Row{}, is_absent ? Trust::kSound : Trust::kDamaged};
}

/// The hash checks all, so even damaged entries are worth a try.
Result<Bytes> RocksOffline::get_block(const BlockKey& key) const {
  const auto by_entry = [&](RawFamily family, ByteView name) {
    const auto at = read(family, name, Trust::kDamaged).and_then(decode_location);
    return at ? block_at(*at, key.hash) : tl::unexpected(at.error());
  };
  const auto name = block_key_bytes(key);
  auto bytes = by_entry(RawFamily::kBlocks, name);
  if (bytes) return bytes;
  auto spare = by_entry(RawFamily::kPast, RocksIndex::spare_key(name));
  return std::move(spare ? spare : bytes);
}

Result<Bytes> RocksOffline::block_at(const BlockLocation& at, const Digest256& hash) const {
  // BlockFiles opens segments for writing, and repairs the newest one.
  const auto segment = BlockFiles::path_of(path_ + "/blocks", at.segment);
  auto bytes = read_what_is_left(segment, at.offset, std::min<std::size_t>(at.length, kMaxBlockBytes));
  if (bytes && at.patch != 0) {
    std::vector<Bytes> records;
    files_.scan(RawFamily::kPast, RocksPatches::prefix_of(at),
                [&](ByteView, ByteView value, Trust) { records.emplace_back(value); });
    RocksPatches::apply(records, hash, {}, *bytes);
  }
  if (bytes && sha256(*bytes) != hash) return corrupt(segment + " is damaged");
  return bytes;
}

bool RocksOffline::each_stored_row(ByteView prefix, const RawFiles::Visit& visit) const {
  bool has_damaged = false;
  const bool is_whole = files_.scan(RawFamily::kRows, prefix, [&](ByteView key, ByteView value, Trust trust) {
    has_damaged |= trust == Trust::kDamaged;
    visit(key, value, audit_.trust_of(key, trust));
  });
  return !has_damaged && audit_.is_whole(prefix, is_whole);
}

bool RocksOffline::each_row(ByteView prefix, const Visit& visit) const {
  bool is_decoded = true;
  const bool is_whole = each_stored_row(prefix, [&](ByteView at, ByteView value, Trust said) {
    const auto key = parse_row_key(at);
    const auto [row, trust] = decode_found_row(value, said);
    is_decoded &= key && trust != Trust::kDamaged;
    if (key) visit(*key, row, trust);
  });
  return is_whole && is_decoded;
}

Result<std::unique_ptr<OfflineStore>> open_offline(const std::string& path, Descriptor lock, LogEnd end) {
  auto files = RawFiles::open(path, end);
  if (!files) return pass(std::move(files));
  return std::make_unique<RocksOffline>(path, std::move(lock), std::move(*files));
}

}  // namespace

Result<std::unique_ptr<OfflineStore>> OfflineStore::open(const std::string& path, LogEnd end) {
  if (auto known = check_offline_format(path); !known) return pass(std::move(known));
  Descriptor lock(::open((path + "/LOCK").c_str(), O_RDONLY | O_CLOEXEC));
  if (lock && ::flock(lock.get(), LOCK_SH | LOCK_NB) != 0 && errno == EWOULDBLOCK)
    return fail(Errc::kBusy, path + " is in use; stop kinfsd first, or copy the files from a mount instead");
  return open_offline(path, std::move(lock), end);
}

Result<std::unique_ptr<OfflineStore>> OfflineStore::open_claimed(const std::string& path, LogEnd end) {
  return open_offline(path, Descriptor(), end);
}

}  // namespace kinfs
