#include "storage/disk/rocks_salvage.h"

#include <fmt/format.h>
#include <rocksdb/write_batch.h>

#include <algorithm>
#include <filesystem>
#include <map>
#include <set>
#include <utility>

#include "storage/disk/data_directory.h"
#include "storage/disk/disk_room.h"
#include "storage/disk/raw_files.h"
#include "storage/disk/rocks_index.h"
#include "storage/disk/rocks_marks.h"
#include "storage/disk/rocks_meta.h"
#include "storage/disk/rocks_options.h"
#include "storage/disk/rocks_page_sums.h"
#include "storage/disk/rocks_patches.h"
#include "storage/model/record_codec.h"

namespace kinfs {
namespace {

/// Makes the other one of the two entries of each hint.
std::pair<Bytes, Bytes> twin_of_hint(ByteView key, ByteView value) {
  for (const auto kind : {HintKind::kRow, HintKind::kBlock}) {
    if (const auto at = parse_hint_order_key(kind, key)) {
      Bytes sequence;
      append_be64(sequence, at->sequence);
      return {hint_index_key(kind, at->target, value), std::move(sequence)};
    }
    const Bytes index = hint_index_key(kind, {}, {});  // kind, target
    if (key.size() < index.size() || key[0] != index[0] || value.size() != 8) continue;
    return {hint_order_key(kind, NodeId{read_be64(key, 1)}, read_be64(value)), Bytes(key.substr(index.size()))};
  }
  return {};
}

Error cannot_write(const rocksdb::Status& status) {
  return {status.IsNoSpace() ? Errc::kNoSpace : Errc::kIo, "cannot write a new database: " + status.ToString()};
}

/// Copies one database to the other, family by family.
class Salvage {
 public:
  Salvage(const OfflineStore& old, const OpenedDatabase& to, const std::function<void()>& goes_on,
          const SalvageOptions& options)
      : old_(old), db_(*to.db), families_(to.families), goes_on_(goes_on), options_(options) {}

  Result<Salvaged> run() {
    if (!meta_ && options_.needs_record)
      return corrupt("the host's own record is damaged too; kinfs export can still write the files");
    const bool has_lost_writes = old_.files().has_lost_writes();
    const bool has_past = copy_past() && !has_lost_writes;
    const bool has_refs = copy(RawFamily::kRefs, families_[kRefs]);
    copy(RawFamily::kStats, families_[kStats]);
    const bool has_hints = old_.files().scan(RawFamily::kHints, {}, std::bind_front(&Salvage::add_hint, this));
    write();
    add_blocks(has_past);
    // Rows come after stats and references, which they correct.
    for (std::uint16_t p = 0; p < kPartitions; ++p) {
      if (!old_.each_stored_row(partition_prefix(p), std::bind_front(&Salvage::add_row, this)) || has_lost_writes)
        out_.partitions.insert(p);
    }
    for (const auto& [key, row] : options_.new_rows) {
      const auto at = row_key_bytes(key);
      lost_.insert(at);
      add_row(at, encode_stored_row(row, item_digest(at, row)), Trust::kSound);
    }
    if (!has_past || !has_refs || !out_.partitions.empty()) batch_.Put(families_.back(), kLossKey, "");
    if (meta_) add_record();
    write();
    if (failed_.ok()) failed_ = db_.Flush(rocksdb::FlushOptions(), families_);
    if (!failed_.ok()) return tl::unexpected(cannot_write(failed_));
    out_.only_here =
        has_lost_writes || (!has_hints && !out_.partitions.empty()) || lacks_what_others_were_to_be_given();
    return old_.files().failure().map([this] { return out_; });
  }

 private:
  void put(rocksdb::ColumnFamilyHandle* family, ByteView key, ByteView value) {
    batch_.Put(family, key, value);
    count_entry();
  }

  void count_entry() {
    constexpr std::size_t kBatchBytes = 1 << 20;
    ++out_.entries;
    if (batch_.GetDataSize() >= kBatchBytes) write();
  }

  void write() {
    rocksdb::WriteOptions options;
    options.disableWAL = true;  // all is flushed at the end
    if (failed_.ok()) failed_ = db_.Write(options, &batch_);
    batch_.Clear();
    goes_on_();
  }

  /// Returns false if entries may be missing.
  bool copy(RawFamily from, rocksdb::ColumnFamilyHandle* to, ByteView prefix = {}) {
    return old_.files().scan(from, prefix, [&](ByteView key, ByteView value, Trust trust) {
      if (trust != Trust::kDamaged) put(to, key, value);
    });
  }

