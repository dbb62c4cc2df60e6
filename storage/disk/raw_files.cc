#include "storage/disk/raw_files.h"

#include <fmt/format.h>

#include <algorithm>
#include <filesystem>

#include "storage/disk/block_files.h"
#include "storage/disk/damage.h"
#include "storage/disk/log_mark.h"
#include "storage/disk/manifest_mark.h"
#include "storage/disk/rocks_index.h"
#include "storage/model/record_codec.h"

namespace kinfs {
namespace {

/// Returns nullopt if it is lost or damaged.
Result<std::optional<RawManifest>> read_manifest(const std::string& path) {
  auto current = read_what_is_left(path + "/db/CURRENT", 0, 64);
  if (!current) return pass(std::move(current));
  if (!current->starts_with("MANIFEST-") || !ManifestMark(path + "/db", path + "/MARK").check()) return std::nullopt;
  return read_what_is_left(path + "/db/" + current->substr(0, current->find_first_of("\n/"))).map(parse_raw_manifest);
}

/// A row has a digest of its key and state, so it needs no checksum of its page.
bool proves_itself(const RawEntry& entry) {
  const auto row = decode_row(entry.value);
  return row && stored_digest(entry.value) == item_digest(entry.key, *row);
}

}  // namespace

/// One pass over the keys from `from` on that are below `to`.
class RawFiles::Merge {
 public:
  Merge(const RawFiles& files, RawFamily family, ByteView from, Bytes to)
      : files_(files), family_(family), from_(from), to_(std::move(to)) {}

  bool run(const Visit& visit) {
    if (const auto log = files_.logs_.find(family_); log != files_.logs_.end())
      enter({.page = log->second, .at = first_in(*log->second)});
    for (const auto& table : files_.tables_) {
      if (table.scope().family != family_) continue;
      const auto place = std::ranges::lower_bound(table.places(), from_, {}, &RawTable::Place::last);
      enter({.table = &table, .next_page = static_cast<std::size_t>(place - table.places().begin())});
    }
    while (!heads_.empty()) {
      auto best = take();
      while (!heads_.empty() && heads_.begin()->first == best.entry().key) {
        if (auto other = take(); wins(other.entry(), best.entry())) best = std::move(other);
      }
      if (best.entry().kind != RawEntry::Kind::kDelete) visit(best.entry().key, best.entry().value, trust_of(best));
    }
    return is_whole_;
  }

 private:
  struct Cursor {
    const RawTable* table = nullptr;  // null: the logs
    std::size_t next_page = 0;
    std::shared_ptr<const RawTable::Page> page;
    std::size_t at = 0;
    const RawEntry& entry() const { return page->entries[at]; }
  };
  struct Gap {
    const RawTable* table = nullptr;
    ByteView first, last;
  };

  std::size_t first_in(const RawTable::Page& page) const {
    return std::ranges::lower_bound(page.entries, from_, {}, &RawEntry::key) - page.entries.begin();
  }

  /// Moves the cursor on to an entry. So each gap is known before a key in it is visited.
  void enter(Cursor cursor) {
    while (!cursor.page || cursor.at == cursor.page->entries.size()) {
      const auto* table = cursor.table;
      const auto index = cursor.next_page++;
      if (table == nullptr || index == table->places().size()) return;
      const auto& first = index == 0 ? table->scope().first : table->places()[index - 1].last;
      if (first >= to_) return;
      const auto page = table->page(index);
      if (!page) files_.failure_ = tl::unexpected(page.error());
      cursor.page = page ? *page : std::make_shared<const RawTable::Page>();
      cursor.at = first_in(*cursor.page);
      is_whole_ &= cursor.page->is_sound;
      if (!cursor.page->is_sound) gaps_.push_back({table, first, table->places()[index].last});
    }
    if (const ByteView key = cursor.entry().key; key < to_) heads_.emplace(key, std::move(cursor));
  }

  Cursor take() {
    auto out = std::move(heads_.extract(heads_.begin()).mapped());
    enter({out.table, out.next_page, out.page, out.at + 1});
    return out;
  }

  /// Stats are merged: see LatestChange.
  bool wins(const RawEntry& one, const RawEntry& other) const {
    if (family_ != RawFamily::kStats) return one.sequence > other.sequence;
    return decode_stat(one.value).value_or(PartitionStat{}) > decode_stat(other.value).value_or(PartitionStat{});
  }

  Trust trust_of(const Cursor& found) {
    const auto& entry = found.entry();
    if (!found.page->is_sound && (family_ != RawFamily::kRows || !proves_itself(entry))) return Trust::kDamaged;
    std::erase_if(gaps_, [&](const Gap& gap) { return gap.last < entry.key; });
    const auto may_hide_newer = [&](const Gap& gap) {
      return gap.table != found.table && gap.first <= entry.key && gap.table->scope().sequence > entry.sequence;
    };
    return found.table != nullptr && std::ranges::any_of(gaps_, may_hide_newer) ? Trust::kDoubtful : Trust::kSound;
  }

  const RawFiles& files_;
  const RawFamily family_;
  const Bytes from_, to_;
  std::multimap<ByteView, Cursor> heads_;  // by the key of each one's entry
  std::vector<Gap> gaps_;
  bool is_whole_ = true;
};

/// Finds the batch before which the logs end.
class RawFiles::LogCut {
 public:
  LogCut(const std::string& path, LogEnd end) : blocks_(path + "/blocks"), end_(end), synced_(read_log_mark(path)) {}

