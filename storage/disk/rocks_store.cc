// See rocks_store.h. What RocksDB says is turned into our words here.
#include "storage/disk/rocks_store.h"

#include <fmt/format.h>
#include <rocksdb/db.h>
#include <rocksdb/options.h>
#include <rocksdb/write_batch.h>
#include <sys/stat.h>

#include <algorithm>
#include <array>
#include <atomic>
#include <cerrno>
#include <mutex>
#include <set>

#include "storage/disk/block_files.h"
#include "storage/disk/checkpoint.h"
#include "storage/disk/damage.h"
#include "storage/disk/data_directory.h"
#include "storage/disk/disk_room.h"
#include "storage/disk/freed_blocks.h"
#include "storage/disk/log_mark.h"
#include "storage/disk/manifest_mark.h"
#include "storage/disk/rocks_block_reader.h"
#include "storage/disk/rocks_errors.h"
#include "storage/disk/rocks_hints.h"
#include "storage/disk/rocks_hooks.h"
#include "storage/disk/rocks_index.h"
#include "storage/disk/rocks_items.h"
#include "storage/disk/rocks_marks.h"
#include "storage/disk/rocks_meta.h"
#include "storage/disk/rocks_options.h"
#include "storage/disk/rocks_order.h"
#include "storage/disk/rocks_past.h"
#include "storage/disk/rocks_patches.h"
#include "storage/disk/rocks_purge.h"
#include "storage/disk/rocks_refs.h"
#include "storage/disk/rocks_rows.h"
#include "storage/disk/rocks_shrinker.h"
#include "storage/disk/rocks_usage.h"
#include "storage/model/block_patch.h"
#include "storage/model/record_codec.h"

namespace kinfs {
namespace {

using rocksdb::Slice;

constexpr std::size_t kUsualBatchBytes = 1000;  // one row and what goes with it
constexpr const char* kFrozenWords = "it is making a backup or a snapshot; wait until that has ended";

class Rocks : public Store {
 public:
  explicit Rocks(DataDirectory directory) : directory_(std::move(directory)) {}
  ~Rocks() override;
  Result<void> start(bool cuts_synced_writes);
  Result<void> mark_what_was_cut();

  Result<Row> get(const RowKey& key) const override;
  Result<RowPage> scan(VolumeId volume, ByteView partition_key, ByteView from, ScanLimit limit) const override {
    return rows_->scan(volume, partition_key, from, limit);
  }
  Result<PartitionStat> stat(VolumeId volume, ByteView partition_key) const override;
  std::unique_ptr<const RowReader> freeze_rows() const override { return rows_->freeze(); }
  Result<std::vector<Hint>> hints(NodeId target, std::uint64_t after, std::size_t limit) const override {
    return hints_->hints(target, after, limit);
  }
  Result<std::vector<BlockHint>> block_hints(NodeId target, std::uint64_t after, std::size_t limit) const override {
    return hints_->block_hints(target, after, limit);
  }
  bool has_hint(NodeId target, const RowKey& key) const override {
    return hints_->hint_sequence(HintKind::kRow, target, row_key_bytes(key)).value_or(1) != 0;
  }
  Result<std::uint64_t> hint_sequence(NodeId target, const BlockKey& key) const override {
    return hints_->hint_sequence(HintKind::kBlock, target, block_key_bytes(key));
  }
  std::uint64_t hint_count(NodeId target) const override { return hints_->hint_count(target); }
  std::vector<NodeId> hint_targets() const override { return hints_->hint_targets(); }
  Result<std::uint64_t> last_hint_sequence() const override { return hints_->last_hint_sequence(); }
  Result<std::optional<NodeMeta>> meta() const override { return read_meta(meta_reader()); }
  Result<SharedBytes> get_block(const BlockKey& key) const override;
  Result<SharedBytes> read_block(const BlockKey& key, BlockRange range) const override;
  SharedBytes patch_of(const BlockKey& key) const override;
  bool takes_patch(const BlockKey& key, ByteView patch, Checksum sum) const override;
  std::vector<MarkedBlock> marked(BlockMark mark, std::uint64_t before_at) const override {
    return marks_->marked(mark, before_at);
  }
  Result<bool> has_block(const BlockKey& key) const override;
  Result<ItemPage> items(ItemKind kind, std::uint16_t partition, ByteView after, std::size_t limit,
                         const LeafSet& leaves) const override;
  ItemSum sum(ItemKind kind, std::uint16_t partition) const override { return items_->sum(kind, partition); }
  LeafSums leaf_sums(ItemKind kind, std::uint16_t p) const override { return items_->leaf_sums(kind, p); }
  Result<TreeRefPage> tree_refs(ByteView prefix, ByteView after, std::size_t limit) const override;
  Result<PastEntries> past(ByteView prefix, ByteView from, ScanLimit limit) const override {
    return past_table_->read(prefix, from, limit);
  }
  StoreUsage usage() const override;
  bool needs_pause() const override { return shrinker_->is_outrun(); }
  void forget_cached() const override {
    items_->forget_seen();
    empty_cache(*db_);
  }
  Result<void> apply(const Batch& batch) override;
  Result<void> put_block(const BlockKey& key, const SharedBytes& bytes, std::uint64_t put_at, Checksum sum) override;
  Result<void> put_patch(const BlockKey& key, const SharedBytes& patch, std::uint64_t put_at, Checksum sum) override;
  Result<void> sync() override;
  Purge purge(PurgeOf what) override;
  std::vector<std::string> purge_obstacles() const override;
  void tend() override;
  void release_memory() override;
  std::uint64_t written() const override { return db_->GetLatestSequenceNumber(); }
  bool must_be_reopened() const override { return must_be_reopened_ && has_room_to_go_on(); }
  Result<std::uint64_t> forget_lost_blocks() override;

