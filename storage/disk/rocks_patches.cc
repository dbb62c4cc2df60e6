#include "storage/disk/rocks_patches.h"

#include <algorithm>
#include <memory>
#include <set>

#include "storage/disk/rocks_errors.h"
#include "storage/disk/rocks_options.h"
#include "storage/model/block_patch.h"

namespace kinfs {
namespace {

constexpr std::size_t kLeastPatchWeight = 128;        // bounds the number of records that a read passes
constexpr std::uint32_t kLeastGroupWeight = 8 << 10;  // that the group of a small block may have
constexpr std::uint32_t kBeyondPatches = ~0u;

Bytes patch_key(const BlockLocation& group, std::uint32_t number) {
  auto out = RocksPatches::prefix_of(group);
  append_be32(out, number);
  return out;
}

std::uint32_t number_in(ByteView key) { return static_cast<std::uint32_t>(read_be64(key, key.size() - 8)); }

Digest256 hash_in(ByteView value) {
  Digest256 out{};
  std::copy_n(value.begin(), std::min(value.size(), out.size()), out.begin());
  return out;
}

ByteView patch_in(ByteView value) { return value.substr(std::min(value.size(), sizeof(Digest256))); }

/// An iterator that sees one group, and so never passes over the erased records of others.
class GroupIterator {
 public:
  GroupIterator(rocksdb::DB& db, rocksdb::ColumnFamilyHandle* family, const BlockLocation& group, std::uint32_t from)
      : end_(patch_key(group, kBeyondPatches)) {
    auto options = iteration();
    options.iterate_upper_bound = &upper_;
    it_.reset(db.NewIterator(options, family));
    it_->Seek(patch_key(group, from));
  }
  rocksdb::Iterator* operator->() const { return it_.get(); }

