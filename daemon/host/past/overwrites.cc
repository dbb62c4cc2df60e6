#include "daemon/host/past/overwrites.h"

#include "fs/format/fields.h"
#include "fs/format/program_files.h"

namespace kinfs::daemon {
namespace {

constexpr ByteView kOverwrittenPrefix = "!over", kAllowedKey = "!allow";
constexpr std::int64_t kRoutineNs = 36 * fs::kHourNs;  // a nightly job may be late

struct AllowedUntil {
  std::int64_t ns = 0;
  static auto fields(auto& v) { return std::tie(v.ns); }
};

Bytes overwritten_key(const fs::NamePlace& place) {
  return Bytes(kOverwrittenPrefix).append(bytes_view(short_sha256(Bytes(bytes_view(place.first)) + place.second)));
}

}  // namespace

Overwrites::Overwrites(Store& store) : store_(store) {
  for (const auto& [key, value] : store.past(kAllowedKey, {}, {}).value_or(PastEntries()))
    allowed_until_ns_ = fs::unpack<AllowedUntil>(value).value_or(AllowedUntil()).ns;
  for (Bytes from;;) {
    const auto page = store.past(kOverwrittenPrefix, from, {}).value_or(PastEntries());
    if (page.empty()) break;
    from = page.back().first + '\0';
    for (const auto& [key, value] : page) {
      auto& name = names_[key] = fs::unpack<Name>(value).value_or(Name());
      if (static_cast<std::int64_t>(name.stamp) <= allowed_until_ns_) name = {name.last_ns};
      if (name.stamp != 0 && held_.emplace(name.stamp, key).second) held_bytes_ += name.bytes;
    }
  }
}

bool Overwrites::would_hold(const fs::NamePlace& place) const {
  if (allowed_for_ns() != 0 || fs::has_role(place.second, fs::ProgramFile::kBuilt)) return false;
  const auto name = names_.find(overwritten_key(place));
  return name == names_.end() || name->second.last_ns < now_ns_ - kRoutineNs;
}

void Overwrites::add(const fs::NamePlace& place, std::uint64_t stamp, std::uint64_t bytes, Batch* batch) {
  if (fs::has_role(place.second, fs::ProgramFile::kBuilt)) return;
  now_ns_ = static_cast<std::int64_t>(stamp);
  const bool is_held = would_hold(place);
  const auto key = overwritten_key(place);
  auto& name = names_[key];
  name.last_ns = now_ns_;
  if (is_held) {
    release(name);
    name = {now_ns_, stamp, bytes};
    held_.emplace(stamp, key);
    held_bytes_ += bytes;
  }
  batch->put_past.emplace_back(key, fs::pack(name));
}

void Overwrites::dropped(std::uint64_t stamp, Batch* batch) {
  const auto held = held_.find(stamp);
  if (held == held_.end()) return;
  auto& name = names_.at(held->second);
  held_bytes_ -= std::exchange(name.bytes, 0);
  batch->put_past.emplace_back(held->second, fs::pack(name));
}

/// The next overwrite is a first one again: the bad program may still be there.
void Overwrites::restored(const fs::NamePlace& place, Batch* batch) {
  const auto name = names_.find(overwritten_key(place));
  if (name == names_.end()) return;
  release(name->second);
  name->second.last_ns = 0;
  batch->put_past.emplace_back(name->first, fs::pack(name->second));
}

void Overwrites::release(Name& name) {
  if (held_.erase(std::exchange(name.stamp, 0)) != 0) held_bytes_ -= name.bytes;
  name.bytes = 0;
}

void Overwrites::expire(std::int64_t now_ns) {
  now_ns_ = now_ns;
  while (!held_.empty() && static_cast<std::int64_t>(held_.begin()->first) <= now_ns - fs::kDayNs)
    release(names_.at(held_.begin()->second));
  if (std::abs(now_ns - swept_ns_) < fs::kHourNs) return;
  swept_ns_ = now_ns;
  Batch batch;
  for (const auto& [key, name] : names_) {
    if (name.stamp == 0 && name.last_ns < now_ns - kRoutineNs) batch.drop_past.push_back(key);
  }
  if (batch.empty() || !store_.apply(batch)) return;
  for (const auto& key : batch.drop_past) names_.erase(key);
}

/// Hosts pass the time on to each other, so a little more is no news.
Result<bool> Overwrites::allow_for(std::int64_t ns) {
  constexpr std::int64_t kLeastNewsNs = 60 * fs::kSecondNs;
  if (now_ns_ == 0) return fail(Errc::kBusy, "the daemon has only just started; try again");
  ns = std::min(ns, fs::kDayNs);
  if (ns < allowed_for_ns() + kLeastNewsNs) return false;
  Batch batch;
  batch.put_past.emplace_back(kAllowedKey, fs::pack(AllowedUntil{now_ns_ + ns}));
  return store_.apply(batch).map([&] {
    allowed_until_ns_ = now_ns_ + ns;
    while (!held_.empty()) release(names_.at(held_.begin()->second));
    return true;
  });
}

}  // namespace kinfs::daemon