 private:
  const std::string& path() const { return directory_.path(); }
  /// Returns the value of a key; nullopt if there is none.
  Result<std::optional<Bytes>> read(Family family, ByteView key) const;
  ReadMetaKey meta_reader() const { return std::bind_front(&Rocks::read, this, kMeta); }
  Result<std::optional<BlockLocation>> location_of(const BlockKey& key) const;
  Result<BlockLocation> find_block(const BlockKey& key) const;
  void write_failed(const rocksdb::Status& status);
  void flush();
  void shrink();
  Result<void> take_room(std::uint64_t bytes, bool frees);
  Result<void> resume();
  Result<void> check_log();
  Result<void> sync_files();
  bool has_room_to_go_on() const;
  Result<void> write(rocksdb::WriteBatch& batch, bool frees, const SumChanges& sums = {}, bool drops_checkpoint = true);
  Result<void> write_aside(rocksdb::WriteBatch& out) { return write(out, false, {}, /*drops_checkpoint=*/false); }

  Result<void> erase_blocks(rocksdb::WriteBatch& out, const std::vector<BlockKey>& keys, SumChanges& sums,
                            std::vector<BlockLocation>& freed) const;
  /// `out` erases or replaces the index entries `gone`. Returns the places that no block needs any more.
  std::vector<BlockLocation> release(rocksdb::WriteBatch& out, const RocksMarks::Entries& gone) const;
  Result<void> append_block(const BlockKey& key, ByteView bytes, const std::optional<BlockLocation>& damaged,
                            std::uint64_t put_at);
  std::optional<BlockLocation> borrow_place(const Digest256& hash, ByteView bytes) const;
  Result<void> enter_block(rocksdb::WriteBatch& out, const BlockKey& key, BlockLocation at, ByteView bytes,
                           std::uint64_t put_at);
  Result<void> renew_block(const BlockKey& key, BlockLocation at, std::uint64_t put_at);
  Result<void> move_block(const BlockKey& key, const std::optional<BlockKey>& base);

  DataDirectory directory_;
  mutable Ballast ballast_{path()};
  const std::shared_ptr<RocksGuard> guard_ = std::make_shared<RocksGuard>(path(), ballast_);
  std::unique_ptr<rocksdb::DB> db_;
  std::array<rocksdb::ColumnFamilyHandle*, kFamilies> families_{};
  rocksdb::ColumnFamilyHandle* past_ = nullptr;
  std::unique_ptr<BlockFiles> blocks_;
  std::unique_ptr<LogUpToLostBlock> log_filter_;
  std::unique_ptr<RocksRows> rows_;
  std::unique_ptr<RocksItems> items_;
  std::unique_ptr<RocksHints> hints_;
  std::unique_ptr<RocksIndex> index_;
  std::unique_ptr<RocksPatches> patches_;
  std::unique_ptr<RocksMarks> marks_;
  std::unique_ptr<RocksPast> past_table_;
  bool lacks_holes_ = false;
  std::unique_ptr<RocksPageSums> page_sums_;
  std::unique_ptr<RocksBlockReader> reader_;
  // Held while RocksDB writes, and guards these fields.
  std::mutex log_mutex_;
  bool must_resume_ = false;  // after a failed write, RocksDB refuses writes until Resume()
  bool log_failed_ = false;   // a write to the log has failed: a sync of that log would end the process
  std::atomic<bool> must_be_reopened_ = false;  // Resume() cannot help
  std::mutex sync_mutex_;                       // held during a sync; taken before the others
  Result<void> last_sync_;

  LogMark log_mark_;
  DiskRoom room_;
  std::optional<RocksPurge> purge_;
  std::optional<RocksShrinker> shrinker_;

