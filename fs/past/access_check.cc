#include "fs/past/access_check.h"

#include <algorithm>

#include "fs/format/tops.h"

namespace kinfs::fs {
namespace {

constexpr std::uint64_t kNoStamp = UINT64_MAX;

/// Returns the stamp of `record` on `host`, if it went there after the record with `stamp`.
std::uint64_t stamp_after(const PastVersion& record, const std::string& host, std::uint64_t stamp) {
  const auto own = record.stamps.find(host.starts_with(kAdoptedMark) ? host.substr(1) : host);
  return own != record.stamps.end() && own->second > stamp ? own->second : kNoStamp;
}

bool points_to(const PastVersion& record, const DirectoryId& id) {
  return decode_entry(record.version.value).value_or(Entry{}).directory_id == id;
}

}  // namespace

bool PastAccessCheck::is_open(const DirectoryId& id, const PastVersion& own_row) const {
  const auto attributes = decode_attributes(own_row.version.value);
  return attributes && Permission(user_, id, *attributes).allows(X_OK);
}

std::vector<PastAccessCheck::Span> PastAccessCheck::spans_of(const DirectoryId& id, const PastFolder& folder) const {
  std::map<std::pair<Hlc, Hlc>, Span> spans;  // by the clocks of mode and owner
  std::map<EventId, Span*> span_of;
  for (const auto& [event, record] : folder.versions("")) {
    const auto attributes = decode_attributes(record.version.value);
    if (!attributes) continue;
    auto& span = spans[{attributes->mode_set, attributes->owner_set}];
    span.from_ns = std::min({span.from_ns, record.from_ns, rights_set_ns(*attributes)});
    span.until_ns = std::max(span.until_ns, record.fate == Fate::kLive ? kNeverNs : record.from_ns);
    span.is_open = is_open(id, record);
    span_of[event] = &span;
  }
  std::set<Span*> ended;
  for (const auto& [event, span] : span_of) {
    const auto& version = folder.versions("").find(event)->second.version;
    const auto facts = facts_of(version);
    for (const auto& replaced : facts.seen) {
      const auto before = span_of.find(replaced.event);
      if (before == span_of.end() || before->second == span) continue;
      auto& until_ns = before->second->until_ns;
      until_ns = std::min(ended.insert(before->second).second ? kNeverNs : until_ns,
                          folder.versions("").find(event)->second.from_ns);
    }
  }
  std::vector<Span> out;
  std::ranges::transform(spans, std::back_inserter(out), [](const auto& one) { return one.second; });
  return out;
}

bool PastAccessCheck::was_open(const DirectoryId& id, const FolderPtr& folder, const PastMoment& moment) {
  const auto& versions = folder->versions("");
  if (versions.empty()) return is_top(id);
  if (!spans_.contains(folder)) spans_[folder] = spans_of(id, *folder);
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

Task<Result<FolderPtr>> PastAccessCheck::folder_after(const DirectoryId& id, const PastMoment& moment) {
  auto least_ns = moment.time_ns;
  for (const auto& [host, stamp] : moment.stamps) least_ns = std::max(least_ns, static_cast<std::int64_t>(stamp));
  return reader_.folder(id, std::min(least_ns, asked_ns_));
}

Task<Result<std::vector<DirectoryId>>> PastAccessCheck::parents_at(DirectoryId id, FolderPtr folder,
                                                                   const PastMoment& moment) {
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
    if (came_ns({.hlc = move.clock}) <= moment.time_ns) then = &move;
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

Task<Result<bool>> PastAccessCheck::was_reached(DirectoryId id, const PastMoment& moment) {
  std::set<DirectoryId> seen;
  for (std::vector<DirectoryId> left(1, id); !left.empty();) {
    id = left.back();
    left.pop_back();
    if (!seen.insert(id).second) continue;
    auto folder = co_await folder_after(id, moment);
    if (!folder) co_return pass(std::move(folder));
    if (!was_open(id, *folder, moment)) co_return false;
    if (is_top(id)) continue;
    auto parents = co_await parents_at(id, *folder, moment);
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
  if (node.is_folder()) co_return co_await present_.of_directory(node.layers.front().id);
  auto sight = co_await present_.of_file(node.source.row, node.source.version, node.snapshot);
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
