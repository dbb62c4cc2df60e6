#include "daemon/past/table.h"

#include "fs/past/fields.h"

namespace kinfs::daemon {
namespace {

constexpr const char* kSumsKey = "s";
constexpr std::size_t kAgeBytes = 120;  // of an entry by age, without the name

Bytes with_stamp(Bytes key, std::uint64_t stamp) {
  append_be64(key, stamp);
  return key;
}

Bytes directory_key(const fs::DirectoryId& id) { return Bytes("v").append(bytes_view(id)); }

Bytes version_key(const fs::NamePlace& place, std::uint64_t stamp) {
  return with_stamp(directory_key(place.first) + place.second + '\0', stamp);
}

TreeRef past_ref(const BlockTree& tree, std::uint64_t stamp, bool is_used) {
  return {tree, {kVolumeHome, {}, {}}, with_stamp(Bytes(kPastHolder), stamp), is_used ? 0U : 1U};
}

}  // namespace

PastTable::PastTable(Store& store) : store_(store) {
  const auto found = store.past(kSumsKey, {}, {.rows = 1});
  if (found && !found->empty()) sums_ = stored_ = fs::unpack<PastSums>(found->front().second).value_or(PastSums{});
}

Result<std::vector<fs::PastVersion>> PastTable::versions(const fs::NamePlace& place, std::uint64_t stamp,
                                                         std::size_t most) const {
  auto entries = store_.past(directory_key(place.first), version_key(place, stamp), {.rows = most});
  if (!entries) return pass(std::move(entries));
  std::vector<fs::PastVersion> out;
  for (const auto& [key, value] : *entries) {
    auto record = fs::unpack<fs::PastVersion>(value);
    if (!record) return pass(std::move(record));
    out.push_back(std::move(*record));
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
  const auto found = store_.past("a", with_stamp("a", stamp), {.rows = 1});
  if (!found || found->empty()) return std::nullopt;
  const auto age = fs::unpack<PastAge>(found->front().second);
  return age ? std::optional(*age) : std::nullopt;
}

Result<std::uint64_t> PastTable::bytes_from(std::uint64_t stamp) const {
  std::uint64_t out = 0;
  for (auto from = with_stamp("a", stamp);;) {
    auto page = store_.past("a", from, {});
    if (!page) return pass(std::move(page));
    if (page->empty()) return out;
    for (const auto& [key, value] : *page) {
      if (const auto age = fs::unpack<PastAge>(value)) out += age->record_bytes + age->block_bytes;
    }
    from = page->back().first + '\0';
  }
}

void PastTable::add(PastAge age, fs::PastVersion record, std::int64_t now_ns, Batch* batch) {
  age.stamp = record.stamp = sums_.last_stamp = std::max(sums_.last_stamp + 1, static_cast<std::uint64_t>(now_ns));
  age.came_ns = fs::came_ns(record.version);
  age.went_ns = record.went_ns;
  const auto& [key, value] = batch->put_past.emplace_back(version_key(age.place, age.stamp), fs::pack(record));
  age.record_bytes = key.size() + value.size() + kAgeBytes + record.name.size();
  batch->put_past.emplace_back(with_stamp("a", age.stamp), fs::pack(age));
  if (record.version.tree) batch->put_refs.push_back(past_ref(*record.version.tree, age.stamp, true));
  ++sums_.versions;
  sums_.record_bytes += age.record_bytes;
  sums_.block_bytes += age.block_bytes;
}

/// The sums may be too low after a damaged database was rebuilt.
void PastTable::drop(const PastAge& age, const std::optional<BlockTree>& tree, Batch* batch) {
  batch->drop_past.push_back(version_key(age.place, age.stamp));
  batch->drop_past.push_back(with_stamp("a", age.stamp));
  if (tree) batch->put_refs.push_back(past_ref(*tree, age.stamp, false));
  sums_.versions -= std::min<std::uint64_t>(sums_.versions, 1);
  sums_.record_bytes -= std::min(sums_.record_bytes, age.record_bytes);
  sums_.block_bytes -= std::min(sums_.block_bytes, age.block_bytes);
}

void PastTable::set_block_bytes(PastAge age, std::uint64_t bytes, Batch* batch) {
  sums_.block_bytes += bytes - std::exchange(age.block_bytes, bytes);
  batch->put_past.emplace_back(with_stamp("a", age.stamp), fs::pack(age));
}

Result<void> PastTable::commit(Batch& batch) {
  batch.put_past.emplace_back(kSumsKey, fs::pack(sums_));
  auto done = store_.apply(batch);
  if (done) stored_ = sums_;
  sums_ = stored_;
  return done;
}

}  // namespace kinfs::daemon
