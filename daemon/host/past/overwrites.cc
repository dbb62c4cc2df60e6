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

/// Compilers and databases rewrite these as a matter of course.
bool is_made_anew(const std::string& name) {
  return fs::has_role(name, fs::ProgramFile::kBuilt) || fs::database_of(name) != name;
}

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
      if (name.held_ns <= allowed_until_ns_) name = {name.last_ns};
      if (name.stamp != 0) hold(key, name);
    }
  }
}

void Overwrites::hold(const Bytes& key, const Name& name) {
  if (!held_.emplace(name.stamp, key).second) return;
  by_size_.emplace(name.size, name.stamp);
  held_bytes_ += name.bytes;
}

std::uint64_t Overwrites::largest_protected() const {
  constexpr std::uint64_t kLikeSize = 16;
  return files() < kManyFiles ? 0 : kLikeSize * std::next(by_size_.begin(), kManyFiles - 1)->first;
}

bool Overwrites::protects(std::uint64_t stamp) const {
  return holds(stamp) && names_.at(held_.at(stamp)).size <= largest_protected();
}

std::uint64_t Overwrites::protected_bytes() const {
  auto out = held_bytes_;
  const auto largest = largest_protected();
  for (auto it = by_size_.begin(); it != by_size_.end() && it->first > largest; ++it)
    out -= names_.at(held_.at(it->second)).bytes;
  return out;
}

bool Overwrites::would_hold(const fs::NamePlace& place) const {
  if (allowed_for_ns() != 0 || is_made_anew(place.second)) return false;
  const auto name = names_.find(overwritten_key(place));
  return name == names_.end() || name->second.last_ns < now_ns_ - kRoutineNs;
}

void Overwrites::add(const fs::NamePlace& place, std::uint64_t stamp, std::uint64_t bytes, std::int64_t now_ns,
                     Batch* batch) {
  if (is_made_anew(place.second)) return;
  now_ns_ = now_ns;
  const bool is_held = would_hold(place);
  const auto key = overwritten_key(place);
  auto& name = names_[key];
  name.last_ns = now_ns_;
  if (is_held) {
    release(name);
    name = {now_ns_, stamp, bytes, bytes, now_ns_};
    hold(key, name);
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
  by_size_.erase({name.size, name.stamp});
  if (held_.erase(std::exchange(name.stamp, 0)) != 0) held_bytes_ -= name.bytes;
  name.bytes = 0;
}

void Overwrites::expire(std::int64_t now_ns) {
  now_ns_ = now_ns;
  // After the clock was set back, neither a hold nor the allowance lasts for more than a day.
  allowed_until_ns_ = std::min(allowed_until_ns_, now_ns + fs::kDayNs);
  while (!held_.empty() && names_.at(held_.begin()->second).held_ns <= now_ns - fs::kDayNs)
    release(names_.at(held_.begin()->second));
  if (std::abs(now_ns - swept_ns_) < fs::kHourNs) return;
  swept_ns_ = now_ns;
  Batch batch;
  for (auto& [key, name] : names_) {
    name.held_ns = std::min(name.held_ns, now_ns);
    if (name.held_ns <= now_ns - fs::kDayNs) release(name);  // a slow run of saves may stand before it in `held_`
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
