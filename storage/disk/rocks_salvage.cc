#include "storage/disk/rocks_salvage.h"

#include <rocksdb/iterator.h>
#include <rocksdb/options.h>
#include <rocksdb/write_batch.h>

#include <algorithm>
#include <map>
#include <memory>
#include <set>
#include <utility>

#include "storage/disk/rocks_marks.h"
#include "storage/disk/rocks_options.h"
#include "storage/disk/rocks_patches.h"
#include "storage/model/record_codec.h"

namespace kinfs {
namespace {

using rocksdb::Slice;

constexpr int kHalvings = 10;
constexpr std::size_t kBatchBytes = 1 << 20;
const Bytes kEnd(16, '\xff');  // greater than all keys

using Gaps = std::vector<std::pair<Bytes, Bytes>>;  // pairs of keys with something unreadable between them

/// Half way between two byte strings, as fractions in base 256.
Bytes middle(const Bytes& a, const Bytes& b) {
  const auto digit = [](const Bytes& s, std::size_t i) { return i < s.size() ? static_cast<std::uint8_t>(s[i]) : 0u; };
  Bytes out(std::max(a.size(), b.size()) + 1, '\0');
  unsigned carry = 0;
  for (std::size_t i = out.size(); i-- > 0; carry >>= 8) {
    carry += digit(a, i) + digit(b, i);
    out[i] = static_cast<char>(carry & 0xff);
  }
  for (char& c : out) {
    const unsigned rest = carry << 8 | static_cast<std::uint8_t>(c);
    c = static_cast<char>(rest >> 1);
    carry = rest & 1;
  }
  return out;
}

/// Copies one family.
class Copy {
 public:
  using Visit = std::function<void(rocksdb::WriteBatch& out, ByteView key, ByteView value)>;
  Copy(rocksdb::DB& from, rocksdb::ColumnFamilyHandle* family, rocksdb::DB& to, Visit visit,
       const std::function<void()>& goes_on)
      : from_(from), family_(family), to_(to), visit_(std::move(visit)), goes_on_(goes_on) {}

  /// The status of the writes.
  rocksdb::Status run() {
    range({}, kEnd, kHalvings);
    write();
    return failed_;
  }
  const Gaps& gaps() const { return gaps_; }
  std::uint64_t entries() const { return entries_; }

 private:
  std::unique_ptr<rocksdb::Iterator> iterator(const Slice* upper) const {
    auto options = iteration();
    options.iterate_upper_bound = upper;
    options.fill_cache = false;
    return std::unique_ptr<rocksdb::Iterator>(from_.NewIterator(options, family_));
  }

  /// Copies the keys from `low` on that are below `high`.
  void range(const Bytes& low, const Bytes& high, int halvings) {
    if (!failed_.ok()) return;
    const Slice upper = high;
    const auto it = iterator(&upper);
    Bytes from = low;  // everything below this key is copied
    for (it->Seek(low); it->Valid(); it->Next()) from = take(*it) + '\0';
    if (it->status().ok()) return;
    const auto back = iterator(nullptr);
    Bytes first = high;
    back->SeekForPrev(high);
    if (back->Valid() && view(back->key()) == high) back->Prev();
    for (; back->Valid() && view(back->key()) >= from; back->Prev()) first = take(*back);
    const auto half = middle(from, first);
    if (halvings == 0 || half <= from || half >= first) {
      gaps_.emplace_back(from, first);
      return;
    }
    range(from, half, halvings - 1);
    range(half, first, halvings - 1);
  }

  Bytes take(const rocksdb::Iterator& it) {
    ++entries_;
    visit_(batch_, view(it.key()), view(it.value()));
    if (batch_.GetDataSize() >= kBatchBytes) write();
    return Bytes(view(it.key()));
  }

  void write() {
    rocksdb::WriteOptions options;
    options.disableWAL = true;  // all is flushed at the end
    if (failed_.ok()) failed_ = to_.Write(options, &batch_);
    batch_.Clear();
    goes_on_();
  }

