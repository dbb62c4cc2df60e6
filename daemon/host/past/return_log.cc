#include "daemon/host/past/return_log.h"

#include <algorithm>
#include <map>

#include "fs/format/keys.h"
#include "fs/format/links.h"
#include "fs/rows/put_checks.h"

namespace kinfs::daemon {
namespace {

constexpr std::string_view kReturnsPrefix = "!return";
constexpr std::size_t kReturnsPerPut = 64;
constexpr std::int64_t kOthersReturnDelayMs = 3000;  // the host that has made the version goes first
constexpr std::int64_t kReturnsRetryMs = 10'000;

Bytes prefix_of_returns(const fs::FileId& file) { return Bytes(kReturnsPrefix).append(bytes_view(file)); }

/// Returns whether the notes tell anything new.
bool add_notes(const PastEntries& notes, fs::Returns* all) {
  bool out = false;
  for (const auto& [key, value] : notes)
    out |= fs::add_return(fs::unpack<fs::Return>(value).value_or(fs::Return{.is_untraceable = true}), all);
  return out;
}

}  // namespace

Result<fs::Returns> waiting_returns(const Store& store, const fs::FileId& file) {
  fs::Returns out;
  for (Bytes from;;) {
    auto page = store.past(prefix_of_returns(file), from, {});
    if (!page) return pass(std::move(page));
    if (page->empty()) return out;
    add_notes(*page, &out);
    from = page->back().first + '\0';
  }
}

void ReturnLog::changing(const RowKey& key, const Row& before, const Row& after) {
  const auto directory = fs::directory_of(key.partition_key);
  const auto name = fs::name_of(key.sort_key);
  if (!directory || name.empty() || (name.front() == '/' && name != fs::kBodyName)) return;
  Hlc reaped;
  for (const auto& version : after.versions) {
    if (!before.context.covers(version.event)) reaped = std::max(reaped, reaped_until_(key, version.dot.node));
  }
  std::ranges::move(fs::returns_by({*directory, std::string(name)}, before, after, reaped),
                    std::back_inserter(unsaved_));
}

void ReturnLog::add_to(Batch& batch) {
  for (const auto& note : std::exchange(unsaved_, {})) {
    const auto value = fs::pack(note);
    batch.put_past.emplace_back(prefix_of_returns(note.file).append(bytes_view(md5(value))), value);
    look_within(note.version.host == client_.host() ? 0 : kOthersReturnDelayMs);
  }
}

Task<Result<bool>> ReturnLog::compare(const Bytes& file, const PastEntries& notes,
                                      std::vector<fs::RowChange>* changes) {
  const RowKey key{kVolumeHome, fs::kReturnsPartition, file};
  // A host reads its own replica when it is cut off.
  auto known = fs::returns_in(store_.get(key).value_or(Row{}));
  if (!add_notes(notes, &known)) co_return true;
  auto got = co_await client_.get(key.volume, key.partition_key, file);
  if (!got) co_return pass(std::move(got));
  known = fs::returns_in(got->row);
  if (!add_notes(notes, &known)) co_return false;
  const auto clock = std::max(client_.next_hlc(), Hlc{got->row.latest().value + 1});
  auto& put = changes->emplace_back().put;
  put.sort_key = file;
  put.base = std::move(got->row);
  put.base.versions.clear();
  put.add.push_back({{}, client_.next_event(), clock, env_.wall_ns(), client_.host()});
  put.add.back().value = fs::pack(known);
  co_return false;
}

Task<Result<Unit>> ReturnLog::work() {
  if (next_.empty()) due_ms_ = INT64_MAX;
  auto page = store_.past(kReturnsPrefix, next_, {.rows = kReturnsPerPut});
  if (!page) co_return pass(std::move(page));
  next_ = page->empty() ? Bytes() : page->back().first + '\0';
  std::map<Bytes, PastEntries> by_file;
  for (const auto& note : *page) by_file[note.first.substr(kReturnsPrefix.size(), sizeof(fs::FileId))].push_back(note);
  std::vector<fs::RowChange> changes;
  Batch done;
  for (const auto& one : by_file) {
    auto is_there = co_await compare(one.first, one.second, &changes);
    if (!is_there && is_there.error().code != Errc::kCorrupt) co_return pass(std::move(is_there));
    if (is_there.value_or(false)) {
      for (const auto& note : one.second) done.drop_past.push_back(note.first);
    } else {
      look_within(kReturnsRetryMs);
    }
  }
  if (!done.empty() && !store_.apply(done)) look_within(kReturnsRetryMs);
  if (changes.empty()) co_return Unit{};
  auto putting = fs::put_checked(client_, env_, kVolumeHome, fs::kReturnsPartition, changes, {.sync = true});
  const auto put = co_await putting;
  co_return put.map([](const PutResult&) { return Unit{}; });
}

void ReturnLog::tick() {
  if (idle()) return;
  is_working_ = true;
  spawn(work(), [this](const Result<Unit>& done) {
    is_working_ = false;
    if (done) return;
    next_.clear();
    due_ms_ = env_.mono_ms() + kReturnsRetryMs;
  });
}

}  // namespace kinfs::daemon
