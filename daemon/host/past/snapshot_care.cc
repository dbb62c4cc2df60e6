#include "daemon/host/past/snapshot_care.h"

#include <algorithm>
#include <array>

#include "fs/format/keys.h"
#include "fs/format/links.h"
#include "fs/format/tops.h"

namespace kinfs::daemon {
namespace {

constexpr std::size_t kMostWaitingEnds = 100'000;
constexpr std::ptrdiff_t kEndLookupsAtOnce = 512;
constexpr std::int64_t kOthersEndDelayMs = 2000;  // the host that has made the change goes first
constexpr std::int64_t kEndsRetryMs = 10'000;

fs::Entry entry_of_end(const fs::PastVersion& record) {
  if (record.name.empty()) return {};
  return fs::decode_entry(record.is_gap() ? record.stub : record.version.value).value_or(fs::Entry{});
}

/// Whether this version of a directory's own row has set a mode or an owner.
bool sets_rights(const Version& version) {
  const auto attributes = fs::decode_attributes(version.value);
  return attributes && std::max(attributes->mode_set, attributes->owner_set) == version.hlc;
}

fs::PastVersion rights_as_end(Version version) {
  if (auto attributes = fs::decode_attributes(version.value)) {
    attributes->xattrs.clear();
    attributes->local_rules = {};
    version.value = fs::encode(*attributes);
  }
  return {"", std::move(version), fs::Fate::kReplaced};
}

/// Returns the versions on both sides of a change of a directory's rights. They prove that none lay between them.
std::vector<fs::PastVersion> ends_of_rights(const fs::DirectoryId& id, const Row& before, const Row& after) {
  std::vector<fs::PastVersion> out;
  if (!before.is_live() && !fs::is_top(id)) return out;
  const auto old = fs::merge_attributes(before), now = fs::merge_attributes(after);
  if (old.mode_set == now.mode_set && old.owner_set == now.owner_set && before.versions.size() < 2) return out;
  for (const auto* row : {&before, &after})
    std::ranges::transform(row->versions, std::back_inserter(out), rights_as_end);
  return out;
}

/// Returns the record without its content; nullopt for the name of a directory, whose own rows keep its last place.
std::optional<fs::PastVersion> as_end(fs::PastVersion record) {
  if (!record.was_in_row()) return std::nullopt;
  if (record.name.empty())
    return sets_rights(record.version) ? std::optional(rights_as_end(record.version)) : std::nullopt;
  if (!record.is_gap() && !record.drop_content() && !fs::is_pointer(record.version)) return std::nullopt;
  return record;
}

/// Whether `record` adds anything to the records and ends that a snapshot has of its row.
bool is_news_to_snapshot(const fs::DirectoryId& directory, const fs::PastVersion& record,
                         const std::vector<const fs::PastVersion*>& known) {
  const auto facts = fs::facts_of(record.version);
  const auto entry = entry_of_end(record);
  const fs::PastVersion* last = nullptr;  // of this file
  for (const auto* one : known) {
    const bool is_of_file = facts.is_same_file(fs::facts_of(one->version)) ||
                            (entry.file_id != fs::FileId{} && entry.file_id == entry_of_end(*one).file_id);
    if (is_of_file && (last == nullptr || last->version.hlc <= one->version.hlc)) last = one;
  }
  if (record.name.empty()) {
    const auto is_no_later = [&](const fs::PastVersion* one) { return one->version.hlc <= record.version.hlc; };
    return known.empty() ? fs::is_top(directory) : std::ranges::any_of(known, is_no_later);
  }
  if (entry.body) return true;  // any name of a linked file may become its last one
  if (last == nullptr) return false;
  // A save is news only if the file has got another identity, or goes on after an end.
  if (record.fate != fs::Fate::kReplaced || !facts.is_same_file(fs::facts_of(last->version))) return true;
  const bool had_ended = last->fate == fs::Fate::kRemoved || last->fate == fs::Fate::kDiscarded;
  return had_ended && record.version.hlc > last->version.hlc;
}

/// The same for a pool: whether one of its snapshots gains by `record`. Each has some of the records, and all ends.
bool is_news_to_pool(const fs::DirectoryId& directory, const fs::PastVersion& record,
                     const std::vector<fs::PastVersion>& known) {
  const auto way_of = [](const fs::PastVersion& one) {
    return std::tie(one.version.event, one.fate, one.has_unknown_end);
  };
  std::vector<const fs::PastVersion*> of_one, records;
  for (const auto& one : known) {
    if (way_of(one) == way_of(record)) return false;
    (one.fate == fs::Fate::kLive ? records : of_one).push_back(&one);
  }
  if (of_one.size() >= fs::kMostEndsOfName) return false;
  if (is_news_to_snapshot(directory, record, of_one)) return true;
  of_one.emplace_back();
  return std::ranges::any_of(records, [&](const fs::PastVersion* one) {
    of_one.back() = one;
    return is_news_to_snapshot(directory, record, of_one);
  });
}

}  // namespace

SnapshotCare::SnapshotCare(History& history, Store& store, Client& client, fs::Env& env)
    : history_(history), store_(store), client_(client), env_(env) {
  for (Bytes from;;) {
    const auto page = store.scan(kVolumeHome, fs::kSnapshotsPartition, from, {}).value_or(RowPage{});
    for (const auto& [key, row] : page.rows) note_head(key, row);
    if (page.complete) break;
    from = page.rows.back().first + '\0';
  }
  history.before_drop(std::bind_front(&SnapshotCare::take_dropped, this));
}

void SnapshotCare::note_head(const Bytes& key, const Row& row) {
  const auto pool = fs::pool_of(key);
  auto& heads = pools_[pool];
  heads.erase(key);
  if (fs::snapshot_in(row)) heads.insert(key);
  if (heads.empty()) pools_.erase(pool);
}

std::int64_t SnapshotCare::due_ms_of(bool is_own) const { return env_.mono_ms() + (is_own ? 0 : kOthersEndDelayMs); }

void SnapshotCare::changing(const RowKey& key, const Row& before, const Row& after) {
  if (pools_.empty()) return;
  const auto directory = fs::directory_of(key.partition_key);
  const std::string name(fs::name_of(key.sort_key));
  if (!directory) return;
  const bool is_own = std::ranges::count(after.versions, client_.host(), &Version::host) > 0;
  if (key.sort_key.empty() && ends_.size() < kMostWaitingEnds) {
    for (auto& end : ends_of_rights(*directory, before, after))
      unsaved_.push_back({*directory, std::move(end), due_ms_of(is_own)});
  }
  if (name.empty() || (name.front() == '/' && name != fs::kBodyName)) return;
  if (!before.is_live() || ends_.size() >= kMostWaitingEnds) return;
  for (auto& one : departures({*directory, name}, before, after, env_.wall_ns())) {
    const auto record = as_end(std::move(one.record));
    if (!record) continue;
    // After a write in place, readers know the file by the same traits as before.
    const auto goes_on = [id = entry_of_end(*record).file_id](const Version& next) {
      return !next.tombstone && fs::decode_entry(next.value).value_or(fs::Entry{}).file_id == id;
    };
    if (record->fate != fs::Fate::kReplaced || std::ranges::none_of(after.versions, goes_on))
      unsaved_.push_back({*directory, *record, due_ms_of(is_own)});
  }
}

void SnapshotCare::saved(const Batch& batch) {
  for (auto& end : std::exchange(unsaved_, {})) ends_.push_back(std::move(end));
  for (const auto& [key, row] : batch.rows) {
    if (key.volume == kVolumeHome && key.partition_key == fs::kSnapshotsPartition) note_head(key.sort_key, row);
  }
}

bool SnapshotCare::take_dropped(const fs::DirectoryId& directory, const fs::PastVersion& record) {
  if (pools_.empty()) return true;
  if (ends_.size() >= kMostWaitingEnds / 2) return retry_ms_ != 0;  // a full disk may need the history's room first
  if (auto end = as_end(record)) ends_.push_back({directory, std::move(*end), due_ms_of(/*is_own=*/true)});
  return true;
}

Result<std::vector<fs::PastVersion>*> SnapshotCare::known_at(const Bytes& pool, const fs::NamePlace& place,
                                                             Choice* choice) const {
  const auto [known, is_new] = choice->known.try_emplace(place);
  auto& out = known->second;
  if (!is_new) return &out;
  const auto prefix = fs::prefix_in_snapshot(place);
  const std::array partitions{pool, fs::ends_of(pool)};
  for (const auto& partition : partitions) {
    for (auto from = prefix; from.starts_with(prefix);) {
      auto page = store_.scan(kVolumeHome, partition, from, {.rows = out.size() + 1});
      if (!page) return pass(std::move(page));
      for (const auto& [at, row] : page->rows) {
        if (auto found = at.starts_with(prefix) ? fs::record_in_snapshot(at, row) : std::nullopt)
          out.emplace_back(std::move(found->second)).abridge();
      }
      from = page->complete || page->rows.empty() ? Bytes() : page->rows.back().first + '\0';
    }
  }
  return &out;
}

Result<void> SnapshotCare::choose(const Bytes& pool, const End& end, Choice* choice) const {
  const auto add = [&](const fs::NamePlace& at, const fs::PastVersion& one) {
    choice->unput.emplace(at, one);
    return known_at(pool, at, choice).map([&one](auto* known) { known->push_back(one); });
  };
  const auto& record = end.record;
  const fs::NamePlace place{end.directory, record.name};
  auto known = known_at(pool, place, choice);
  if (!known) return pass(std::move(known));
  if (!is_news_to_pool(end.directory, record, **known)) return {};
  if (const auto id = entry_of_end(record).body) {
    known = known_at(pool, {*id, fs::kBodyName}, choice);
    if (!known) return pass(std::move(known));
    if ((*known)->empty()) return {};
  }
  auto added = add(place, record);
  if (!added || record.fate != fs::Fate::kMoved || record.from.second.empty()) return added;
  auto trace = record;
  trace.name = record.from.second;
  trace.fate = fs::Fate::kTrace;
  trace.from = place;
  return add(record.from, trace);
}

Task<Result<Unit>> SnapshotCare::work() {
  if (pass_.pools.empty()) {
    const auto is_later = [now_ms = env_.mono_ms()](const End& end) { return end.due_ms > now_ms; };
    const auto last = ends_.begin() + std::min(std::ssize(ends_), kEndLookupsAtOnce);
    pass_.ends = std::find_if(ends_.begin(), last, is_later) - ends_.begin();
    for (const auto& [pool, heads] : pools_) pass_.pools.insert(pool);
  }
  // A put lets the daemon's loop go on. Without one, the next tick continues the pass.
  for (std::ptrdiff_t lookups = 0; !pass_.pools.empty() && lookups < kEndLookupsAtOnce;) {
    const auto pool = *pass_.pools.begin();
    Choice chosen;
    // A pool without snapshots gets nothing, so a damaged one holds up the others only until then.
    for (std::ptrdiff_t i = 0; i < pass_.ends && pools_.contains(pool); ++i) {
      auto looked = choose(pool, ends_.begin()[i], &chosen);
      if (!looked) co_return pass(std::move(looked));
    }
    auto done = co_await snapshots_.put_ends(pool, chosen.unput);
    if (!done) co_return done;
    pass_.pools.erase(pool);
    lookups = chosen.unput.empty() ? lookups + pass_.ends : 0;
  }
  if (pass_.pools.empty()) ends_.erase(ends_.begin(), ends_.begin() + pass_.ends);
  co_return Unit{};
}

bool SnapshotCare::is_due() const {
  return !is_working_ && !ends_.empty() && env_.mono_ms() >= std::max(retry_ms_, ends_.front().due_ms);
}

void SnapshotCare::tick() {
  if (!is_due()) return;
  is_working_ = true;
  spawn(work(), [this](const Result<Unit>& done) {
    is_working_ = false;
    retry_ms_ = done ? 0 : env_.mono_ms() + kEndsRetryMs;
  });
}

}  // namespace kinfs::daemon
