#include "daemon/host/tree/local_holders.h"

#include <algorithm>
#include <utility>

#include "fs/format/audience.h"
#include "fs/format/keys.h"
#include "storage/model/record_codec.h"

namespace kinfs::daemon {
namespace {

// Less than the mender waits after a removal: a folder that its last holder removes must not come back for a moment.
constexpr std::int64_t kReportAfterMs = 100;
constexpr std::int64_t kReportAgainMs = 5'000;
constexpr std::size_t kKeysOfATick = 2'000;

fs::Entry holder_entry(NodeId host) {
  fs::Entry entry;
  append_be64(entry.content, static_cast<std::uint64_t>(host));
  entry.size = entry.content.size();
  entry.file_id = short_sha256(entry.content);
  return entry;
}

std::optional<fs::DirectoryId> local_top_of(const RowKey& key) {
  const auto id = key.volume == kVolumeHome ? fs::directory_of(key.partition_key) : std::nullopt;
  return id && fs::is_local_top(*id) ? id : std::nullopt;
}

bool shows_a_name(ByteView sort_key, const Row& row) {
  const auto is_live = [](const Version& version) { return !version.tombstone; };
  if (std::ranges::none_of(row.versions, is_live)) return false;  // spares most views in rm -r
  return !fs::view_of(row, fs::name_of(sort_key)).names.empty();
}

}  // namespace

void LocalHolders::note_gone_holders(const Store& shared) {
  const auto is_gone = [this](const Version& version) {
    const auto holder = fs::holder_in(version);
    return holder && host_.is_gone(*holder);
  };
  for (const auto& key : indexed_holder_rows(shared)) {
    if (std::ranges::none_of(shared.get(key).value_or(Row{}).versions, is_gone)) continue;
    const auto place = shared.get({key.volume, key.partition_key, fs::place_key()});
    if (place && fs::merge_places(*place).life.mended != 0) note(key);
  }
}

void LocalHolders::note(const RowKey& key) {
  const auto id = local_top_of(key);
  if (!id) return;
  known_tops_.insert(*id);
  due_ms_.try_emplace(*id, env_.mono_ms() + kReportAfterMs);
}

void LocalHolders::saved(const Batch& batch) {
  for (const auto& [key, row] : batch.rows) note(key);
}

void LocalHolders::saved_locally(const Batch& batch) {
  saved(batch);
  const auto is_content = [](const auto& one) {
    return local_top_of(one.first) && shows_a_name(one.first.sort_key, one.second);
  };
  if (std::ranges::any_of(batch.rows, is_content)) host_.holds(true);
}

bool LocalHolders::idle() const {
  const auto is_soon = [this](const auto& due) { return due.second <= env_.mono_ms() + kReportAfterMs; };
  return next_partition_ == kPartitions && std::none_of(due_ms_.begin(), due_ms_.end(), is_soon);
}

bool LocalHolders::holds_any(const std::set<fs::DirectoryId>& apart_from) {
  // A store that cannot be read may hold the only copies.
  if (!host_.store()) return true;
  if (std::exchange(has_missed_, false)) after_.clear(), look_through();
  while (next_partition_ < kPartitions) look_through_page();
  return has_missed_ || std::any_of(known_tops_.begin(), known_tops_.end(), [&](const auto& top) {
           return !apart_from.contains(top) && has_contents(top).value_or(true);
         });
}

void LocalHolders::look_through_page() {
  const auto* store = host_.store().value_or(nullptr);
  if (store == nullptr) {
    has_missed_ |= !host_.store();
    next_partition_ = kPartitions;
    return;
  }
  for (std::size_t keys = 0; keys < kKeysOfATick && next_partition_ < kPartitions;) {
    const auto page = store->items(ItemKind::kRow, next_partition_, after_, kKeysOfATick);
    const bool has_more = page && !page->complete;
    after_ = has_more ? page->last : Bytes();
    if (!has_more) ++next_partition_;
    has_missed_ |= !page;
    if (!page) continue;
    keys += page->items.size();
    for (const auto& item : page->items) {
      if (const auto key = parse_row_key(item.key)) note(*key);
    }
  }
}

void LocalHolders::tick() {
  rows_.tick();
  if (next_partition_ < kPartitions) look_through_page();
  if (due_ms_.empty() || std::exchange(is_reporting_, true)) return;
  spawn(report_due(), [this](Unit) { is_reporting_ = false; });
}

Task<Unit> LocalHolders::report_due() {
  constexpr std::size_t kMostReports = 256;
  std::vector<fs::DirectoryId> tops;
  std::vector<Task<bool>> reports;
  for (const auto& [top, at_ms] : due_ms_) {
    if (at_ms <= env_.mono_ms() && tops.size() < kMostReports) tops.push_back(top);
  }
  if (tops.empty()) co_return Unit{};
  for (const auto& top : tops) {
    due_ms_.erase(top);
    reports.push_back(report(top));
  }
  const auto done = co_await when_all(std::move(reports));
  for (std::size_t i = 0; i < tops.size(); ++i) {
    if (!done[i]) due_ms_.try_emplace(tops[i], env_.mono_ms() + kReportAgainMs);
  }
  if (known_tops_.empty() && next_partition_ == kPartitions && !has_missed_) host_.holds(false);
  co_return Unit{};
}

Result<bool> LocalHolders::has_contents(const fs::DirectoryId& top) const {
  auto store = host_.store();
  if (!store) return pass(std::move(store));
  if (*store == nullptr) return false;
  for (Bytes from;;) {
    auto page = (*store)->scan(kVolumeHome, fs::partition_key(top), from, {});
    if (!page) return pass(std::move(page));
    for (const auto& [key, row] : page->rows) {
      if (shows_a_name(key, row)) return true;
    }
    if (page->complete) return false;
    from = page->rows.back().first + '\0';
  }
}

Task<bool> LocalHolders::report(fs::DirectoryId top) {
  const fs::RowId at{top, std::string(fs::kHoldersName)};
  const auto known = co_await rows_.row(at, fs::Freshness::kNow);
  const auto holds = has_contents(top);
  if (holds && !*holds) known_tops_.erase(top);
  if (holds && *holds) host_.holds(true);
  if (!known || !holds) co_return false;
  std::vector<Dot> wrong;
  bool is_listed = false;
  for (const auto& version : (*known)->row.versions) {
    const auto holder = fs::holder_in(version);
    if (!holder) continue;
    is_listed |= *holder == host_.self;
    if (*holder == host_.self ? !*holds : host_.is_gone(*holder)) wrong.push_back(version.dot);
  }
  std::optional<Version> own;
  if (*holds && !is_listed && !host_.is_gone(host_.self))
    own = rows_.version(*known, {}, nullptr, holder_entry(host_.self));
  if (!own && wrong.empty()) co_return true;
  auto change = rows_.row_put(*known, at.name, wrong, std::move(own));
  const auto done = co_await rows_.put_row(top, std::move(change));
  co_return done.has_value();
}

}  // namespace kinfs::daemon