  rocksdb::DB& from_;
  rocksdb::ColumnFamilyHandle* const family_;
  rocksdb::DB& to_;
  const Visit visit_;
  const std::function<void()>& goes_on_;
  rocksdb::WriteBatch batch_;
  rocksdb::Status failed_;
  Gaps gaps_;
  std::uint64_t entries_ = 0;
};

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

/// Returns the partitions that may have keys between these two.
void add_partitions(std::set<std::uint16_t>& out, const Gaps::value_type& gap) {
  const auto partition = [](const Bytes& key, unsigned otherwise) {
    return key.size() < 2 ? otherwise : static_cast<std::uint8_t>(key[0]) * 256u + static_cast<std::uint8_t>(key[1]);
  };
  const auto last = std::min<unsigned>(partition(gap.second, kPartitions - 1), kPartitions - 1);
  for (auto p = partition(gap.first, 0); p <= last; ++p) out.insert(static_cast<std::uint16_t>(p));
}

rocksdb::Status open_new(rocksdb::DB& from, const std::vector<rocksdb::ColumnFamilyHandle*>& families,
                         const std::string& path, std::vector<rocksdb::ColumnFamilyHandle*>& made,
                         std::unique_ptr<rocksdb::DB>& to) {
  rocksdb::DBOptions options = from.GetDBOptions();
  options.create_if_missing = options.create_missing_column_families = options.error_if_exists = true;
  options.listeners.clear();
  options.info_log.reset();
  options.db_paths.clear();  // they name the folder of the old database
  options.wal_dir.clear();
  std::vector<rocksdb::ColumnFamilyDescriptor> wanted(families.size());
  for (std::size_t i = 0; i < families.size(); ++i) {
    if (const auto known = families[i]->GetDescriptor(&wanted[i]); !known.ok()) return known;
    wanted[i].options.cf_paths.clear();
    wanted[i].options.disable_auto_compactions = false;  // as those of a damaged one are
  }
  rocksdb::DB* db = nullptr;
  const auto status = rocksdb::DB::Open(options, path, wanted, &made, &db);
  to.reset(db);
  return status;
}

Error cannot_write(const rocksdb::Status& status) {
  return {status.IsNoSpace() ? Errc::kNoSpace : Errc::kIo, "cannot write a new database: " + status.ToString()};
}

/// Copies one database to the other, family by family.
class Salvage {
 public:
  using Families = std::map<std::string, rocksdb::ColumnFamilyHandle*>;
  Salvage(rocksdb::DB& from, Families old, rocksdb::DB& to, Families made, const std::function<void()>& goes_on)
      : from_(from), old_(std::move(old)), to_(to), made_(std::move(made)), goes_on_(goes_on) {}

  Result<Salvaged> run() {
    bool may_lack_patches = false;
    for (const auto& [name, family] : made_) {
      if (name == "rows" || name == "blocks" || name == "meta" || name == "sums") continue;
      const bool is_default = name == rocksdb::kDefaultColumnFamilyName;
      auto lost = copy(name, [&, of = family, hints = name == "hints"](auto& batch, ByteView key, ByteView value) {
        if (is_default && RocksMarks::is_mark(key)) return;  // made anew from the index of blocks
        batch.Put(of, key, value);
        const auto [twin, of_twin] = hints ? twin_of_hint(key, value) : std::pair<Bytes, Bytes>{};
        if (!twin.empty()) batch.Put(of, twin, of_twin);
      });
      if (!lost) return pass(std::move(lost));
      if (is_default) may_lack_patches = !lost->empty();
    }
    auto blocks = copy("blocks", [&](auto& batch, ByteView key, ByteView value) {
      if (may_lack_patches && lacks_a_patch(key, value)) {
        broken_blocks_.emplace(key);  // without an entry, anti-entropy brings it back
      } else {
        batch.Put(made_.at("blocks"), key, value);
        RocksMarks::add(batch, made_.at(rocksdb::kDefaultColumnFamilyName), key, value);
      }
    });
    if (!blocks) return pass(std::move(blocks));
    // After what is also told by them.
    auto gaps = copy("rows", [this](auto& batch, ByteView key, ByteView value) { add_row(batch, key, value); });
    if (!gaps) return pass(std::move(gaps));
    for (const auto& gap : *gaps) add_partitions(out_.partitions, gap);
    bool has_record = false;
    auto record = copy("meta", [&](auto& batch, ByteView key, ByteView value) {
      const auto meta = decode_meta(value);
      if (!meta) return;
      has_record = true;
      batch.Put(made_.at("meta"), key, encode_meta(after_damage(*meta, out_.partitions)));
    });
    if (!record) return pass(std::move(record));
    if (!has_record) return fail(Errc::kCorrupt, "the host's own record is damaged too");
    out_.only_here = lacks_what_others_were_to_be_given();
    return out_;
  }