 private:
  const Bytes end_;
  const rocksdb::Slice upper_{end_};
  std::unique_ptr<rocksdb::Iterator> it_;
};

}  // namespace

Result<void> RocksPatches::scan(const BlockLocation& group, const std::function<bool(const Record&)>& goes_on) const {
  const GroupIterator it(db_, family_, group, 0);
  for (; it->Valid(); it->Next()) {
    if (!goes_on({number_in(view(it->key())), hash_in(view(it->value())), patch_in(view(it->value()))})) break;
  }
  if (!it->status().ok()) return rocks_fail(it->status(), path_);
  return {};
}

std::optional<Bytes> RocksPatches::value_at(const BlockLocation& group, std::uint32_t number) const {
  Bytes value;
  if (!db_.Get(rocksdb::ReadOptions(), family_, patch_key(group, number), &value).ok()) return std::nullopt;
  return value;
}

SharedBytes RocksPatches::patch_at(const BlockLocation& at) const {
  const auto value = at.patch == 0 ? std::nullopt : value_at(at, at.patch);
  return value ? share(Bytes(patch_in(*value))) : nullptr;
}

std::optional<Digest256> RocksPatches::stem_of(const BlockLocation& at) const {
  const auto value = value_at(at, 0);
  return value ? std::optional(hash_in(*value)) : std::nullopt;
}

Result<void> RocksPatches::apply(const BlockLocation& at, const Digest256& hash, BlockRange range, Bytes& bytes) const {
  if (at.patch == 0) return {};
  std::vector<Bytes> records;
  const GroupIterator it(db_, family_, at, 0);
  for (; it->Valid(); it->Next()) {
    records.emplace_back(view(it->value()));
    if (number_in(view(it->key())) >= at.patch) break;
  }
  if (!it->status().ok()) return rocks_fail(it->status(), path_);
  if (apply(records, hash, range, bytes)) return {};
  return corrupt(fmt::format("{} lacks a patch of block {}: another replica has it", path_, to_hex(bytes_view(hash))));
}

bool RocksPatches::apply(const std::vector<Bytes>& records, const Digest256& hash, BlockRange range, Bytes& bytes) {
  std::vector<BlockPatch> chain;  // from the block back to the stem
  for (auto it = records.rbegin(); it != records.rend(); ++it) {
    if (hash_in(*it) != (chain.empty() ? hash : chain.back().base())) continue;
    if (patch_in(*it).empty()) {  // the stem
      std::for_each(chain.rbegin(), chain.rend(), [&](const BlockPatch& patch) { patch.apply(bytes, range); });
      return true;
    }
    auto patch = BlockPatch::parse(patch_in(*it));
    if (!patch) break;
    chain.push_back(*patch);
  }
  return false;
}

Bytes RocksPatches::prefix_of(const BlockLocation& group) {
  Bytes out(kFirstKey);
  append_be32(out, group.segment);
  append_be64(out, group.offset);
  return out;
}

Result<RocksPatches::Numbers> RocksPatches::all_records() const {
  const auto upper = slice(kEndKey);
  auto options = iteration();
  options.iterate_upper_bound = &upper;
  options.fill_cache = false;
  const std::unique_ptr<rocksdb::Iterator> it(db_.NewIterator(options, family_));
  Numbers out;
  const auto key_bytes = patch_key({}, 0).size();
  for (it->Seek(slice(kFirstKey)); it->Valid(); it->Next()) {
    if (const auto key = view(it->key()); key.size() == key_bytes)
      out[{static_cast<std::uint32_t>(read_be64(key, 1) >> 32), read_be64(key, 5)}].push_back(number_in(key));
  }
  if (!it->status().ok()) return rocks_fail(it->status(), path_);
  return out;
}

Result<std::optional<BlockKey>> RocksPatches::first_member(BlockKey key, const BlockLocation& group) const {
  Result<std::optional<BlockKey>> out;
  auto scanned = scan(group, [&](const Record& record) {
    key.hash = record.hash;
    out = index_(key).map([&](const std::optional<BlockLocation>& at) {
      return at && at->has_place_of(group) && !at->is_borrowed ? std::optional(key) : std::nullopt;
    });
    return out && !*out;
  });
  if (!scanned) return pass(std::move(scanned));
  return out;
}

Result<void> RocksPatches::drop_group(rocksdb::WriteBatch& out, const BlockLocation& group) const {
  return scan(group, [&](const Record& record) { return out.Delete(family_, patch_key(group, record.number)).ok(); });
}

std::optional<BlockLocation> RocksPatches::add(rocksdb::WriteBatch& out, BlockLocation base, const Digest256& hash,
                                               ByteView patch) const {
  const auto parsed = BlockPatch::parse(patch);
  // A block that has shrunk must not keep a large stem. An empty stem has the place of the block behind it.
  if (!parsed || base.is_borrowed || base.length == 0 || parsed->size() < base.length / 2) return std::nullopt;
  std::size_t weight = 0;
  const GroupIterator it(db_, family_, base, base.patch);
  for (; it->Valid(); it->Next()) weight = number_in(view(it->key()));
  weight += std::max(patch.size(), kLeastPatchWeight);
  if (!it->status().ok() || weight > std::max(parsed->size() / 4 * 3, kLeastGroupWeight)) return std::nullopt;
  if (base.patch == 0) out.Put(family_, patch_key(base, 0), slice(bytes_view(parsed->base())));
  base.patch = static_cast<std::uint32_t>(weight);
  base.patch_bytes = static_cast<std::uint32_t>(patch.size());
  out.Put(family_, patch_key(base, base.patch), Bytes(bytes_view(hash)).append(patch));
  return base;
}

/// Drops the records of the group of `key`, unless it has a block besides those of `gone`.
std::optional<RocksPatches::Stem> RocksPatches::end_group(rocksdb::WriteBatch& out, BlockKey key,
                                                          const BlockLocation& group,
                                                          const std::map<BlockKey, BlockLocation>& gone) const {
  Stem stem{group, key.hash};
  bool is_used = false;
  std::vector<std::uint32_t> numbers;
  const auto scanned = scan(group, [&](const Record& record) {
    numbers.push_back(record.number);
    key.hash = record.hash;
    if (record.number == 0) stem.hash = record.hash;
    if (gone.contains(key)) return true;
    const auto at = index_(key);
    is_used = !at || (*at && (*at)->has_place_of(group) && !(*at)->is_borrowed);
    return !is_used;
  });
  const bool knows_stem = group.patch == 0 || (!numbers.empty() && numbers.front() == 0);
  if (!scanned || is_used || !knows_stem) return std::nullopt;
  for (const auto number : numbers) out.Delete(family_, patch_key(group, number));
  return stem;
}

std::vector<RocksPatches::Stem> RocksPatches::release(rocksdb::WriteBatch& out,
                                                      const std::map<BlockKey, BlockLocation>& gone) const {
  std::vector<Stem> unused;
  std::set<std::pair<std::uint32_t, std::uint64_t>> seen;
  const auto is_new = [&seen](const BlockLocation& at) {
    return at.length != 0 && seen.emplace(at.segment, at.offset).second;
  };
  for (const auto& [key, at] : gone) {
    if (at.is_borrowed || !is_new(at)) continue;
    if (auto stem = end_group(out, key, at, gone)) unused.push_back(std::move(*stem));
  }
  for (const auto& [key, at] : gone) {
    if (!is_new(at)) continue;
    const GroupIterator record(db_, family_, at, 0);
    if (!record->Valid() && record->status().ok()) unused.push_back({at, key.hash});
  }
  return unused;
}

}  // namespace kinfs
