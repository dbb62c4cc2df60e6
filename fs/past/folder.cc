#include "fs/past/folder.h"

#include <algorithm>

#include "fs/format/links.h"

namespace kinfs::fs {
namespace {

bool was_there(const PastVersion& record, std::int64_t time_ns) {
  if (!record.was_in_row() || came_ns(record.version) > time_ns) return false;
  return record.fate == Fate::kLive || time_ns < record.went_ns;
}

/// Returns the last version that had gone by that time, if its file went on in this row; else null.
const PastVersion* stand_in(const PastFolder::Versions& versions, std::int64_t time_ns) {
  const PastVersion* last = nullptr;
  for (const auto& [event, record] : versions) {
    if (!record.was_in_row() || record.went_ns > time_ns) continue;
    if (last == nullptr || last->went_ns < record.went_ns) last = &record;
  }
  if (last == nullptr || last->fate != Fate::kReplaced) return nullptr;
  const auto facts = facts_of(last->version);
  for (const auto& [event, record] : versions) {
    if (came_ns(record.version) > time_ns && facts_of(record.version).is_same_file(facts)) return last;
  }
  return nullptr;
}

Row row_of_versions(std::vector<Version> versions) {
  std::ranges::sort(versions, {}, &Version::dot);
  return {.versions = std::move(versions)};
}

}  // namespace

std::int64_t rights_set_ns(const DirectoryAttributes& attributes) {
  return came_ns({.hlc = std::max(attributes.mode_set, attributes.owner_set)}) + kMillisecondNs;
}

std::optional<PastMoment> last_moment(const PastVersion& one, const PastVersion& other) {
  const auto& first = other.went_ns < one.went_ns ? other : one;
  if (first.fate == Fate::kLive) return std::nullopt;
  return PastMoment{first.went_ns - 1, first.stamps};
}

bool has_same_rights(const DirectoryAttributes& a, const DirectoryAttributes& b) {
  return std::tie(a.mode, a.uid, a.gid, a.acl) == std::tie(b.mode, b.uid, b.gid, b.acl);
}

void PastFolder::add_live(const std::string& name, Row row) {
  const bool is_live = row.is_live();
  for (auto& version : row.versions) {
    if (version.tombstone) {
      if (is_live) markers_[name].push_back(std::move(version));
      continue;
    }
    PastVersion record{name, std::move(version)};
    if (const auto entry = decode_entry(record.version.value); entry && !name.empty()) {
      record.size = entry->size;
      record.uid = entry->uid;
      record.abridge();
    }
    add_past(std::move(record));
  }
}

void PastFolder::add_past(PastVersion version) {
  if (version.stat != PartitionStat{}) add_stat(version.stat);
  if (!version.name.empty() && version.was_in_row()) add_stat(stat_of(version.version));
  const auto [known, is_new] = rows_[version.name].try_emplace(version.version.event);
  auto& kept = known->second;
  if (is_new || (kept.fate != Fate::kLive && version.went_ns < kept.went_ns)) std::swap(kept, version);
  kept.stamps.merge(version.stamps);
  std::ranges::move(version.removed_on, std::back_inserter(kept.removed_on));
  kept.has_unknown_end |= version.has_unknown_end;
  if (kept.fate == version.fate && kept.from.second.empty()) kept.from = std::move(version.from);
}

Hlc PastFolder::linked_at(const Version& pointer) const {
  const auto& all = versions(kBodyName);
  const auto after = all.lower_bound(pointer.event);
  if (after == all.begin()) return {};
  const auto& before = std::prev(after)->second.version;
  return before.event.client == pointer.event.client ? before.hlc : Hlc{};
}

const PastFolder::Versions& PastFolder::versions(const std::string& name) const {
  static const Versions none;
  const auto row = rows_.find(name);
  return row == rows_.end() ? none : row->second;
}

std::vector<PastName> PastFolder::names_of(const std::string& name, const Row& row) const {
  std::vector<PastName> out;
  auto view = view_of(row, name);
  for (auto& shown : view.names) {
    const auto* record = &versions(name).at(shown.version.event);
    out.push_back({std::move(shown), record});
  }
  return out;
}

std::vector<PastName> PastFolder::names_at(const std::string& name, std::int64_t time_ns) const {
  std::vector<Version> there;
  bool is_as_now = true;
  for (const auto& [event, record] : versions(name)) {
    if (was_there(record, time_ns)) there.push_back(record.version);
    is_as_now &= was_there(record, time_ns) == (record.fate == Fate::kLive);
  }
  if (const auto* earlier = there.empty() ? stand_in(versions(name), time_ns) : nullptr) {
    there.push_back(earlier->version);
  } else if (is_as_now && markers_.contains(name)) {
    std::ranges::copy_if(markers_.at(name), std::back_inserter(there),
                         [&](const Version& marker) { return came_ns(marker) <= time_ns; });
  } else if (!is_as_now && there.size() > 1) {  // the host that kept a version may not have seen the next one
    std::vector<Facts> all;
    std::ranges::transform(there, std::back_inserter(all), facts_of);
    std::erase_if(there, [&](const Version& version) {
      const auto self = facts_of(version).self;
      return std::ranges::any_of(all, [&](const Facts& later) { return later.self != self && later.has_seen(self); });
    });
  }
  return names_of(name, row_of_versions(std::move(there)));
}

std::vector<PastName> PastFolder::removed(const std::string& name) const {
  const PastVersion* last = nullptr;
  for (const auto& [event, record] : versions(name)) {
    if (record.fate == Fate::kRemoved && (last == nullptr || last->went_ns < record.went_ns)) last = &record;
  }
  if (last == nullptr) return {};
  const auto after_ns = std::max(came_ns(last->version), last->went_ns - kRemovalPauseNs);
  std::vector<Version> there;
  for (const auto& [event, record] : versions(name)) {
    const bool is_sibling = record.fate == Fate::kDiscarded || record.fate == Fate::kRemoved;
    if (&record == last || (is_sibling && after_ns < record.went_ns && record.went_ns <= last->went_ns)) {
      there.push_back(record.version);
    }
  }
  return names_of(name, row_of_versions(std::move(there)));
}

PastRights PastFolder::rights_at(std::int64_t time_ns) const {
  std::multimap<std::int64_t, const PastVersion*> all;  // by the time at which they came
  std::vector<Version> there;
  for (const auto& [event, record] : versions("")) {
    all.emplace(came_ns(record.version), &record);
    if (was_there(record, time_ns)) there.push_back(record.version);
  }
  if (all.empty()) return {{.mode = 0700}, kNeverNs};
  const auto later = all.upper_bound(time_ns);
  const bool is_known = !there.empty() || later == all.end();
  if (there.empty()) there.push_back((later == all.end() ? std::prev(later) : later)->second->version);
  PastRights out{merge_attributes(row_of_versions(std::move(there)))};
  out.since_ns = rights_set_ns(out.attributes);
  if (!is_known && out.since_ns > time_ns) {
    out.attributes.mode &= 0700;
    out.attributes.acl.clear();
  }
  // The rights may have been set again without a change.
  for (auto it = std::make_reverse_iterator(later); it != all.rend(); ++it) {
    const auto earlier = decode_attributes(it->second->version.value);
    if (!earlier || !has_same_rights(*earlier, out.attributes)) {
      out.since_ns = std::max(out.since_ns, it->second->went_ns);
      break;
    }
    if (it->second->went_ns < out.since_ns - kMillisecondNs) break;  // a version between them is unknown
    out.since_ns = rights_set_ns(*earlier);
  }
  return out;
}

std::int64_t PastFolder::mtime_at(std::int64_t time_ns, const DirectoryAttributes& attributes) const {
  PartitionStat last;
  for (const auto& stat : stats_) {
    if (stat.last_time_ns <= time_ns) last = std::max(last, stat);
  }
  return attributes.mtime_set >= last.last_hlc ? attributes.mtime_ns : last.last_time_ns;
}

std::int64_t PastFolder::removal_began(std::int64_t end_ns) const {
  std::vector<std::int64_t> times;
  for (const auto& [name, all] : rows_) {
    for (const auto& [event, record] : all) {
      if (record.fate == Fate::kRemoved && record.went_ns <= end_ns) times.push_back(record.went_ns);
    }
  }
  return times.empty() ? end_ns : last_removal_began(std::move(times));
}

}  // namespace kinfs::fs