 private:
  Result<Gaps> copy(const std::string& name, const Copy::Visit& visit) {
    Copy one(from_, old_.at(name), to_, visit, goes_on_);
    if (const auto status = one.run(); !status.ok()) return tl::unexpected(cannot_write(status));
    out_.entries += one.entries();
    return one.gaps();
  }

  bool lacks_a_patch(ByteView key, ByteView value) const {
    const auto block = parse_block_key(key);
    const auto at = decode_location(value);
    if (!block || !at) return false;
    Bytes unused;
    return !RocksPatches(to_, made_.at(rocksdb::kDefaultColumnFamilyName), {}, {})
                .apply(*at, block->hash, {0, 1}, unused);
  }

  bool lacks_what_others_were_to_be_given() const {
    const std::unique_ptr<rocksdb::Iterator> it(to_.NewIterator(iteration(), made_.at("hints")));
    for (it->SeekToFirst(); it->Valid(); it->Next()) {
      if (broken_blocks_.contains(Bytes(view(it->value())))) return true;
      if (!parse_hint_order_key(HintKind::kRow, view(it->key()))) continue;
      const auto key = parse_row_key(view(it->value()));
      if (!key || !out_.partitions.contains(partition_of(key->volume, key->partition_key))) continue;
      rocksdb::PinnableSlice row;
      if (to_.Get({}, made_.at("rows"), it->value(), &row).IsNotFound()) return true;
    }
    return false;
  }

  void add_row(rocksdb::WriteBatch& batch, ByteView key, ByteView value) {
    batch.Put(made_.at("rows"), key, value);
    const auto at = parse_row_key(key);
    const auto row = decode_row(value);
    if (!at || !row) return;  // scrub finds it
    if (!at->sort_key.empty()) {
      batch.Merge(made_.at("stats"), key.substr(0, key.size() - at->sort_key.size()), encode_stat(stat_of(*row)));
    }
    for (const auto& version : row->versions) {
      if (!version.tree) continue;
      const TreeRef ref{*version.tree, *at};
      batch.Put(made_.at("refs"), tree_ref_key(ref), encode_tree_ref(ref));
    }
  }

  rocksdb::DB& from_;
  const Families old_;
  rocksdb::DB& to_;
  const Families made_;
  const std::function<void()>& goes_on_;
  std::set<Bytes> broken_blocks_;
  Salvaged out_;
};

}  // namespace

std::uint64_t bytes_of_tables(rocksdb::DB& db, const std::vector<rocksdb::ColumnFamilyHandle*>& families) {
  std::uint64_t sum = 0;
  for (auto* family : families) {
    std::uint64_t bytes = 0;
    if (db.GetIntProperty(family, rocksdb::DB::Properties::kTotalSstFilesSize, &bytes)) sum += bytes;
  }
  return sum;
}

Result<Salvaged> salvage(rocksdb::DB& from, const std::vector<rocksdb::ColumnFamilyHandle*>& families,
                         const std::string& path, const std::function<void()>& goes_on) {
  std::unique_ptr<rocksdb::DB> to;
  std::vector<rocksdb::ColumnFamilyHandle*> made;
  if (const auto opened = open_new(from, families, path, made, to); !opened.ok()) {
    return tl::unexpected(cannot_write(opened));
  }
  Salvage::Families by_name, new_by_name;
  for (std::size_t i = 0; i < families.size(); ++i) {
    by_name.emplace(families[i]->GetName(), families[i]);
    new_by_name.emplace(families[i]->GetName(), made[i]);
  }
  auto done = Salvage(from, std::move(by_name), *to, std::move(new_by_name), goes_on).run();
  const auto flushed = to->Flush(rocksdb::FlushOptions(), made);
  for (auto* family : made) to->DestroyColumnFamilyHandle(family);
  if (done && !flushed.ok()) return tl::unexpected(cannot_write(flushed));
  return done;
}

}  // namespace kinfs
