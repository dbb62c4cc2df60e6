#include "daemon/host/tree/use_log.h"

#include "fs/format/fields.h"

namespace kinfs::daemon {
namespace {

constexpr ByteView kUsePrefix = "!use";
constexpr std::uint64_t kHandfulOfFiles = 4;  // are no pass, however large
constexpr std::uint64_t kMostFilesByHand = 16, kMostFilesOfPass = 4096;
// The pauses that end a burst. A pass may spend long on small files, of which no note tells.
constexpr std::int64_t kLoopPauseMs = 750, kProcessPauseMs = 5000, kPassPauseMs = 60'000;
constexpr std::int64_t kBurstKeptMs = 120'000;  // mounts tell of an open file each minute

}  // namespace

void LastUse::merge(const LastUse& other) {
  *this = {std::max(written, other.written), std::max(read, other.read), std::max(brought, other.brought),
           std::max(passed, other.passed)};
}

LastUse UseLog::Touch::use() const {
  const auto size = std::max(burst->size_for(place), burst->loop ? burst->loop->size_for(place_in_loop) : Size::kFew);
  if (size == Size::kFew) return is_write ? LastUse{.written = at} : LastUse{.read = at};
  return is_write ? LastUse{.brought = at} : LastUse{.passed = size == Size::kPass ? at : 0};
}

UseLog::UseLog(Store& store, fs::Env& env) : store_(store), env_(env) {
  std::int64_t latest = 0;
  for (Bytes from;;) {
    const auto page = store.past(kUsePrefix, from, {}).value_or(PastEntries());
    if (page.empty()) break;
    for (const auto& [key, value] : page) {
      const auto use = fs::unpack<LastUse>(value);
      if (!use || key.size() <= kUsePrefix.size() + fs::kTagHashBytes) continue;
      entries_[key.substr(kUsePrefix.size())] = {*use, *use, {}};
      latest = std::max(latest, use->latest());
    }
    from = page.back().first + '\0';
  }
  offset_ms_ = latest + kBurstKeptMs - env.mono_ms();
}

std::shared_ptr<UseLog::Burst> UseLog::burst_for(const fs::UseNote& note) {
  const bool is_write = note.kind == fs::UseNote::Kind::kWrite;
  auto& burst = bursts_[{note.process, is_write}];
  const bool is_known_pass = burst && burst->size != Size::kFew && note.process != 0;
  if (burst && note.from_ms - burst->last_ms < (is_known_pass ? kPassPauseMs : kProcessPauseMs)) return burst;
  burst = std::make_shared<Burst>();
  auto& loop = loops_[is_write];
  if (!loop || note.from_ms - loop->last_ms >= kLoopPauseMs) loop = std::make_shared<Burst>();
  if (note.from_ms < loop->last_ms - kProcessPauseMs) return burst;  // the file was open while the loop went on
  ++loop->processes;
  burst->loop = loop;
  return burst;
}

/// Returns the place of the file in the burst.
std::uint64_t UseLog::count(Burst& burst, const fs::UseNote& note, std::uint64_t room_bytes) {
  const auto folder = fs::partition_in(note.row);
  if (note.kind != fs::UseNote::Kind::kGlance) burst.bytes += note.bytes;
  if (burst.files == burst.leads.size() && burst.files < kHandfulOfFiles && burst.bytes <= room_bytes / 16) {
    burst.leads.push_back(folder);
  } else if (std::ranges::count(burst.leads, folder) != 0) {
    std::ranges::replace(burst.leads, folder, Bytes());
    ++changes_;
  }
  burst.last_ms = std::max(burst.last_ms, note.until_ms);
  return burst.files++;
}

void UseLog::judge(Burst& burst, std::uint64_t room_bytes) {
  const auto exceeds = [&](std::uint64_t files, std::uint64_t bytes) {
    return !counts_scans_ && (burst.files > files || (burst.files > kHandfulOfFiles && burst.bytes > bytes));
  };
  const auto size = exceeds(kMostFilesOfPass, room_bytes)       ? Size::kScan
                    : exceeds(kMostFilesByHand, room_bytes / 2) ? Size::kPass
                                                                : Size::kFew;
  if (std::exchange(burst.size, size) != size) ++changes_;
}

void UseLog::add(const fs::UseNote& note, std::uint64_t room_bytes) {
  using enum fs::UseNote::Kind;
  if (note.kind == kImport) {
    entries_[note.row].settled.brought = now();
    unsettled_.insert(note.row);
    ++changes_;
    return;
  }
  const auto burst = burst_for(note);
  const auto loop = burst->loop;
  std::optional<std::uint64_t> place, place_in_loop;
  if (const auto known = entries_.find(note.row); known != entries_.end()) {
    for (const auto& earlier : known->second.touches) {
      if (earlier.burst == burst) place = earlier.place;
      if (loop && earlier.burst->loop == loop) place_in_loop = earlier.place_in_loop;
    }
  }
  if (!place) place = count(*burst, note, room_bytes);
  if (!place_in_loop) place_in_loop = loop ? count(*loop, note, room_bytes) : 0;
  judge(*burst, room_bytes);
  if (loop && burst->size != Size::kFew && loop->processes <= kMostFilesByHand) {
    // The pass of one process says nothing of the others that run beside it.
    loop->files -= std::min(loop->files, burst->files);
    loop->bytes -= std::min(loop->bytes, burst->bytes);
    burst->loop.reset();
  }
  if (loop && loop->processes > kHandfulOfFiles) judge(*loop, room_bytes);
  const auto at = std::max<std::int64_t>(1, note.from_ms + offset_ms_);
  if (note.kind != kGlance) keep(note.row, {burst, *place, *place_in_loop, at, note.kind == kWrite});
}

void UseLog::keep(const fs::RowTag& row, const Touch& touch) {
  constexpr std::size_t kMostTouches = 4;
  if (touch.use() == LastUse{}) return;
  auto& [settled, stored, touches] = entries_[row];
  if (const auto same = std::ranges::find(touches, touch.burst, &Touch::burst); same != touches.end()) {
    same->at = std::max(same->at, touch.at);
  } else {
    touches.push_back(touch);
  }
  if (touches.size() > kMostTouches) {
    settled.merge(touches.front().use());
    touches.erase(touches.begin());
  }
  unsettled_.insert(row);
  ++changes_;
}

bool UseLog::copy(const fs::RowTag& from, const fs::RowTag& to) {
  auto both = of(from);
  both.merge(of(to));
  if (both == of(to)) return false;
  const auto before = of(to);
  const auto& source = entries_.at(from);
  entries_[to].settled.merge(source.settled);
  for (const auto& touch : source.touches) keep(to, touch);
  unsettled_.insert(to);
  ++changes_;
  return of(to) != before;
}

void UseLog::forget(const fs::RowTag& row) {
  const auto entry = entries_.extract(row);
  if (!entry) return;
  if (entry.mapped().stored != LastUse{}) to_drop_.push_back(Bytes(kUsePrefix) + row);
  unsettled_.erase(entry.key());
  ++changes_;
}

LastUse UseLog::of(const fs::RowTag& row) const {
  const auto it = entries_.find(row);
  if (it == entries_.end()) return {};
  auto out = it->second.settled;
  for (const auto& touch : it->second.touches) out.merge(touch.use());
  return out;
}

std::vector<fs::RowTag> UseLog::rows() const {
  std::vector<fs::RowTag> out;
  out.reserve(entries_.size());
  for (const auto& [row, entry] : entries_) out.push_back(row);
  return out;
}

void UseLog::save(bool may_store) {
  const auto now_ms = env_.mono_ms();
  if (saved_changes_ == changes_ && now_ms - saved_ms_ < kBurstKeptMs) return;
  const auto has_ended = [&](const std::shared_ptr<Burst>& one) {
    return !one || now_ms - one->last_ms > kBurstKeptMs;
  };
  std::erase_if(bursts_, [&](const auto& one) { return has_ended(one.second); });
  Batch batch;
  for (const auto& row : std::exchange(unsettled_, {})) {
    auto& entry = entries_.at(row);
    std::erase_if(entry.touches, [&](const Touch& touch) {
      const bool is_final = has_ended(touch.burst) && has_ended(touch.burst->loop);
      if (is_final) entry.settled.merge(touch.use());
      return is_final;
    });
    const auto use = of(row);
    if (use != entry.stored || !entry.touches.empty()) unsettled_.insert(row);
    if (use == LastUse{}) {
      forget(row);
    } else if (may_store && use != entry.stored) {
      batch.put_past.emplace_back(Bytes(kUsePrefix) + row, fs::pack(use));
    }
  }
  saved_changes_ = changes_;
  saved_ms_ = now_ms;
  std::erase_if(to_drop_, [this](const Bytes& key) { return has(key.substr(kUsePrefix.size())); });
  batch.drop_past = to_drop_;
  // A batch without rows would take the space that the store keeps for removals.
  if (!may_store || batch.empty() || store_.usage().full || !store_.apply(batch)) return;
  to_drop_.clear();
  for (const auto& [key, value] : batch.put_past) {
    const auto row = key.substr(kUsePrefix.size());
    entries_.at(row).stored = of(row);
  }
}

}  // namespace kinfs::daemon