  /// Marks, spares and the sums of pages are made anew, so damage to them is no loss to the history.
  bool copy_past() {
    bool is_whole = true;
    for (int first = 0; first <= UINT8_MAX; ++first) {
      const Bytes prefix(1, static_cast<char>(first));
      if (!RocksMarks::is_mark(prefix) && prefix != RocksIndex::kSparePrefix && prefix != RocksPageSums::kPrefix)
        is_whole &= copy(RawFamily::kPast, families_.back(), prefix);
    }
    return is_whole;
  }

  /// A hint that a later one has replaced could never be dropped, so it must not come back beside that one.
  void add_hint(ByteView key, ByteView value, Trust trust) {
    const auto twin = twin_of_hint(key, value);
    if (trust == Trust::kDamaged || twin.first.empty()) return;
    if (twin.first < key) {  // the entries by key are copied by now, and those in order follow
      if (!std::exchange(has_hints_by_key_, true) || trust != Trust::kSound || old_.files().has_lost_writes()) write();
      if (Bytes known; db_.Get({}, families_[kHints], twin.first, &known).ok()) return;
    }
    batch_.Put(families_[kHints], twin.first, twin.second);
    put(families_[kHints], key, value);
  }

  /// A damaged entry counts only if no spare has its hash. Its key may be wrong, and the block would then be freed with
  /// that key.
  void add_blocks(bool has_all_patches) {
    const auto hash_of = [](ByteView key) { return parse_block_key(key).value_or(BlockKey{}).hash; };
    std::multimap<Digest256, std::pair<Bytes, Bytes>> damaged;
    old_.files().scan(RawFamily::kBlocks, {}, [&](ByteView key, ByteView value, Trust trust) {
      if (trust != Trust::kDamaged) return add_block(has_all_patches, key, value, trust);
      lost_.emplace(key);
      damaged.emplace(hash_of(key), std::pair(key, value));
    });
    write();
    old_.files().scan(RawFamily::kPast, RocksIndex::kSparePrefix, [&](ByteView key, ByteView value, Trust trust) {
      if (trust == Trust::kDamaged) return;
      key.remove_prefix(RocksIndex::kSparePrefix.size());
      damaged.erase(hash_of(key));
      if (Bytes known; db_.Get({}, families_[kBlocks], key, &known).IsNotFound())
        add_block(has_all_patches, key, value, Trust::kDoubtful);  // old data keeps spares of erased blocks
    });
    for (const auto& [hash, entry] : damaged) add_block(has_all_patches, entry.first, entry.second, Trust::kDamaged);
  }

  void add_block(bool has_all_patches, ByteView key, ByteView value, Trust trust) {
    const auto block = parse_block_key(key);
    const auto at = decode_location(value);
    const auto is_broken = [&] {
      if (Bytes unused;
          !has_all_patches && !RocksPatches(db_, families_.back(), {}, {}).apply(*at, block->hash, {0, 1}, unused))
        return true;
      if (trust == Trust::kSound) return false;
      // In a group of patches, the hash proves neither the length nor the file. Wrong ones would free living bytes.
      if (trust == Trust::kDamaged && (at->patch != 0 || RocksPatches(db_, families_.back(), {}, {}).stem_of(*at)))
        return true;
      goes_on_();
      const auto bytes = old_.block_at(*at, block->hash);
      return !bytes && (trust == Trust::kDamaged || bytes.error().code == Errc::kCorrupt);
    };
    if (!block || !at || is_broken()) {
      lost_.emplace(key);  // without an entry, anti-entropy brings it back
      return;
    }
    RocksMarks::add(batch_, families_.back(), *block, *at);
    index_.put(batch_, *block, *at);
    lost_.erase(Bytes(key));
    count_entry();
  }

  void add_row(ByteView key, ByteView value, Trust trust) {
    const auto at = parse_row_key(key);
    const auto row = trust == Trust::kDamaged ? Row{} : decode_row(value);
    if (trust != Trust::kSound) {
      lost_.emplace(key);
      if (!at || !row || !options_.keeps || !options_.keeps(old_, *at, *row, trust) || trust == Trust::kDamaged) return;
    }
    put(families_[kRows], key, value);
    if (!at || !row) return;  // scrub finds it
    if (!at->sort_key.empty())
      batch_.Merge(families_[kStats], key.substr(0, key.size() - at->sort_key.size()), encode_stat(stat_of(*row)));
    if (meta_) meta_->counter_reserved = std::max(meta_->counter_reserved, row->context.counter_of(meta_->node) + 1);
    for (const auto& version : row->versions) {
      if (!version.tree) continue;
      const TreeRef ref{*version.tree, *at};
      batch_.Put(families_[kRefs], tree_ref_key(ref), encode_tree_ref(ref));
    }
  }

