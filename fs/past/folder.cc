#include "fs/past/folder.h"

#include <algorithm>

#include "fs/format/keys.h"
#include "fs/format/links.h"

namespace kinfs::fs {
namespace {

bool was_there(const PastVersion& record, std::int64_t time_ns) {
  if (!record.was_in_row() || record.from_ns > time_ns) return false;
  return record.fate == Fate::kLive || time_ns < record.went_ns;
}

/// Whether the version is shared, for kAllHosts, or else an own file of that host.
bool is_in_layer(const PastVersion& record, NodeId layer) {
  return own_host_of(record.version) == layer && (layer == kAllHosts || own_file_of(record.version));
}

/// Returns the last version that had gone by that time, if its file went on in this row; else null.
const PastVersion* stand_in(const PastFolder::Versions& versions, NodeId layer, std::int64_t time_ns, bool with_gaps) {
  const PastVersion* last = nullptr;
  for (const auto& [event, record] : versions) {
    if (!record.was_in_row() || record.went_ns > time_ns || (record.is_gap() && !with_gaps)) continue;
    if ((last == nullptr || last->went_ns < record.went_ns) && is_in_layer(record, layer)) last = &record;
  }
  if (last == nullptr || last->fate != Fate::kReplaced) return nullptr;
  const auto facts = facts_of(last->version);
  for (const auto& [event, record] : versions) {
    if (record.from_ns <= time_ns) continue;
    // A host that has missed a move and its way back takes both for one save.
    if (const auto next = facts_of(record.version); next.is_same_file(facts) && next.placed <= last->version.hlc)
      return last;
  }
  return nullptr;
}

/// Returns a marker that gives the versions `there` the names that they had when the next one went. If a further
/// version had come by then, it may have taken the plain name.
std::optional<Version> names_then(const PastFolder::Versions& versions, const std::vector<Version>& there,
                                  std::int64_t time_ns) {
  const PastVersion* next = nullptr;
  for (const auto& [event, record] : versions) {
    if (was_there(record, time_ns) && (next == nullptr || record.went_ns < next->went_ns)) next = &record;
  }
  if (next == nullptr || next->names.empty()) return std::nullopt;
  const auto marker = decode_marker(next->names).value_or(Marker{});
  const auto is_later = [&](const auto& one) {
    return !one.second.left && std::ranges::count(there, one.first, &Version::event) == 0;
  };
  if (std::ranges::any_of(marker.kept, is_later)) return std::nullopt;
  Version out;
  out.tombstone = true;
  out.value = next->names;
  return out;
}

/// Whether `marker` had by that time taken the plain name, and left siblings under their names.
bool had_left_siblings(const PastFolder::Versions& versions, const Version& marker, std::int64_t time_ns) {
  if (decode_marker(marker.value).value_or(Marker{}).left.empty()) return false;
  const auto recent = facts_of(marker).recent;
  const auto taken = recent.empty() ? versions.end() : versions.find(recent.front().event);
  return taken != versions.end() && taken->second.went_ns <= time_ns;
}

/// Whether two records with one event are of one version. A retry may have another clock, but keeps its time.
bool is_same_version(const PastVersion& one, const PastVersion& other) {
  if (one.name.empty()) return true;
  if (one.version.time_ns != other.version.time_ns) return false;
  if (one.version.value == other.version.value || one.is_gap() || other.is_gap()) return true;
  const auto abridged = [](PastVersion record) {
    if (!record.is_abridged) record.abridge();
    return decode_entry(record.version.value);
  };
  const auto first = abridged(one), second = abridged(other);
  return !first || !second || has_same_content(*first, *second);
}

/// A version that got new numbers keeps its time, but was not there for as long as its original was.
void drop_renumbered_copies(std::vector<Version>* there) {
  std::set<Bytes> originals;
  for (const auto& one : *there) {
    if (!facts_of(one).is_renumbered) originals.insert(one.value);
  }
  std::erase_if(*there,
                [&](const Version& one) { return facts_of(one).is_renumbered && originals.contains(one.value); });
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
  return PastMoment{first.went_ns - 1, first.stamps, first.witnesses};
}

bool has_same_rights(const DirectoryAttributes& a, const DirectoryAttributes& b) {
  return std::tie(a.mode, a.uid, a.gid, a.acl) == std::tie(b.mode, b.uid, b.gid, b.acl);
}

void PastFolder::add_live(const std::string& name, Row row) {
  for (auto& version : row.versions) {
    if (version.tombstone) {
      markers_[name].push_back(std::move(version));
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

/// Stamps never go back, so a moment before its stamp was read from a clock that had been set back.
void PastFolder::Receipts::add(const PastVersion& record) {
  if (record.received_ns == 0) return;
  all_ns.insert(record.received_ns);
  if (record.keeper.empty() && record.adopted_at == 0 &&
      record.received_ns + kSecondNs > static_cast<std::int64_t>(record.stamp))
    own_ns = std::min(own_ns, record.received_ns);
}

std::int64_t PastFolder::Receipts::bound(std::int64_t time_ns, std::int64_t now_ns) const {
  time_ns = std::min(time_ns, own_ns);
  const auto future = all_ns.upper_bound(now_ns);
  return time_ns <= now_ns || future == all_ns.begin() ? time_ns : *std::prev(future);
}

std::int64_t PastFolder::by_arrival(const std::string& name, const EventId& event, std::int64_t time_ns) const {
  for (auto it = arrivals_.lower_bound({name, event}); it != arrivals_.end(); ++it) {
    const auto& [row, later] = it->first;
    if (row != name || later.client != event.client || later.boot != event.boot) break;
    time_ns = it->second.bound(time_ns, read_ns_);
    if (it->second.own_ns != kNeverNs) break;
  }
  return time_ns;
}

void PastFolder::label(std::int64_t now_ns) {
  constexpr std::size_t kMostBranches = 4;  // among so many earlier versions, a parent is looked for
  read_ns_ = now_ns;
  for (auto& [name, all] : rows_) {
    std::vector<PastVersion*> line;
    for (auto& [event, record] : all) line.push_back(&record);
    std::ranges::stable_sort(line, {}, [](const PastVersion* one) { return one->version.hlc; });
    for (std::size_t i = 0; i < line.size(); ++i) {
      auto& record = *line[i];
      record.from_ns = by_arrival(name, record.version.event, came_ns(record.version));
      for (auto k = i - std::min(i, kMostBranches); k < i && record.was_in_row(); ++k) {
        const auto& earlier = *line[k];
        if (earlier.from_ns >= record.from_ns && earlier.was_in_row() && earlier.fate != Fate::kLive &&
            facts_of(record.version).has_seen(facts_of(earlier.version).self))
          record.from_ns = earlier.went_ns;
      }
      if (record.fate == Fate::kLive) continue;
      const auto& receipts = departures_[{record.version.event, record.version.time_ns}];
      record.went_ns = receipts.bound(record.went_ns, now_ns);
      // Only its writer's host may have seen a version. The next one in that row tells by when it had gone.
      if (const auto& [client, boot, sequence] = record.version.event; !record.stamps.contains(""))
        record.went_ns = by_arrival(name, {client, boot, sequence + 1}, record.went_ns);
      if (record.from_ns > now_ns || !record.was_in_row())
        record.from_ns = std::min(record.from_ns, record.went_ns - 1);
      // The clock of the next writer was behind.
      const auto seen = receipts.all_ns.upper_bound(record.from_ns);
      if (record.went_ns < record.from_ns - kMostLagNs && seen != receipts.all_ns.end() && *seen <= now_ns)
        record.went_ns = *seen;
      record.went_ns = std::max(record.went_ns, record.from_ns + 1);
    }
  }
  arrivals_.clear();
  departures_.clear();
  for (const auto& [name, all] : rows_) {
    for (const auto& [event, record] : all) {
      const auto went_ns = record.fate == Fate::kLive ? kNeverNs : record.went_ns;
      if (record.was_in_row() && !name.empty()) note_own_file(name, record.version, record.from_ns, went_ns);
    }
  }
  for (const auto& [name, all] : markers_) {
    for (const auto& marker : all) note_own_file(name, marker, std::min(came_ns(marker), now_ns), kNeverNs);
  }
}

void PastFolder::note_own_file(const std::string& name, const Version& version, std::int64_t from_ns,
                               std::int64_t went_ns) {
  const auto own = own_file_of(version);
  if (!own) return;
  const auto layer = own_host_of(version);
  if (layer != reader_.id && own->host_name != reader_.name) return;
  auto& span = own_spans_[name][{layer, own->since}];
  span = {std::min(span.from_ns, from_ns), std::max(span.went_ns, went_ns)};
}

NodeId PastFolder::layer_at(const std::string& name, std::int64_t time_ns) const {
  const auto spans = own_spans_.find(name);
  if (spans == own_spans_.end()) return kAllHosts;
  std::tuple<bool, std::int64_t, NodeId> best{false, 0, kAllHosts};  // the own layer, else the latest inherited one
  for (const auto& [key, span] : spans->second) {
    if (span.from_ns <= time_ns && (time_ns < span.went_ns || span.went_ns == kNeverNs))
      best = std::max(best, {key.first == reader_.id, span.from_ns, key.first});
  }
  return std::get<NodeId>(best);
}

void PastFolder::add_past(PastVersion version) {
  if (version.fate == Fate::kBound) {
    known_since_ns_ = std::min(known_since_ns_, version.went_ns);
    if (version.went_ns != kNeverNs) keepers_.insert(version.keeper);
    bounds_.try_emplace(version.witness, version).first->second.went_ns = version.went_ns;
  }
  if (version.fate == Fate::kEarly) arrivals_[{version.name, version.version.event}].add(version);
  if (version.fate > Fate::kOrphaned) return;
  if (version.fate != Fate::kLive) departures_[{version.version.event, version.version.time_ns}].add(version);
  if (version.witness != kWitnessNotNoted) version.witnesses.insert(version.witness);
  if (version.is_gap()) version.version.value = version.stub;
  if (version.stat != PartitionStat{}) add_stat(version.stat);
  if (!version.name.empty() && version.was_in_row()) add_stat(stat_of(version.version));
  auto& all = rows_[version.name];
  const auto [first, last] = all.equal_range(version.version.event);
  const auto known = std::find_if(first, last, [&](const auto& one) { return is_same_version(one.second, version); });
  const bool is_new = known == last;
  auto& kept = (is_new ? all.emplace(version.version.event, PastVersion{}) : known)->second;
  const auto rank = [](const PastVersion& one) {
    return std::tuple(one.fate != Fate::kLive, one.is_gap(), one.went_ns);
  };
  if (is_new || rank(version) < rank(kept)) std::swap(kept, version);
  // A host that has missed the next version takes this one for discarded, at the time of its own clock.
  const auto end = [](const PastVersion& one) { return std::pair(one.fate == Fate::kDiscarded, one.went_ns); };
  if (kept.fate != Fate::kLive && version.fate != Fate::kLive && end(version) < end(kept))
    std::tie(kept.fate, kept.went_ns, kept.from) = std::tie(version.fate, version.went_ns, version.from);
  kept.stamps.merge(version.stamps);
  kept.witnesses.merge(version.witnesses);
  if (kept.ended_on.empty()) kept.ended_on = std::move(version.ended_on);
  std::ranges::move(version.removed_on, std::back_inserter(kept.removed_on));
  if (kept.names.empty()) kept.names = std::move(version.names);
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

std::vector<PastName> PastFolder::names_of(const std::string& name, const Row& row, NodeId layer) const {
  std::vector<PastName> out;
  auto view = view_of(row, name, {}, layer);
  for (auto& shown : view.names) {
    const auto [first, last] = versions(name).equal_range(shown.version.event);
    const auto own = std::find_if(first, last, [&](const auto& one) { return one.second.version == shown.version; });
    out.push_back({std::move(shown), &own->second});
  }
  return out;
}

std::vector<PastName> PastFolder::names_at(const std::string& name, std::int64_t time_ns, bool with_gaps) const {
  std::vector<Version> there;
  bool is_as_now = true;
  const auto layer = layer_at(name, time_ns);
  for (const auto& [event, record] : versions(name)) {
    if (!is_in_layer(record, layer)) continue;
    if (was_there(record, time_ns) && (with_gaps || !record.is_gap())) there.push_back(record.version);
    is_as_now &= was_there(record, time_ns) == (record.fate == Fate::kLive);
  }
  if (const auto* earlier = there.empty() ? stand_in(versions(name), layer, time_ns, with_gaps) : nullptr) {
    there.push_back(earlier->version);
  } else if (is_as_now && !there.empty() && markers_.contains(name)) {
    // Without its later links, a body would count as removed.
    std::ranges::copy_if(markers_.at(name), std::back_inserter(there),
                         [&](const Version& marker) { return name == kBodyName || came_ns(marker) <= time_ns; });
  } else if (!is_as_now && there.size() > 1) {  // the host that kept a version may not have seen the next one
    drop_renumbered_copies(&there);
    std::vector<Facts> all;
    std::ranges::transform(there, std::back_inserter(all), facts_of);
    std::erase_if(there, [&](const Version& version) {
      const auto self = facts_of(version).self;
      return std::ranges::any_of(all, [&](const Facts& later) {
        return later.self != self && later.has_seen(self) && !later.passes_over(self);
      });
    });
  }
  if (auto marker = is_as_now ? std::nullopt : names_then(versions(name), there, time_ns)) {
    there.push_back(std::move(*marker));
  } else if (!is_as_now && markers_.contains(name)) {
    std::ranges::copy_if(markers_.at(name), std::back_inserter(there),
                         [&](const Version& one) { return had_left_siblings(versions(name), one, time_ns); });
  }
  return names_of(name, row_of_versions(std::move(there)), layer);
}

std::optional<PastName> PastFolder::own_folder(const std::string& name, NodeId host,
                                               std::optional<std::int64_t> time_ns) const {
  if (host == kAllHosts) return std::nullopt;
  const auto is_cover = [host](const Version& marker) { return own_host_of(marker) == host && !own_file_of(marker); };
  const bool is_covered =
      time_ns == kNeverNs && markers_.contains(name) && std::ranges::any_of(markers_.at(name), is_cover);
  const PastVersion* last = nullptr;
  for (const auto& [event, record] : versions(name)) {
    const auto layer = own_host_of(record.version);
    if ((layer != host && (layer != kAllHosts || !is_covered)) || own_file_of(record.version)) continue;
    const bool counts = time_ns ? was_there(record, *time_ns) : record.fate == Fate::kRemoved;
    if (counts && (last == nullptr || last->went_ns < record.went_ns)) last = &record;
  }
  if (last == nullptr) return std::nullopt;
  const auto id = as_local_top(decode_entry(last->version.value).value_or(Entry{}).directory_id);
  return PastName{{name, true, {.type = FileType::kDirectory, .directory_id = id}, last->version}, last};
}

bool PastFolder::lacks_version(const std::string& name, std::int64_t time_ns) const {
  const PastVersion* next = nullptr;
  const auto layer = layer_at(name, time_ns);
  for (const auto& [event, record] : versions(name)) {
    if (!is_in_layer(record, layer)) continue;
    if (record.was_in_row() && record.from_ns > time_ns && (next == nullptr || record.from_ns < next->from_ns))
      next = &record;
  }
  if (next == nullptr) return false;
  if (next->from_ns > read_ns_ + kMostLagNs) return true;  // its time is wrong
  const auto facts = facts_of(next->version);
  if (facts.origin != Facts::Origin::kContinued || facts.recent.empty() || facts.placed > facts.recent.front().hlc)
    return false;
  // The first steps of a file are not kept, but its facts tell how long before this version it got the name.
  auto named = facts.placed;
  for (const auto& save : facts.recent) {
    if (std::ranges::count(facts.identity, save.event) != 0) named = std::max(named, save.hlc);
  }
  return (next->version.hlc.physical_ms() - named.physical_ms() - 1) * kMillisecondNs >= next->from_ns - time_ns;
}

const PastVersion* PastFolder::last_removed(const std::string& name, NodeId layer) const {
  const PastVersion* last = nullptr;
  for (const auto& [event, record] : versions(name)) {
    if (record.fate != Fate::kRemoved || !is_in_layer(record, layer)) continue;
    if (last == nullptr || last->went_ns < record.went_ns) last = &record;
  }
  return last;
}

std::vector<PastName> PastFolder::removed(const std::string& name) const {
  const auto* last = last_removed(name, kAllHosts);
  auto layer = kAllHosts;
  if (const auto spans = own_spans_.find(name); spans != own_spans_.end()) {
    for (const auto& [key, span] : spans->second) {
      const auto* own = last_removed(name, key.first);
      // An own file has hidden each shared version that was there before its end.
      if (own == nullptr || (last != nullptr && own->went_ns < (layer == kAllHosts ? last->from_ns : last->went_ns)))
        continue;
      last = own;
      layer = key.first;
    }
  }
  if (last == nullptr) return {};
  const auto after_ns = std::max(last->from_ns, last->went_ns - kRemovalPauseNs);
  std::vector<Version> there;
  for (const auto& [event, record] : versions(name)) {
    const bool is_sibling = record.fate == Fate::kDiscarded || record.fate == Fate::kRemoved;
    if (&record == last || (is_sibling && after_ns < record.went_ns && record.went_ns <= last->went_ns)) {
      there.push_back(record.version);
    }
  }
  return names_of(name, row_of_versions(std::move(there)), layer);
}

PastRights PastFolder::rights_at(std::int64_t time_ns) const {
  std::multimap<std::int64_t, const PastVersion*> all;  // by the time at which they came
  std::vector<Version> there;
  for (const auto& [event, record] : versions("")) {
    all.emplace(record.from_ns, &record);
    if (was_there(record, time_ns)) there.push_back(record.version);
  }
  if (all.empty()) return {{.mode = 0700}, kNeverNs, false};
  const auto later = all.upper_bound(time_ns);
  const bool is_known = !there.empty() || later == all.end();
  if (there.empty()) there.push_back((later == all.end() ? std::prev(later) : later)->second->version);
  PastRights out{merge_attributes(row_of_versions(std::move(there)))};
  out.since_ns = rights_set_ns(out.attributes);
  if (!is_known && out.since_ns > time_ns) {
    out.is_known = false;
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