  mutable FreedBlocks freed_;  // the next sync() frees these
};

Rocks::~Rocks() {
  if (db_) log_mark_.save(path());
  shrinker_.reset();
  purge_.reset();
  for (auto* family : families_) {
    if (family != nullptr) db_->DestroyColumnFamilyHandle(family);
  }
  if (past_ != nullptr) db_->DestroyColumnFamilyHandle(past_);
  db_.reset();
}

Result<void> Rocks::start(bool cuts_synced_writes) {
  const std::string db_path = path() + "/db";
  const std::string blocks_path = path() + "/blocks";
  if (directory_.fresh()) {
    for (const std::string& made : {db_path, blocks_path}) {
      if (::mkdir(made.c_str(), 0700) != 0 && errno != EEXIST) {
        return fail(errno == ENOSPC ? Errc::kNoSpace : Errc::kIo, "cannot create " + made);
      }
    }
  }
  // Check the blocks first: opening the database changes its files, and a refusal must change nothing.
  struct stat st {};
  if (::stat(blocks_path.c_str(), &st) != 0) {
    return fail(Errc::kCorrupt, fmt::format("{} is missing: the blocks of this host are lost. Nothing was deleted. Put "
                                            "it back. If that cannot be: {}",
                                            blocks_path, kBeginEmpty));
  }
  auto blocks = BlockFiles::open(blocks_path);
  if (!blocks) return pass(std::move(blocks));
  blocks_ = std::move(*blocks);
  finish_replacing(path());
  const auto mark = std::make_shared<ManifestMark>(db_path, path() + "/MARK");
  if (auto ok = mark->check(); !ok) return ok;
  OpenedDatabase opened;
  log_filter_ = std::make_unique<LogUpToLostBlock>(*blocks_);
  DatabaseHooks hooks{
      {std::make_shared<MarkKeeper>(mark, path()), std::make_shared<BlocksBeforeTables>(*blocks_), guard_},
      log_filter_.get(),
      guard_->env(),
      cuts_synced_writes};
  const auto status = open_database(path(), directory_.fresh(), std::move(hooks), opened);
  if (!status.ok()) {
    Error error = error_of(status, path());
    // Missing files, or files that name other families, are damage too: FORMAT says that they were complete.
    if (status.IsInvalidArgument() || status.IsPathNotFound() || status.IsNotFound()) {
      error = error_of(rocksdb::Status::Corruption(status.ToString()), path());
    }
    return tl::unexpected<Error>(std::move(error));
  }
  db_ = std::move(opened.db);
  std::copy_n(opened.families.begin(), static_cast<std::size_t>(kFamilies), families_.begin());
  past_ = opened.families.back();
  rows_ = std::make_unique<RocksRows>(RocksRows::Tables{*db_, families_[kRows], families_[kStats], path()});
  items_ =
      std::make_unique<RocksItems>(*db_, RocksItems::Families{families_[kRows], families_[kBlocks], families_[kSums]});
  if (const auto started = items_->start(); !started.ok()) write_failed(started);
  hints_ = std::make_unique<RocksHints>(*db_, families_[kHints], path());
  const auto index = [this](const BlockKey& key) { return location_of(key); };
  patches_ = std::make_unique<RocksPatches>(*db_, past_, path(), index);
  page_sums_ = std::make_unique<RocksPageSums>(*db_, past_);
  reader_ = std::make_unique<RocksBlockReader>(*blocks_, *patches_, *page_sums_);
  marks_ = std::make_unique<RocksMarks>(*db_, past_, index);
  past_table_ = std::make_unique<RocksPast>(*db_, past_, *blocks_, path());
  const auto record = meta().value_or(std::nullopt).value_or(NodeMeta{});
  index_ = std::make_unique<RocksIndex>(*db_, opened.families, record.boot);
  lacks_holes_ = lacks_holes(blocks_path);
  shrinker_.emplace(RocksShrinker::Parts{*db_, opened.families, *guard_, ballast_, path(), [this] { flush(); },
                                         [mark] { mark->renew(); }});
  mark->renew();
  if (auto ok = mark_what_was_cut(); !ok) return ok;
  return directory_.commit().map([this] { ballast_.refill(); });
}

/// Updates the node's record after a log was cut: other hosts may rely on the lost batches.
Result<void> Rocks::mark_what_was_cut() {
  if (!has_cut_log(path()) && !log_filter_->has_cut()) return {};
  auto known = meta();
  if (!known) return pass(std::move(known));
  const auto write_marks = [this](rocksdb::WriteBatch& out) { return write(out, /*frees=*/true); };
  if (auto ok = has_cut_log(path()) ? index_->after_cut_log(write_marks) : Result<void>(); !ok) return ok;
  if (*known) {
    std::set<std::uint16_t> all;
    for (std::uint16_t p = 0; p < kPartitions; ++p) all.insert(p);
    Batch batch;
    if (has_cut_log(path())) batch.put_past.emplace_back(kLossKey, "");
    (**known).run.clear();  // this disk does not have all that the last run wrote
    batch.meta = has_cut_log(path()) ? after_damage(std::move(**known), all) : std::move(**known);
    if (auto ok = apply(batch); !ok) return ok;
    if (auto ok = sync(); !ok) return ok;
  }
  forget_cut_log(path());
  return {};
}

std::vector<std::string> Rocks::purge_obstacles() const {
  auto out = damage_left(path());
  if (!RocksPurge::has_room(*db_, usage())) out.emplace_back("its disk is too full; free some space there");
  if (rows_->has_frozen_copies()) out.emplace_back(kFrozenWords);
  return out;
}

Store::Purge Rocks::purge(PurgeOf what) {
  purge_.reset();
  const std::lock_guard lock(log_mutex_);
  if (must_resume_ || log_failed_ || !RocksPurge::has_room(*db_, usage()))
    return [] { return std::optional<Result<void>>(fail(Errc::kNoSpace, "the disk is too full")); };
  if (rows_->has_frozen_copies()) return [] { return std::optional<Result<void>>(fail(Errc::kBusy, kFrozenWords)); };
  shrinker_->stop();
  RocksPurge::Parts parts{*db_, {families_.begin(), families_.end()}, *blocks_, *patches_, path()};
  parts.families.push_back(past_);
  parts.move = std::bind_front(&Rocks::move_block, this);
  parts.write = [this](rocksdb::WriteBatch& out) { return write(out, /*frees=*/true, {}, /*drops_checkpoint=*/false); };
  parts.sync = [this] { return sync(); };
  purge_.emplace(std::move(parts), what);
  return [this] { return purge_->go_on(); };
}

/// The block keeps its age and its marks, so nothing above the store notices.
Result<void> Rocks::move_block(const BlockKey& key, const std::optional<BlockKey>& base) {
  const auto old = find_block(key);
  auto bytes = read_block(key, {});
  if (!old || !bytes) return tl::unexpected(old ? bytes.error() : old.error());
  if (auto ok = room_.take(path(), (*bytes)->size(), kBlockReserves); !ok) return ok;
  rocksdb::WriteBatch out;
  const auto freed = release(out, {{key, *old}});
  const auto of_base = base ? read_block(*base, {}).value_or(nullptr) : nullptr;
  const auto patch = of_base ? make_patch(base->hash, *of_base, **bytes) : nullptr;
  const auto group = patch ? location_of(*base).value_or(std::nullopt) : std::nullopt;
  const auto patched =
      group && !group->has_place_of(*old) ? patches_->add(out, *group, key.hash, *patch) : std::nullopt;
  auto at = patched ? Result<BlockLocation>(*patched) : blocks_->append(**bytes);
  if (!at) return pass(std::move(at));
  std::tie(at->put_at, at->first_put_at, at->anchors) = std::tie(old->put_at, old->first_put_at, old->anchors);
  index_->put(out, key, *at);
  RocksMarks::add(out, past_, key, *at);
  return write_aside(out).map([&] { freed_.add(freed); });
}

void Rocks::tend() {
  log_mark_.save(path());
  if (const std::lock_guard lock(log_mutex_); !must_resume_) ballast_.refill();
  if (index_->lacks_spares() && !usage().full) index_->retry(std::bind_front(&Rocks::write_aside, this));
  rocksdb::WriteBatch sums;
  page_sums_->put_learned(sums, [this](const BlockKey& key) { return find_block(key).has_value(); });
  if (sums.Count() != 0 && !usage().full) (void)write_aside(sums);
  shrink();
}

void Rocks::shrink() {
  if (!purge_ || purge_->has_ended()) shrinker_->tend();
}

void Rocks::release_memory() {
  forget_cached();
  page_sums_->forget();
  if (!usage().full) flush();
}

void Rocks::flush() {
  const std::lock_guard lock(log_mutex_);
  if (must_resume_ || log_failed_) return;
  std::vector all(families_.begin(), families_.end());
  all.push_back(past_);
  rocksdb::FlushOptions options;
  options.wait = false;
  options.allow_write_stall = true;  // or the call would wait
  (void)db_->Flush(options, all);    // the next write reports a failure
}

// --- Reading ---

Result<std::optional<Bytes>> Rocks::read(Family family, ByteView key) const {
  rocksdb::PinnableSlice value;
  const auto status = db_->Get(rocksdb::ReadOptions(), families_[family], slice(key), &value);
  if (status.IsNotFound()) return std::nullopt;
  if (!status.ok()) return rocks_fail(status, path());
  return value.ToString();
}

Result<Row> Rocks::get(const RowKey& key) const {
  rocksdb::PinnableSlice value;
  const Bytes at = row_key_bytes(key);
  if (const auto known = items_->seen(at)) return *known ? decode_row(**known) : Row{};
  const auto writes = items_->writes();
  const auto status = db_->Get(rocksdb::ReadOptions(), families_[kRows], slice(at), &value);
  if (status.IsNotFound()) {
    items_->saw(at, std::nullopt, writes);
    return Row{};
  }
  if (!status.ok()) return rocks_fail(status, path());
  items_->saw(at, view(value), writes);
  return decode_row(view(value));
}

Result<PartitionStat> Rocks::stat(VolumeId volume, ByteView partition_key) const {
  auto value = read(kStats, row_key_prefix(volume, partition_key));
  if (!value) return pass(std::move(value));
  return *value ? decode_stat(**value) : PartitionStat{};
}

Result<std::optional<BlockLocation>> Rocks::location_of(const BlockKey& key) const {
  auto value = read(kBlocks, block_key_bytes(key));
  if (!value) return pass(std::move(value));
  if (!*value) return std::nullopt;
  auto at = decode_location(**value);
  if (!at) return pass(std::move(at));
  return *at;
}

Result<BlockLocation> Rocks::find_block(const BlockKey& key) const {
  auto at = location_of(key);
  if (!at) return pass(std::move(at));
  if (!*at) return fail(Errc::kNotFound, fmt::format("block {} is not here", to_hex(bytes_view(key.hash))));
  return **at;
}

Result<SharedBytes> Rocks::get_block(const BlockKey& key) const {
  return find_block(key).and_then([&](const BlockLocation& at) { return reader_->whole(at, key); });
}

Result<SharedBytes> Rocks::read_block(const BlockKey& key, BlockRange range) const {
  return find_block(key).and_then([&](const BlockLocation& at) { return reader_->part(at, key, range); });
}

bool Rocks::takes_patch(const BlockKey& key, ByteView patch, Checksum sum) const {
  const auto parsed = BlockPatch::parse(patch);
  const auto base = parsed.and_then([&](const BlockPatch& one) { return find_block(one.base_of(key)); });
  rocksdb::WriteBatch unused;  // a block that cannot stay a patch needs all of its base
  const bool stays_patch = base && !find_block(key) && patches_->add(unused, *base, key.hash, patch);
  return (stays_patch && reader_->sums_after(*base, key, *parsed, sum)) || Reader::takes_patch(key, patch, sum);
}

SharedBytes Rocks::patch_of(const BlockKey& key) const {
  const auto at = find_block(key);
  return at ? patches_->patch_at(*at) : nullptr;
}

Result<bool> Rocks::has_block(const BlockKey& key) const {
  auto at = location_of(key);
  if (!at) return pass(std::move(at));
  if (!*at) return false;
  if (blocks_->appended(**at)) return true;
  const auto bytes = reader_->whole(**at, key);
  if (!bytes && bytes.error().code != Errc::kCorrupt) return tl::unexpected<Error>(bytes.error());
  return bytes.has_value();
}

Result<ItemPage> Rocks::items(ItemKind kind, std::uint16_t partition, ByteView after, std::size_t limit,
                              const LeafSet& leaves) const {
  ItemPage page;
  const auto status = items_->items(kind, partition, after, limit, leaves, page);
  if (!status.ok()) return rocks_fail(status, path());
  return page;
}

Result<TreeRefPage> Rocks::tree_refs(ByteView prefix, ByteView after, std::size_t limit) const {
  return read_refs(*db_, {families_[kRefs], families_[kMeta]}, path(), prefix, after, limit);
}

StoreUsage Rocks::usage() const {
  auto usage = usage_with_room(path(), *db_, ballast_);
  db_->GetIntProperty(families_[kRows], rocksdb::DB::Properties::kEstimateNumKeys, &usage.rows_estimate);
  usage.block_bytes = blocks_->bytes();
  usage.lacks_holes = lacks_holes_;
  usage.lacks_spares = index_->lacks_spares();
  freed_.complete(usage);
  return usage;
}

// --- Writing ---

/// Notes a failed write. With nothing buffered, Resume() would continue with the failed log, which ends the
/// process. So the database must then be reopened.
void Rocks::write_failed(const rocksdb::Status& status) {
  must_resume_ = true;
  if (!status.IsIOError()) return;  // the write did not reach the log
  log_failed_ = true;
  const auto has_buffered = [this](auto* family) {
    std::uint64_t entries = 0;
    return db_->GetIntProperty(family, rocksdb::DB::Properties::kNumEntriesActiveMemTable, &entries) && entries != 0;
  };
  if (std::none_of(families_.begin(), families_.end(), has_buffered)) must_be_reopened_ = true;
}

/// Makes RocksDB take writes again after a failed one. Called with log_mutex_ held.
Result<void> Rocks::resume() {
  if (!must_resume_) return {};
  if (must_be_reopened_) return fail(Errc::kIo, path() + ": its database takes no writes until it is opened again");
  if (const auto status = db_->Resume(); !status.ok()) {
    if (status.severity() >= rocksdb::Status::Severity::kFatalError) must_be_reopened_ = true;
    return write_fail(status, path());
  }
  must_resume_ = log_failed_ = false;
  return {};
}

/// Whether Resume() has the space to flush all buffers. A disk that kinfs itself has filled has more than this
/// left.
bool Rocks::has_room_to_go_on() const {
  const auto room = usage();
  return room.free_bytes >= reserve_of(room.total_bytes) / 2;
}

/// Checks that the log can be synced. Fails with kBusy if it cannot be synced now.
Result<void> Rocks::check_log() {
  const std::lock_guard lock(log_mutex_);
  if (!log_failed_) return {};
  if (!has_room_to_go_on()) return fail(Errc::kBusy, path() + ": its disk is full");
  auto ok = resume();
  return ok ? ok : fail(Errc::kBusy, ok.error().text);
}

/// Batches that free space, and the node's record, may use the reserve. They leave half of the ballast to the descent.
Result<void> Rocks::take_room(std::uint64_t bytes, bool frees) {
  const auto buffered = !frees && room_.is_short() ? buffered_bytes(*db_) : 0;
  if (auto ok = room_.take(path(), bytes, 1, buffered + ballast_.missing_bytes()); ok || !frees) return ok;
  if (const std::lock_guard lock(log_mutex_); must_resume_) ballast_.make_room(UINT64_MAX, Ballast::Spend::kAll);
  if (ballast_.make_room(bytes + Ballast::kSlackBytes, Ballast::Spend::kHalf)) return {};
  return room_.take(path(), bytes, 0);
}

Result<void> Rocks::write(rocksdb::WriteBatch& batch, bool frees, const SumChanges& sums, bool drops_checkpoint) {
  if (drops_checkpoint) past_table_->drop_checkpoint(batch);
  const auto leaves = items_->add_to(batch, sums);
  if (auto ok = take_room(batch.GetDataSize(), frees); !ok) return ok;
  if (shrinker_->has_fallen_behind()) shrink();
  shrinker_->note(batch);
  const std::lock_guard lock(log_mutex_);
  if (auto ok = resume(); !ok) return ok;
  if (const auto status = db_->Write(rocksdb::WriteOptions(), &batch); !status.ok()) {
    write_failed(status);
    return write_fail(status, path());
  }
  items_->written(leaves);
  if (drops_checkpoint) past_table_->checkpoint_dropped();
  return {};
}

Result<void> Rocks::apply(const Batch& batch) {
  if (batch.empty()) return {};
  if (auto ok = check_batch(batch); !ok) return ok;
  rocksdb::WriteBatch out(kUsualBatchBytes);
  if (!batch.rows.empty()) index_->repeat_spares(out);
  SumChanges sums;
  for (const auto& [key, row] : batch.rows) {
    const Bytes at = row_key_bytes(key);
    const auto digest = item_digest(at, row);
    items_->note_row(sums, at, digest);
    out.Put(families_[kRows], at, encode_stored_row(row, digest));
    if (key.sort_key.empty()) continue;
    const Slice prefix(at.data(), at.size() - key.sort_key.size());
    out.Merge(families_[kStats], prefix, encode_stat(stat_of(row)));
  }
  for (const RowKey& key : batch.erase_rows) {
    const Bytes at = row_key_bytes(key);
    items_->note_row(sums, at, std::nullopt);
    out.Delete(families_[kRows], at);
  }
  for (const auto& [leaf, more] : batch.sum_corrections) sums.add(leaf, more);
  std::vector<BlockLocation> freed;
  if (auto ok = erase_blocks(out, batch.erase_blocks, sums, freed); !ok) return ok;
  RocksHints::Changes changes;
  if (auto ok = hints_->gather_hints(out, batch, changes); !ok) return ok;
  write_refs(batch, {families_[kRefs], families_[kMeta]}, out);
  past_table_->add(out, batch);
  if (batch.meta) {
    index_->seal(out, batch.meta->boot, std::bind_front(&Rocks::write_aside, this));
    write_meta(*batch.meta, meta_reader(), families_[kMeta], out);
  }
  const bool frees =
      batch.makes_room() || batch.is_promised || (!room_.take(path(), 0, kBlockReserves) && shrinks_rows(batch, *this));
  const bool is_in_reserve = frees && !batch.rows.empty() && !room_.take(path(), 0, 1);
  // A removal without its history comes even before a descent.
  if (is_in_reserve && out.GetDataSize() <= 4 * kUsualBatchBytes)
    ballast_.make_room(out.GetDataSize() + kUsualBatchBytes + Ballast::kSlackBytes, Ballast::Spend::kAll);
  if (auto ok = write(out, frees, sums, ends_checkpoint(batch)); !ok) return ok;
  if (is_in_reserve) shrinker_->charge(out.GetDataSize());
  hints_->note_hints(batch, changes);
  freed_.add(freed);
  return {};
}

Result<void> Rocks::erase_blocks(rocksdb::WriteBatch& out, const std::vector<BlockKey>& keys, SumChanges& sums,
                                 std::vector<BlockLocation>& freed) const {
  std::map<BlockKey, BlockLocation> gone;
  for (const auto& key : keys) {
    auto at = location_of(key);
    if (!at) return pass(std::move(at));
    if (!*at) continue;
    index_->erase(out, key);
    page_sums_->erase(out, key);
    RocksItems::note_block(sums, block_key_bytes(key), true, false);
    gone.emplace(key, **at);
  }
  freed = release(out, gone);
  return {};
}

std::vector<BlockLocation> Rocks::release(rocksdb::WriteBatch& out, const RocksMarks::Entries& gone) const {
  marks_->drop(out, gone);
  std::vector<BlockLocation> unused;
  for (auto& stem : patches_->release(out, gone)) {
    if (!marks_->is_place_used(stem, gone)) unused.push_back(std::move(stem.at));
  }
  return unused;
}

Result<void> Rocks::renew_block(const BlockKey& key, BlockLocation at, std::uint64_t put_at) {
  if (at.put_at == 0 || at.put_at >= put_at) return {};
  at.put_at = put_at;
  rocksdb::WriteBatch out;
  index_->put(out, key, at);
  return write(out, false);
}

Result<void> Rocks::put_block(const BlockKey& key, const SharedBytes& bytes, std::uint64_t put_at, Checksum sum) {
  if (auto ok = check_block(key, bytes, sum); !ok) return ok;
  // A block that is already here is read first: if it is damaged, this put repairs it.
  auto known = location_of(key);
  if (!known) return pass(std::move(known));
  if (*known && reader_->whole(**known, key)) return renew_block(key, **known, put_at);
  return append_block(key, *bytes, *known, put_at);
}

Result<void> Rocks::put_patch(const BlockKey& key, const SharedBytes& patch, std::uint64_t put_at, Checksum sum) {
  if (auto ok = check_block_key(key); !ok) return ok;
  const auto parsed = BlockPatch::parse(*patch);
  if (!parsed) return fail(Errc::kInvalid, parsed.error().text);
  auto known = location_of(key);
  if (!known) return pass(std::move(known));
  if (*known && reader_->whole(**known, key)) return renew_block(key, **known, put_at);
  const auto base = find_block(parsed->base_of(key));
  auto pages = base ? reader_->sums_after(*base, key, *parsed, sum) : std::nullopt;
  rocksdb::WriteBatch out;
  auto at = *known || !base ? std::nullopt : patches_->add(out, *base, key.hash, *patch);
  if (!pages || !at) {
    auto bytes = base.and_then([&](const BlockLocation& of) { return reader_->unchecked(of, parsed->base(), {}); });
    if (bytes) parsed->apply(*bytes);
    // This one comparison checks the patch, and all that the block takes from its base.
    if (!bytes || !has_hash(*bytes, key.hash, sum)) {
      const auto name = to_hex(bytes_view(key.hash));
      if (get_block(parsed->base_of(key))) return fail(Errc::kInvalid, "a patch does not lead to block " + name);
      return fail(Errc::kNotFound, "the base of block " + name + " is missing or damaged: the whole block is needed");
    }
    if (!at) return append_block(key, *bytes, *known, put_at);
    pages = PageSums::of(*bytes);
  }
  if (auto ok = room_.take(path(), patch->size(), kBlockReserves); !ok) return ok;
  at->put_at = put_at;
  if (auto ok = enter_block(out, key, *at, {}, is_marked_as_patch(parsed->size()) ? put_at : 0); !ok) return ok;
  SumChanges sums;
  RocksItems::note_block(sums, block_key_bytes(key), false, true);
  page_sums_->patched(parsed->base_of(key), key, std::move(*pages));
  return write(out, false, sums);
}

/// Returns the place of an equal block whose bytes are sound. A patch is passed over: it would keep what its file had
/// before.
std::optional<BlockLocation> Rocks::borrow_place(const Digest256& hash, ByteView bytes) const {
  for (const auto& twin : marked(mark_of(hash), UINT64_MAX)) {
    const auto at = find_block(twin.key);
    if (!at || at->patch != 0 || twin.key.hash != hash || blocks_->read_unchecked(*at, hash, {}) != bytes) continue;
    return BlockLocation{.segment = at->segment, .offset = at->offset, .length = at->length, .is_borrowed = true};
  }
  return std::nullopt;
}

/// Adds the index entry `at` to `out`, with the marks of the hash and of `bytes` unless `put_at` is 0.
Result<void> Rocks::enter_block(rocksdb::WriteBatch& out, const BlockKey& key, BlockLocation at, ByteView bytes,
                                std::uint64_t put_at) {
  at.first_put_at = put_at;
  at.anchors.clear();
  if (at.first_put_at != 0) at.anchors = outer_anchors(bytes);
  if (at.patch == 0) index_->note_new(out, key);
  index_->put(out, key, at);
  RocksMarks::add(out, past_, key, at);
  return {};
}

/// Stores `bytes`, which match the key, in a segment. `damaged`: the entry that the block has so far.
Result<void> Rocks::append_block(const BlockKey& key, ByteView bytes, const std::optional<BlockLocation>& damaged,
                                 std::uint64_t put_at) {
  if (auto ok = room_.take(path(), bytes.size(), kBlockReserves); !ok) return ok;
  {
    // Do not append a block whose entry cannot be written: repeated attempts would fill the disk.
    const std::lock_guard lock(log_mutex_);
    if (auto ok = resume(); !ok) return ok;
  }
  // Only its marks keep a borrowed place from being freed.
  const auto borrowed = put_at != 0 ? borrow_place(key.hash, bytes) : std::nullopt;
  auto at = borrowed ? Result<BlockLocation>(*borrowed) : blocks_->append(bytes);
  if (!at) return pass(std::move(at));
  at->put_at = damaged && damaged->put_at == 0 ? 0 : put_at;
  rocksdb::WriteBatch out;
  auto freed = damaged ? release(out, {{key, *damaged}}) : std::vector<BlockLocation>();
  std::erase_if(freed,
                [&at](const BlockLocation& place) { return place.has_place_of(*at); });  // a read has failed once
  if (auto ok = enter_block(out, key, *at, bytes, put_at); !ok) return ok;
  page_sums_->put(out, key, PageSums::of(bytes));
  SumChanges sums;
  RocksItems::note_block(sums, block_key_bytes(key), damaged.has_value(), true);
  if (auto ok = write(out, false, sums); !ok) return ok;
  freed_.add(freed);
  return {};
}

/// The kernel reports a failure only once, perhaps to a purge. So the node's sync waits for that outcome.
Result<void> Rocks::sync() {
  const std::lock_guard one_at_a_time(sync_mutex_);
  if (last_sync_ || last_sync_.error().code == Errc::kBusy) last_sync_ = sync_files();
  if (!last_sync_ && last_sync_.error().code != Errc::kBusy) must_be_reopened_ = true;
  return last_sync_;
}

Result<void> Rocks::sync_files() {
  if (auto ok = check_log(); !ok) return ok;
  auto freed = freed_.take();
  const auto sequence = written();
  // Blocks first: an entry in the log must not come to the disk before what it points to.
  if (auto ok = blocks_->sync(); !ok) return ok;
  if (auto ok = check_log(); !ok) {  // the sync may have taken long
    freed_.add(freed);
    return ok;
  }
  if (const auto status = db_->SyncWAL(); !status.ok()) return write_fail(status, path());
  log_mark_.synced(sequence);
  // No entry points to these blocks any more, even after a power cut.
  if (!freed.empty() && !blocks_->sync_mark()) freed_.add(std::exchange(freed, {}));
  freed_.free(std::move(freed), *blocks_, path());
  return {};
}

Result<std::uint64_t> Rocks::forget_lost_blocks() {
  if (blocks_->was_all_synced() && past_table_->has_checkpoint_of_blocks()) return 0;
  blocks_->doubt_cache();
  const std::unique_ptr<rocksdb::Iterator> it(db_->NewIterator(iteration(), families_[kBlocks]));
  rocksdb::WriteBatch lost;
  SumChanges sums;
  std::map<BlockKey, BlockLocation> gone;
  std::set<std::pair<std::uint32_t, std::uint64_t>> good_stems;  // one look serves for all blocks of a group
  std::vector<BlockFiles::Extent> there;
  for (it->SeekToFirst(); it->Valid(); it->Next()) {
    const auto key = parse_block_key(view(it->key()));
    const auto at = decode_location(view(it->value()));
    if (!key || !at || !blocks_->in_doubt(*at)) continue;
    if (at->patch != 0) {
      if (good_stems.contains({at->segment, at->offset})) continue;
      if (const auto stem = patches_->stem_of(*at); stem && blocks_->read(*at, *stem)) {
        good_stems.emplace(at->segment, at->offset);
        there.emplace_back(*at);
        continue;
      }
    }
    const auto bytes = reader_->whole(*at, *key);
    if (bytes || bytes.error().code != Errc::kCorrupt) {
      there.emplace_back(*at);
      continue;
    }
    index_->erase(lost, *key);
    page_sums_->erase(lost, *key);
    RocksItems::note_block(sums, Bytes(view(it->key())), true, false);
    gone.emplace(*key, *at);
  }
  if (!it->status().ok()) return rocks_fail(it->status(), path());
  (void)release(lost, gone);  // the places are freed below
  if (auto ok = gone.empty() ? Result<void>() : write(lost, true, sums); !ok) return pass(std::move(ok));
  if (damage_left(path()).empty() && sync() && blocks_->sync_mark()) blocks_->free_all_but(std::move(there));
  return gone.size();
}

}  // namespace

Result<std::unique_ptr<Store>> RocksStore::open(const std::string& path, bool cuts_synced_writes) {
  auto directory = DataDirectory::claim(path);
  if (!directory) return pass(std::move(directory));
  auto store = std::make_unique<Rocks>(std::move(*directory));
  if (auto ok = store->start(cuts_synced_writes); !ok) return pass(std::move(ok));
  return std::unique_ptr<Store>(std::move(store));
}

}  // namespace kinfs