  /// An earlier state of the record does as well as one from a backup. But the checkpoint and the index of rows must
  /// not find the number of their start in it.
  void add_record() {
    constexpr std::uint64_t kMostLostStarts = 1000;
    const bool is_latest = old_.has_latest_meta();
    if (!is_latest) meta_->boot += kMostLostStarts;
    for (std::uint16_t p = 0; !is_latest && p < kPartitions; ++p) out_.partitions.insert(p);
    put(families_[kMeta], kMetaKey, encode_meta(after_damage(*meta_, out_.partitions)));
    // No other host may have the ranges of this one's undated dots yet.
    old_.files().find(RawFamily::kMeta, kDatesKey, [this](ByteView key, ByteView value, Trust trust) {
      if (trust != Trust::kDamaged) put(families_[kMeta], key, value);
    });
  }

  bool lacks_what_others_were_to_be_given() const {
    const std::unique_ptr<rocksdb::Iterator> it(db_.NewIterator(iteration(), families_[kHints]));
    for (it->SeekToFirst(); it->Valid(); it->Next()) {
      if (lost_.contains(Bytes(view(it->value())))) return true;
      if (!parse_hint_order_key(HintKind::kRow, view(it->key()))) continue;
      const auto key = parse_row_key(view(it->value()));
      if (!key || !out_.partitions.contains(partition_of(key->volume, key->partition_key))) continue;
      rocksdb::PinnableSlice row;
      if (db_.Get({}, families_[kRows], it->value(), &row).IsNotFound()) return true;
    }
    return false;
  }

  const OfflineStore& old_;
  rocksdb::DB& db_;
  const std::vector<rocksdb::ColumnFamilyHandle*> families_;
  const std::function<void()>& goes_on_;
  const SalvageOptions& options_;
  const RocksIndex index_{db_, families_, 0};
  Result<NodeMeta> meta_ = old_.meta();
  rocksdb::WriteBatch batch_;
  rocksdb::Status failed_;
  bool has_hints_by_key_ = false;
  std::set<Bytes> lost_;  // the keys of blocks and rows whose last state may be lost
  Salvaged out_;
};

Result<void> check_room_for_copy(const std::string& path) {
  const auto room = usage_of_disk(path);
  auto needed = reserve_of(room.total_bytes);
  std::error_code error, unknown;
  for (std::filesystem::directory_iterator it(path + "/db", error), end; !error && it != end; it.increment(error)) {
    if (const auto size = it->file_size(unknown); !unknown) needed += size;
  }
  if (room.free_bytes >= needed) return {};
  return fail(Errc::kNoSpace, fmt::format("its disk has {} MiB left, and a new database needs {} MiB",
                                          room.free_bytes >> 20, needed >> 20));
}

}  // namespace

Result<Salvaged> write_new_database(const std::string& path, const std::function<void()>& goes_on,
                                    const SalvageOptions& options) {
  auto old = OfflineStore::open_claimed(path, options.log_end);
  if (!old) return pass(std::move(old));
  const std::string folder = path + "/db.new";
  std::error_code ignored;
  std::filesystem::remove_all(folder, ignored);
  if (auto fits = check_room_for_copy(path); !fits) return pass(std::move(fits));
  OpenedDatabase made;
  const auto status = create_database(folder, made);
  auto done = status.ok() ? Salvage(**old, made, goes_on, options).run() : tl::unexpected(cannot_write(status));
  for (auto* family : made.families) made.db->DestroyColumnFamilyHandle(family);
  made.db.reset();
  if (!done) std::filesystem::remove_all(folder, ignored);
  return done;
}

Result<Salvaged> RocksStore::salvage(const std::string& path, const std::function<void()>& goes_on,
                                     const SalvageOptions& options) {
  auto directory = DataDirectory::claim(path);
  if (!directory) return pass(std::move(directory));
  finish_replacing(path);
  auto done = write_new_database(path, goes_on, options);
  if (!done) return done;
  if (auto ok = options.before_replacing().and_then([&] { return replace_database(path); }); !ok) {
    std::error_code ignored;
    if (std::filesystem::exists(path + "/db", ignored)) std::filesystem::remove_all(path + "/db.new", ignored);
    return pass(std::move(ok));
  }
  return done;
}

}  // namespace kinfs