  /// Call it for each batch, in their order.
  bool drops(const RawBatch& batch) {
    const bool follows_gap = std::exchange(next_, batch.next_sequence) < batch.sequence;
    if (has_cut_ || end_ == LogEnd::kLastRecord || batch.sequence <= synced_) return has_cut_;
    has_cut_ =
        (follows_gap && end_ == LogEnd::kPowerCut) ||
        std::ranges::any_of(batch.entries, [this](const auto& one) { return is_lost_block(one.first, one.second); });
    return has_cut_;
  }
  bool has_cut() const { return has_cut_; }

 private:
  /// A repeated spare tells of a block whose own record is damaged.
  bool is_lost_block(RawFamily family, const RawEntry& entry) const {
    const bool is_spare = family == RawFamily::kPast && entry.key.starts_with(RocksIndex::kSparePrefix);
    if (entry.kind == RawEntry::Kind::kDelete || (family != RawFamily::kBlocks && !is_spare)) return false;
    const auto block = parse_block_key(ByteView(entry.key).substr(is_spare ? RocksIndex::kSparePrefix.size() : 0));
    const auto at = decode_location(entry.value);
    if (!block || !at || at->patch != 0 || !lost_from_ || BlockFiles::Position(at->segment, at->offset) < *lost_from_)
      return false;
    const auto bytes = read_what_is_left(BlockFiles::path_of(blocks_, at->segment), at->offset, at->length);
    return bytes && sha256(*bytes) != block->hash;
  }

  const std::string blocks_;
  const LogEnd end_;
  const std::uint64_t synced_;
  const std::optional<BlockFiles::Position> lost_from_ = BlockFiles::end_of_last_sync(blocks_);
  std::uint64_t next_ = UINT64_MAX;
  bool has_cut_ = false;
};

Result<RawFiles> RawFiles::open(const std::string& path, LogEnd log_end) {
  auto listed = read_manifest(path);
  if (!listed) return pass(std::move(listed));
  RawFiles out;
  out.has_lost_writes_ = !*listed || has_cut_log(path);
  auto manifest = listed->value_or(RawManifest{});
  std::map<std::uint64_t, std::string> logs;
  std::error_code error;
  for (std::filesystem::directory_iterator it(path + "/db", error), end; !error && it != end; it.increment(error)) {
    const auto number = std::strtoull(it->path().filename().c_str(), nullptr, 10);
    if (it->path().extension() == ".log") logs[number] = it->path();
    if (it->path().extension() == ".sst" && !*listed) manifest.tables.try_emplace(number);
  }
  if (error || (logs.empty() && manifest.tables.empty())) {
    return corrupt(fmt::format("cannot open the database in {} ({}); use the data directory of another host", path,
                               error ? error.message() : "it has no files"));
  }
  for (const auto& [number, scope] : manifest.tables) {
    auto table = RawTable::open(fmt::format("{}/db/{:06}.sst", path, number), scope);
    if (!table) return pass(std::move(table));
    out.tables_.push_back(std::move(*table));
  }
  if (auto read = out.read_logs(logs, std::move(manifest), LogCut(path, log_end)); !read) return pass(std::move(read));
  return out;
}

Result<void> RawFiles::read_logs(const std::map<std::uint64_t, std::string>& paths, RawManifest manifest, LogCut cut) {
  for (const auto& log : paths) {
    auto bytes = read_what_is_left(log.second);
    if (!bytes) return pass(std::move(bytes));
    manifest.logs.erase(log.first);
    has_lost_writes_ |= !parse_raw_log(
        *bytes,
        [&](RawBatch&& batch) {
          if (cut.drops(batch)) return;
          for (auto& [family, entry] : batch.entries) {
            if (log.first < manifest.first_logs[family]) continue;
            auto& page = logs_[family];
            if (!page) page = std::make_shared<RawTable::Page>(RawTable::Page{.is_sound = true});
            page->entries.push_back(std::move(entry));
          }
        },
        &damaged_records_);
  }
  has_lost_writes_ |= !manifest.logs.empty() || cut.has_cut();
  for (const auto& [family, page] : logs_) std::ranges::sort(page->entries, {}, &RawEntry::key);
  return {};
}

bool RawFiles::scan(RawFamily family, ByteView prefix, const Visit& visit) const {
  return Merge(*this, family, prefix, key_beyond(prefix)).run(visit);
}

bool RawFiles::find(RawFamily family, ByteView key, const Visit& visit) const {
  return Merge(*this, family, key, Bytes(key) + '\0').run(visit);
}

bool RawFiles::has_damaged_put(RawFamily family, ByteView key, std::size_t bytes_before) const {
  constexpr std::uint64_t kPutInFamily = 5;
  const auto head_bytes = 3 + bytes_before;
  for (auto at = damaged_records_.find(key, head_bytes); at != Bytes::npos; at = damaged_records_.find(key, at + 1)) {
    RawFields in(ByteView(damaged_records_).substr(at - head_bytes));
    if (in.fixed(1) == kPutInFamily && raw_family(in.fixed(1)) == family && in.fixed(1) == bytes_before + key.size())
      return true;
  }
  return false;
}

bool RawFiles::is_sound() const {
  return !has_lost_writes_ && std::ranges::all_of(tables_, [](const RawTable& table) {
    for (std::size_t i = 0; i < table.places().size(); ++i) {
      if (const auto page = table.page(i); !page || !(*page)->is_sound) return false;
    }
    return table.has_index();
  });
}

}  // namespace kinfs
