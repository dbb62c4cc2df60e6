#include "fs/past/access_check.h"

#include <algorithm>

#include "fs/format/tops.h"

namespace kinfs::fs {
namespace {

constexpr std::uint64_t kNoStamp = UINT64_MAX;
constexpr std::int64_t kMostFollowedNs = 60 * kSecondNs;  // a hybrid clock that is further ahead tells no order

/// Returns the stamp of `record` on `host`, if it went there after the record with `stamp`.
std::uint64_t stamp_after(const PastVersion& record, const std::string& host, std::uint64_t stamp) {
  const auto own = record.stamps.find(host.starts_with(kAdoptedMark) ? host.substr(1) : host);
  return own != record.stamps.end() && own->second > stamp ? own->second : kNoStamp;
}

bool points_to(const PastVersion& record, const DirectoryId& id) {
  return decode_entry(record.version.value).value_or(Entry{}).directory_id == id;
}

/// Returns a time that keeps the order of hybrid clocks.
std::int64_t ordered_ns(Hlc clock) {
  const auto count = static_cast<std::int64_t>(clock.value - Hlc::from_ms(clock.physical_ms()).value);
  return std::min(clock.physical_ms(), kNeverNs / kMillisecondNs - 1) * kMillisecondNs + count;
}

}  // namespace

bool PastAccessCheck::is_open(const DirectoryId& id, const PastVersion& own_row) const {
  const auto attributes = decode_attributes(own_row.version.value);
  return attributes && Permission(user_, id, *attributes).allows(X_OK);
}

std::vector<PastAccessCheck::Span> PastAccessCheck::spans_of(const DirectoryId& id, const PastFolder& folder,
                                                             bool by_clocks) const {
  const auto from_ns = [&](const PastVersion& one) { return by_clocks ? ordered_ns(one.version.hlc) : one.from_ns; };
  std::map<std::pair<Hlc, Hlc>, Span> spans;  // by the clocks of mode and owner
  std::map<EventId, Span*> span_of;
  for (const auto& [event, record] : folder.versions("")) {
    const auto attributes = decode_attributes(record.version.value);
    if (!attributes) continue;
    auto& span = spans[{attributes->mode_set, attributes->owner_set}];
    const auto set = std::max(attributes->mode_set, attributes->owner_set);
    span.from_ns = std::min({span.from_ns, from_ns(record), by_clocks ? ordered_ns(set) : rights_set_ns(*attributes)});
    span.until_ns = std::max(span.until_ns, record.fate == Fate::kLive ? kNeverNs : from_ns(record));
    span.is_open = is_open(id, record);
    span.is_made = attributes->mode_set == attributes->owner_set;
    span_of[event] = &span;
  }
  std::vector<Span> out;
  std::set<Span*> ended;
  for (const auto& [event, span] : span_of) {
    const auto& version = folder.versions("").find(event)->second.version;
    const auto facts = facts_of(version);
    // A top directory is open until it gets its first attributes.
    if (by_clocks && is_top(id) && facts.seen.empty()) out.push_back({0, ordered_ns(version.hlc), true});
    for (const auto& replaced : facts.seen) {
      const auto before = span_of.find(replaced.event);
      if (before == span_of.end() || before->second == span) continue;
      auto& until_ns = before->second->until_ns;
      until_ns = std::min(ended.insert(before->second).second ? kNeverNs : until_ns,
                          from_ns(folder.versions("").find(event)->second));
    }
  }
  std::ranges::transform(spans, std::back_inserter(out), [](const auto& one) { return one.second; });
  return out;
}

bool PastAccessCheck::was_open(const DirectoryId& id, const FolderPtr& folder, const PastMoment& moment) {
  const auto& versions = folder->versions("");
  if (versions.empty()) return is_top(id);
  if (!spans_.contains(folder)) spans_[folder] = spans_of(id, *folder, /*by_clocks=*/false);
  bool is_known = false;
  for (const auto& span : spans_[folder]) {
    if (moment.time_ns < span.from_ns || span.until_ns <= moment.time_ns) continue;
    if (!span.is_open) return false;
    is_known = true;
  }
  return is_known && std::ranges::all_of(moment.stamps, [&](const auto& kept) {
           const auto went = [&](const auto& one) { return stamp_after(one.second, kept.first, kept.second); };
           const auto next = std::ranges::min_element(versions, {}, went);
           return went(*next) == kNoStamp || is_open(id, next->second);
         });
}

/// mkdir(2) takes a removed directory again, with its last rights. These go on holding for what it had before, so all
/// rights must be known up to `owner_set`, which is no earlier than the last mkdir(2).
bool PastAccessCheck::allow(const std::vector<Span>& spans, const Ending& ending, Hlc owner_set) const {
  const auto ended_ns = ordered_ns(ending.clock);
  const auto last_ns = ending.may_be_later ? kNeverNs - 1 : ordered_ns(owner_set);
  const auto is_known = [&](std::int64_t ns) {
    return std::ranges::any_of(spans, [&](const Span& span) { return span.from_ns <= ns && ns < span.until_ns; });
  };
  for (const auto& span : spans) {
    if (!span.is_open && std::max(ended_ns, span.from_ns) > asked_ns_ + kMostFollowedNs) return false;
    if (span.until_ns <= ended_ns) continue;
    if (!span.is_open && (span.from_ns <= ended_ns || span.is_made || ending.may_be_later)) return false;
    if (span.until_ns <= last_ns && !is_known(span.until_ns)) return false;
  }
  return is_known(ended_ns);
}

Task<Result<bool>> PastAccessCheck::was_open_at(const Ending& ending, ByteView snapshot, DirectoryId id,
                                                FolderPtr folder) {
  if (folder->versions("").empty()) co_return is_top(id);
  const std::pair key(Bytes(snapshot), folder);
  if (!spans_in_snapshots_.contains(key)) {
    const NamePlace own_row{id, ""};
    auto all = co_await reader_.snapshots().with_ends(key.first, own_row, folder);
    if (!all) co_return pass(std::move(all));
    spans_in_snapshots_[key] = spans_of(id, **all, /*by_clocks=*/true);
  }
  const auto now = folder->rights_at(kNeverNs).attributes;
  if (allow(spans_in_snapshots_[key], ending, now.owner_set)) co_return true;
  // Rights that have not changed since the snapshot need no clock.
  const auto kept = co_await reader_.snapshots().folder(key.first, id);
  if (!kept) co_return false;
  const auto then = (*kept)->rights_at(kNeverNs).attributes;
  co_return then.mode_set == now.mode_set&& then.owner_set == now.owner_set&& Permission(user_, id, now).allows(X_OK);
}

Task<Result<FolderPtr>> PastAccessCheck::folder_after(const DirectoryId& id, const PastMoment& moment) {
  auto least_ns = moment.time_ns;
  for (const auto& [host, stamp] : moment.stamps) least_ns = std::max(least_ns, static_cast<std::int64_t>(stamp));
  return reader_.folder(id, std::min(least_ns, asked_ns_));
}

Task<Result<std::vector<DirectoryId>>> PastAccessCheck::parents_at(DirectoryId id, FolderPtr folder,
                                                                   const PastMoment& moment, bool by_clocks) {
  std::vector<DirectoryId> out;
  const auto& moves = folder->place().moves;
  if (moves.empty()) {
    auto parent = co_await present_.parent_of(id);
    if (!parent) co_return pass(std::move(parent));
    if (*parent) out.push_back(**parent);
    co_return out;
  }
  const auto* then = &moves.front();
  for (const auto& move : moves) {
    if ((by_clocks ? ordered_ns(move.clock) : came_ns({.hlc = move.clock})) <= moment.time_ns) then = &move;
  }
  if (moves.size() == kMostMoves && then == &moves.front()) co_return out;  // the moves after it are forgotten
  out.push_back(then->parent);
  if (std::ranges::count(moves, then->parent, &Move::parent) == std::ssize(moves)) co_return out;
  const auto moved_ns = std::min(came_ns({.hlc = moves.back().clock}) + kSecondNs, asked_ns_);
  for (const auto& kept : moment.stamps) {
    auto next = std::pair(kNoStamp, moves.back().parent);
    for (const auto& move : moves) {
      auto parent = co_await reader_.folder(move.parent, moved_ns);
      if (!parent) co_return pass(std::move(parent));
      for (const auto& [event, record] : (*parent)->versions(move.name)) {
        const auto stamp = stamp_after(record, kept.first, kept.second);
        if (stamp < next.first && points_to(record, id)) next = {stamp, move.parent};
      }
    }
    out.push_back(next.second);
  }
  co_return out;
}

Task<Result<bool>> PastAccessCheck::was_reached(DirectoryId id, const PastMoment& moment, const Ending* ending,
                                                ByteView snapshot) {
  std::set<DirectoryId> seen;
  for (std::vector<DirectoryId> left(1, id); !left.empty();) {
    id = left.back();
    left.pop_back();
    if (!seen.insert(id).second) continue;
    auto folder = co_await folder_after(id, moment);
    if (!folder) co_return pass(std::move(folder));
    Result<bool> passes = ending == nullptr && was_open(id, *folder, moment);
    if (ending != nullptr) passes = co_await was_open_at(*ending, snapshot, id, *folder);
    if (!passes.value_or(false)) co_return passes;
    if (is_top(id)) continue;
    auto parents = co_await parents_at(id, *folder, moment, ending != nullptr);
    if (!parents) co_return pass(std::move(parents));
    if (parents->empty()) co_return false;
    left.insert(left.end(), parents->begin(), parents->end());
  }
  co_return std::ranges::any_of(seen, is_top);
}

Task<Result<Sight>> PastAccessCheck::sight_of(const PastNode& node) {
  if (node.layers.empty() || node.kind == PastNode::Kind::kBases || acts_as(user_, node.entry.uid))
    co_return Sight::kContent;
  present_.expect(node.way.get());
  std::vector<Ending> endings;
  auto looking = node.is_folder() ? present_.of_directory(node.layers.front().id)
                                  : present_.of_file(node.source.row, node.source.version, node.snapshot, &endings);
  auto sight = co_await looking;
  if (!sight || *sight == Sight::kNothing) co_return sight;
  if (node.is_folder()) endings = present_.endings_of(node.layers.front().id);
  if (node.snapshot.empty()) endings.clear();
  for (const auto& ending : endings) {
    const PastMoment moment{ordered_ns(ending.clock)};
    auto is_reached = co_await was_reached(ending.folder, moment, &ending, node.snapshot);
    if (!is_reached) co_return pass(std::move(is_reached));
    if (!*is_reached) co_return Sight::kNothing;
  }
  // The list of a file's versions tells no more than stat(2).
  if (node.kind == PastNode::Kind::kLine && sight == Sight::kName) sight = Sight::kContent;
  co_return sight;
}

Task<Result<bool>> PastAccessCheck::may_find(const PastNode& node, bool is_listed) {
  if (acts_as(user_, node.entry.uid)) co_return true;
  if (node.is_guarded || !node.source.folder) co_return !node.is_guarded;
  const auto folder = *node.source.folder;
  auto sight = co_await sight_of(node);
  if (!sight) co_return pass(std::move(sight));
  if (*sight == Sight::kNothing) co_return false;
  if (is_listed) {
    sight = co_await present_.of_directory(folder);
    if (!sight) co_return pass(std::move(sight));
    if (*sight != Sight::kContent) co_return false;
  }
  Result<bool> out = true;
  if (node.source.last) out = co_await was_reached(folder, *node.source.last);
  // Folders pass in a gap, since they may lead users to their own files.
  const PastMoment shown{node.time_ns};
  if (out.value_or(false) && !node.is_folder() && node.time_ns != kNeverNs) out = co_await was_reached(folder, shown);
  co_return out;
}

}  // namespace kinfs::fs
