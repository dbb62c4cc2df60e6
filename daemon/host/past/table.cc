#include "daemon/host/past/table.h"

#include "daemon/host/past/departures.h"
#include "fs/format/fields.h"
#include "fs/format/keys.h"
#include "storage/disk/damage.h"

namespace kinfs::daemon {
namespace {

constexpr const char* kSumsKey = "s";
constexpr const char* kCalendarKey = "t";
constexpr const char* kMassChangesKey = "m";
constexpr const char* kBlockPurgesKey = "!purges";
constexpr ScanLimit kIndexedAtOnce{.bytes = 1 << 20, .rows = 256};
constexpr std::size_t kAgeBytes = 120;  // of an entry by age, without the name

Bytes with_stamp(Bytes key, std::uint64_t stamp) {
  append_be64(key, stamp);
  return key;
}

std::uint64_t stamp_in(ByteView key) { return key.size() < 8 ? 0 : read_be64(key, key.size() - 8); }

Bytes directory_key(const fs::DirectoryId& id) { return Bytes("v").append(bytes_view(id)); }

Bytes version_key(const fs::NamePlace& place, std::uint64_t stamp) {
  return with_stamp(directory_key(place.first) + place.second + '\0', stamp);
}

TreeRef past_ref(const BlockTree& tree, std::uint64_t stamp, bool is_used) {
  return {tree, {kVolumeHome, {}, {}}, with_stamp(Bytes(kPastHolder), stamp), is_used ? 0U : 1U};
}

/// Such a record needs no entry in the journal.
bool has_no_value(const fs::PastVersion& record) {
  return record.fate == fs::Fate::kTrace || record.fate == fs::Fate::kEarly || record.is_gap();
}

/// Returns nullopt also if the entry cannot be read.
std::optional<Bytes> entry_at(const Store& store, ByteView key) {
  auto found = store.past(key, {}, {.rows = 1});
  return found && !found->empty() ? std::optional(std::move(found->front().second)) : std::nullopt;
}

/// Applies the batch after each page.
Result<void> each_entry(Store& store, ByteView prefix,
                        const std::function<void(const Bytes&, const Bytes&, Batch*)>& visit) {
  for (Bytes from;;) {
    auto page = store.past(prefix, from, kIndexedAtOnce);
    if (!page) return pass(std::move(page));
    if (page->empty()) return {};
    Batch batch;
    for (const auto& [key, value] : *page) visit(key, value, &batch);
    if (auto done = store.apply(batch); !done) return done;
    from = page->back().first + '\0';
  }
}

}  // namespace

PastTable::PastTable(Store& store) : store_(store) {
  const auto found = store.past(kSumsKey, {}, {.rows = 1});
  if (found && !found->empty()) sums_ = stored_ = fs::unpack<PastSums>(found->front().second).value_or(PastSums{});
  for (last_appended_ = sums_.last_stamp;;) {
    const auto page = store.past("j", with_stamp("j", last_appended_ + 1), {});
    backlog_.entries += page ? page->size() : 1;
    if (!page || page->empty()) break;
    last_appended_ = stamp_in(page->back().first);
  }
}

BlockPurges PastTable::block_purges() const {
  return fs::unpack<BlockPurges>(entry_at(store_, kBlockPurgesKey).value_or(Bytes())).value_or(BlockPurges{});
}

Result<void> PastTable::save(const BlockPurges& purges) {
  Batch batch;
  batch.put_past.emplace_back(kBlockPurgesKey, fs::pack(purges));
  return store_.apply(batch);
}

PastCalendar PastTable::calendar() const {
  const auto found = store_.past(kCalendarKey, {}, {.rows = 1});
  return fs::unpack<PastCalendar>(found && !found->empty() ? found->front().second : Bytes())
      .value_or(PastCalendar(static_cast<std::int64_t>(last_appended_)));
}

Result<void> PastTable::save(const PastCalendar& calendar) {
  Batch batch;
  batch.put_past.emplace_back(kCalendarKey, fs::pack(calendar));
  return store_.apply(batch);
}

std::vector<fs::MassChange> PastTable::mass_changes() const {
  const auto found = store_.past(kMassChangesKey, {}, {.rows = 1});
  return fs::unpack<std::vector<fs::MassChange>>(found && !found->empty() ? found->front().second : Bytes())
      .value_or(std::vector<fs::MassChange>());
}

Result<void> PastTable::save(const std::vector<fs::MassChange>& changes) {
  Batch batch;
  batch.put_past.emplace_back(kMassChangesKey, fs::pack(changes));
  return store_.apply(batch);
}

Result<std::optional<fs::PastVersion>> PastTable::whole(ByteView value) const {
  auto record = fs::unpack<fs::PastVersion>(value);
  if (!record) return std::nullopt;
  if (has_no_value(*record) || !record->version.value.empty()) return std::move(*record);
  auto found = store_.past(with_stamp("j", record->stamp), {}, {.rows = 1});
  if (!found) return pass(std::move(found));
  auto arrival = fs::unpack<PastArrival>(found->empty() ? ByteView() : found->front().second);
  if (!arrival) return std::nullopt;
  record->version = std::move(arrival->record.version);
  // Old data has these facts only in the journal.
  if (!arrival->moved_to.second.empty()) record->from = arrival->moved_to;
  if (!arrival->markers.empty()) note_end({.versions = std::move(arrival->markers)}, &*record);
  return std::move(*record);
}

Result<std::vector<fs::PastVersion>> PastTable::versions(const fs::NamePlace& place, std::uint64_t stamp,
                                                         std::size_t most, std::vector<PastAge>* damaged) const {
  const auto prefix = directory_key(place.first);
  std::vector<fs::PastVersion> out;
  for (auto from = version_key(place, stamp); out.empty();) {
    auto entries = store_.past(prefix, from, {.rows = most});
    if (!entries) return pass(std::move(entries));
    if (entries->empty()) break;
    for (const auto& [key, value] : *entries) {
      auto record = whole(value);
      if (!record) return pass(std::move(record));
      if (*record) {
        out.push_back(std::move(**record));
      } else if (damaged != nullptr) {
        damaged->push_back({{place.first, key.c_str() + prefix.size()}, stamp_in(key)});
      }
    }
    from = entries->back().first + '\0';
  }
  return out;
}

Result<fs::PastVersion> PastTable::version(const fs::NamePlace& place, std::uint64_t stamp) const {
  auto found = versions(place, stamp, 1);
  if (!found) return pass(std::move(found));
  if (found->empty() || found->front().stamp != stamp) return fail(Errc::kNotFound, "the version has left the history");
  return std::move(found->front());
}

std::optional<PastAge> PastTable::age_from(std::uint64_t stamp) const {
  for (auto from = with_stamp("a", stamp);;) {
    const auto found = store_.past("a", from, {.rows = 1});
    if (!found || found->empty()) return std::nullopt;
    if (auto age = fs::unpack<PastAge>(found->front().second)) return std::move(*age);
    from = found->front().first + '\0';
  }
}

std::optional<PastAge> PastTable::age_of(std::uint64_t stamp) const {
  const auto found = store_.past(with_stamp("a", stamp), {}, {.rows = 1});
  auto age = fs::unpack<PastAge>(found && !found->empty() ? found->front().second : Bytes());
  return age ? std::optional(std::move(*age)) : std::nullopt;
}

Result<std::vector<PastAge>> PastTable::ages_from(std::uint64_t stamp) const {
  std::vector<PastAge> out;
  for (auto from = with_stamp("a", stamp); out.empty();) {
    auto page = store_.past("a", from, {});
    if (!page) return pass(std::move(page));
    if (page->empty()) break;
    for (const auto& [key, value] : *page) {
      if (auto age = fs::unpack<PastAge>(value)) out.push_back(std::move(*age));
    }
    from = page->back().first + '\0';
  }
  return out;
}

std::uint64_t PastTable::append(PastArrival arrival, std::int64_t now_ns, Batch* batch) {
  auto& record = arrival.record;
  record.stamp = last_appended_ = std::max(last_appended_ + 2, static_cast<std::uint64_t>(now_ns));
  const auto& [key, value] = batch->put_past.emplace_back(with_stamp("j", record.stamp), fs::pack(arrival));
  if (record.version.tree) batch->put_refs.push_back(past_ref(*record.version.tree, record.stamp, true));
  ++backlog_.entries;
  backlog_.bytes += value.size() + arrival.block_bytes;
  backlog_.block_bytes += arrival.block_bytes;
  return record.stamp;
}

Result<void> PastTable::index_some(const std::function<bool(PastArrival&)>& keeps) {
  auto page = store_.past("j", with_stamp("j", sums_.last_stamp + 1), kIndexedAtOnce);
  if (!page) return pass(std::move(page));
  if (page->empty()) {
    backlog_ = {};
    return {};
  }
  Batch batch;
  for (const auto& [key, value] : *page) {
    sums_.last_stamp = stamp_in(key);
    auto one = fs::unpack<PastArrival>(value);
    if (!one || !keeps(*one)) {
      batch.drop_past.push_back(key);
      continue;
    }
    index_one(key, value.size(), std::move(*one), &batch);
  }
  return commit(batch);
}

void PastTable::index_one(const Bytes& key, std::size_t bytes, PastArrival arrival, Batch* batch) {
  auto& record = arrival.record;
  const fs::NamePlace place{arrival.directory, record.name};
  record.version.value.clear();
  record.version.tree.reset();
  if (!arrival.moved_to.second.empty()) {
    fs::PastVersion trace{arrival.moved_to.second, record.version, fs::Fate::kTrace, record.went_ns, 0, record.uid};
    trace.from = place;
    trace.stamp = record.stamp - 1;
    trace.received_ns = record.received_ns;
    add({arrival.moved_to}, trace, batch);
  }
  if (has_no_value(record)) batch->drop_past.push_back(key);
  add({.place = place,
       .record_bytes = has_no_value(record) ? 0 : bytes,
       .block_bytes = arrival.block_bytes,
       .may_be_thinned = arrival.may_be_thinned,
       .is_protected = arrival.is_protected,
       .is_sent = arrival.is_sent},
      record, batch);
}

/// Each step can be repeated, so the note of the loss stays until the last one is done.
Result<void> PastTable::record_loss(const std::function<bool(PastArrival&)>& keeps) {
  if (!entry_at(store_, kLossKey)) return {};
  sums_.known_since_ns = stored_.known_since_ns = 0;
  auto done = each_entry(store_, "j", [&](const Bytes& key, const Bytes& value, Batch* batch) {
    if (auto one = fs::unpack<PastArrival>(value); one && keeps(*one))
      mend_arrival(key, value.size(), std::move(*one), batch);
  });
  if (done) done = each_entry(store_, "v", std::bind_front(&PastTable::mend_version, this));
  sums_.versions = sums_.record_bytes = sums_.block_bytes = 0;
  const auto count = [this](const Bytes& key, const Bytes& value, Batch* batch) {
    const auto age = fs::unpack<PastAge>(value);
    if (!age || !entry_at(store_, version_key(age->place, age->stamp))) return batch->drop_past.push_back(key);
    sums_.versions += age->is_gap ? 0 : 1;
    sums_.record_bytes += age->record_bytes;
    sums_.block_bytes += age->block_bytes;
    sums_.last_stamp = last_appended_ = std::max(last_appended_, age->stamp);
  };
  if (done) done = each_entry(store_, "a", count);
  if (!done) {
    sums_ = stored_;
    return done;
  }
  if (const auto oldest = age_from(0); oldest && !entry_at(store_, kSumsKey)) {
    // The limits are lost too, and the usual ones must not end a longer history.
    const auto days = static_cast<std::int64_t>(sums_.last_stamp - oldest->stamp) / fs::kDayNs + 1;
    sums_.limits.days = std::clamp(days, sums_.limits.days, fs::kMostHistoryDays);
  }
  Batch batch;
  batch.drop_past.emplace_back(kLossKey);
  return commit(batch);
}

void PastTable::mend_arrival(const Bytes& key, std::size_t bytes, PastArrival arrival, Batch* batch) {
  const auto& record = arrival.record;
  const auto listed = fs::unpack<fs::PastVersion>(
      entry_at(store_, version_key({arrival.directory, record.name}, record.stamp)).value_or(Bytes()));
  const bool was_dropped = listed && listed->is_gap();
  if (record.version.tree) batch->put_refs.push_back(past_ref(*record.version.tree, record.stamp, !was_dropped));
  if (was_dropped) {
    batch->drop_past.push_back(key);
  } else if (!listed || !age_of(record.stamp)) {
    index_one(key, bytes, std::move(arrival), batch);
  }
}

void PastTable::mend_version(ByteView key, ByteView value, Batch* batch) {
  auto record = fs::unpack<fs::PastVersion>(value);
  if (!record) return;
  const bool is_lost =
      !has_no_value(*record) && record->version.value.empty() && !entry_at(store_, with_stamp("j", record->stamp));
  if (is_lost && (record->size == 0 || !record->was_in_row())) {  // it may be a folder, for which no gap can stand
    batch->drop_past.emplace_back(key);
  } else if (is_lost || !age_of(record->stamp)) {
    if (is_lost)
      record->stub =
          fs::encode(fs::Entry{.mode = 0600, .uid = record->uid, .file_id = fs::file_id(record->version.event)});
    PastAge age{{{}, record->name}};
    std::ranges::copy(key.substr(1, sizeof(fs::DirectoryId)), age.place.first.begin());
    add(std::move(age), *record, batch);
  }
}

void PastTable::add(PastAge age, const fs::PastVersion& record, Batch* batch) {
  age.stamp = record.stamp;
  age.came_ns = fs::came_ns(record.version);
  age.went_ns = record.went_ns;
  age.is_gap = record.is_gap() || record.fate == fs::Fate::kEarly;
  const auto& [key, value] = batch->put_past.emplace_back(version_key(age.place, age.stamp), fs::pack(record));
  age.record_bytes += key.size() + value.size() + kAgeBytes + record.name.size();
  batch->put_past.emplace_back(with_stamp("a", age.stamp), fs::pack(age));
  sums_.versions += age.is_gap ? 0 : 1;
  sums_.record_bytes += age.record_bytes;
  count_blocks(age.stamp, 0, age.block_bytes);
  count_step(age, 0, age.bytes());
}

void PastTable::count_step(const PastAge& age, std::uint64_t before, std::uint64_t after) {
  if (age.may_be_thinned && age.stamp < sums_.steps_counted_until)
    sums_.step_bytes += after - std::min(sums_.step_bytes, before);
}

bool PastTable::count_some_steps() {
  if (sums_.steps_counted_until > sums_.last_stamp) return false;
  const auto page = ages_from(sums_.steps_counted_until);
  if (!page) return false;
  stored_.steps_counted_until = sums_.steps_counted_until = 1 + (page->empty() ? sums_.last_stamp : page->back().stamp);
  for (const auto& age : *page) count_step(age, 0, age.bytes());
  stored_.step_bytes = sums_.step_bytes;
  return true;
}

void PastTable::count_blocks(std::uint64_t stamp, std::uint64_t before, std::uint64_t after) {
  sums_.block_bytes += after - std::min(sums_.block_bytes, before);
  if (stamp < lent_.until) lent_.block_bytes += after - std::min(lent_.block_bytes, before);
}

/// The sums may be too low after a damaged database was rebuilt.
void PastTable::drop(const PastAge& age, const std::optional<BlockTree>& tree, Batch* batch) {
  batch->drop_past.push_back(version_key(age.place, age.stamp));
  batch->drop_past.push_back(with_stamp("a", age.stamp));
  batch->drop_past.push_back(with_stamp("j", age.stamp));
  if (tree) batch->put_refs.push_back(past_ref(*tree, age.stamp, false));
  dropped_until_ns_ = std::max(dropped_until_ns_, age.went_ns);
  sums_.versions -= std::min<std::uint64_t>(sums_.versions, age.is_gap ? 0 : 1);
  sums_.record_bytes -= std::min(sums_.record_bytes, age.record_bytes);
  count_blocks(age.stamp, age.block_bytes, 0);
  count_step(age, age.bytes(), 0);
}

void PastTable::leave_gap(const PastAge& age, const std::optional<BlockTree>& tree, const fs::PastVersion& gap,
                          Batch* batch) {
  drop(age, tree, batch);
  std::erase(batch->drop_past, version_key(age.place, age.stamp));
  std::erase(batch->drop_past, with_stamp("a", age.stamp));
  add({age.place}, gap, batch);
}

std::uint64_t PastTable::insert(PastAge age, fs::PastVersion record, Batch* batch) {
  for (record.stamp = age.stamp; age_of(record.stamp);) ++record.stamp;
  record.adopted_at = sums_.last_stamp = last_appended_ = std::max(last_appended_, record.stamp);
  age.record_bytes = 0;
  if (!has_no_value(record)) {
    const PastArrival arrival{age.place.first, record, age.block_bytes};
    age.record_bytes = batch->put_past.emplace_back(with_stamp("j", record.stamp), fs::pack(arrival)).second.size();
    if (record.version.tree) batch->put_refs.push_back(past_ref(*record.version.tree, record.stamp, true));
  }
  record.version.value.clear();
  record.version.tree.reset();
  add(std::move(age), record, batch);
  return record.stamp;
}

Result<void> PastTable::add_former_stamps(const fs::NamePlace& place, std::uint64_t stamp,
                                          const std::vector<fs::FormerStamp>& stamps) {
  auto found = store_.past(version_key(place, stamp), {}, {.rows = 1});
  if (!found) return pass(std::move(found));
  auto record = fs::unpack<fs::PastVersion>(found->empty() ? ByteView() : ByteView(found->front().second));
  if (!record) return pass(std::move(record));
  auto& known = record->former_stamps;
  const auto before = known.size();
  for (const auto& one : stamps) {
    if (std::ranges::count(known, one) == 0) known.push_back(one);
  }
  if (known.size() == before) return {};
  Batch batch;
  batch.put_past.emplace_back(version_key(place, stamp), fs::pack(*record));
  return store_.apply(batch);
}

void PastTable::set_block_bytes(PastAge age, std::uint64_t bytes, Batch* batch) {
  count_step(age, age.block_bytes, bytes);
  count_blocks(age.stamp, std::exchange(age.block_bytes, bytes), bytes);
  batch->put_past.emplace_back(with_stamp("a", age.stamp), fs::pack(age));
}

Result<void> PastTable::commit(Batch& batch) {
  batch.put_past.emplace_back(kSumsKey, fs::pack(sums_));
  auto done = store_.apply(batch);
  if (done) stored_ = sums_;
  // These tell of losses, which a failed write does not take back.
  stored_.known_since_ns = std::max(stored_.known_since_ns, sums_.known_since_ns);
  stored_.owes_purge |= sums_.owes_purge;
  sums_ = stored_;
  return done;
}

}  // namespace kinfs::daemon
