#include "storage/disk/rocks_index.h"

#include "storage/disk/raw_bytes.h"
#include "storage/disk/rocks_errors.h"
#include "storage/disk/rocks_marks.h"
#include "storage/disk/rocks_options.h"

namespace kinfs {
namespace {

constexpr ByteView kSparesSealKey = "spares";
constexpr std::size_t kIndexBatchBytes = 1 << 20;

}  // namespace

RocksIndex::RocksIndex(rocksdb::DB& db, const std::vector<rocksdb::ColumnFamilyHandle*>& families,
                       std::uint64_t last_boot)
    : db_(db), blocks_(families[kBlocks]), meta_(families[kMeta]), past_(families.back()) {
  if (Bytes sealed; db_.Get({}, meta_, slice(kSparesSealKey), &sealed).ok() && sealed == std::to_string(last_boot))
    spares_ = Spares::kWhole;
}

void RocksIndex::put(rocksdb::WriteBatch& out, const BlockKey& key, const BlockLocation& at) const {
  const auto name = block_key_bytes(key), value = encode_location(at);
  out.Put(blocks_, name, value);
  out.Put(past_, spare_key(name), value);
}

void RocksIndex::erase(rocksdb::WriteBatch& out, const BlockKey& key) const {
  const auto name = block_key_bytes(key);
  out.Delete(blocks_, name);
  out.Delete(past_, spare_key(name));
}

void RocksIndex::note_new(rocksdb::WriteBatch& out, const BlockKey& key) {
  constexpr std::size_t kMostNewKeys = 1024;
  if (new_keys_.size() >= kMostNewKeys) repeat_spares(out);
  new_keys_.push_back(block_key_bytes(key));
}

void RocksIndex::repeat_spares(rocksdb::WriteBatch& out) {
  for (const auto& key : std::exchange(new_keys_, {})) {
    if (Bytes entry; db_.Get({}, blocks_, key, &entry).ok()) out.Put(past_, spare_key(key), entry);
  }
}

/// The open would be too early for the work: its writes would hide that the store is an older copy (Store::written).
void RocksIndex::seal(rocksdb::WriteBatch& out, std::uint64_t boot, const Write& write) {
  if (spares_ == Spares::kUnchecked) spares_ = correct_spares(write) ? Spares::kWhole : Spares::kLacking;
  if (spares_ == Spares::kWhole) out.Put(meta_, slice(kSparesSealKey), std::to_string(boot));
}

void RocksIndex::retry(const Write& write) {
  if (!lacks_spares() || std::chrono::steady_clock::now() < retry_at_) return;
  if (correct_spares(write)) spares_ = Spares::kWhole;
  retry_at_ = std::chrono::steady_clock::now() + std::chrono::minutes(10);
}

/// Stops at damage: an entry that cannot be read needs its spare most.
bool RocksIndex::correct_spares(const Write& write) const {
  const auto end = key_beyond(kSparePrefix);
  const auto upper = slice(end);
  auto options = iteration();
  options.fill_cache = false;
  const std::unique_ptr<rocksdb::Iterator> entry(db_.NewIterator(options, blocks_));
  options.iterate_upper_bound = &upper;
  const std::unique_ptr<rocksdb::Iterator> spare(db_.NewIterator(options, past_));
  entry->SeekToFirst();
  spare->Seek(slice(kSparePrefix));
  for (rocksdb::WriteBatch out; entry->status().ok() && spare->status().ok();) {
    if (!entry->Valid() && !spare->Valid()) return out.Count() == 0 || write(out);
    const auto wanted = entry->Valid() ? spare_key(view(entry->key())) : end;
    const auto order = spare->Valid() ? spare->key().compare(wanted) : 1;
    if (order < 0) {
      out.Delete(past_, spare->key());
    } else {
      if (order > 0 || spare->value() != entry->value()) out.Put(past_, wanted, entry->value());
      entry->Next();
    }
    if (order <= 0) spare->Next();
    if (out.GetDataSize() < kIndexBatchBytes) continue;
    if (!write(out)) break;
    out.Clear();
  }
  return false;
}

Result<void> RocksIndex::after_cut_log(const Write& write) {
  spares_ = Spares::kUnchecked;
  const std::unique_ptr<rocksdb::Iterator> it(db_.NewIterator(iteration(), blocks_));
  for (it->SeekToFirst(); it->Valid();) {
    rocksdb::WriteBatch out;
    for (; it->Valid() && out.GetDataSize() < kIndexBatchBytes; it->Next())
      RocksMarks::add(out, past_, view(it->key()), view(it->value()));
    if (auto ok = write(out); !ok) return ok;
  }
  return {};
}

}  // namespace kinfs
