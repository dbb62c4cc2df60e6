#include "fs/past/access_check.h"

#include <algorithm>

#include "fs/format/access.h"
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

/// Whether some host knows if `record` went before or after the moment.
bool has_order(const PastVersion& record, const PastMoment& moment) {
  return std::ranges::any_of(moment.stamps, [&](const auto& kept) {
    const auto adopted = record.stamps.find(kAdoptedMark + kept.first);
    return stamp_after(record, kept.first, 0) != kNoStamp ||
           (adopted != record.stamps.end() && adopted->second < kept.second);
  });
}

/// Returns the key of `witness` among the stamps, if `folder` has all of its records from that moment on.
std::optional<std::string> key_of_witness(NodeId witness, const PastFolder& folder, const PastMoment& moment) {
  if (auto former = former_keeper(witness); moment.stamps.contains(former)) return former;
  const auto* bound = folder.bound_of(witness);
  const auto own = bound != nullptr ? moment.stamps.find(bound->keeper) : moment.stamps.end();
  if (own == moment.stamps.end() || static_cast<std::int64_t>(own->second) < bound->went_ns) return std::nullopt;
  return own->first;
}

}  // namespace

bool PastAccessCheck::is_open(const DirectoryId& id, const PastVersion& own_row) const {
  const auto attributes = decode_attributes(own_row.version.value);
  return attributes && Permission(user_, id, *attributes).allows(X_OK);
}

RightsChain PastAccessCheck::chain_of(const DirectoryId& id, const PastFolder::Versions& versions) const {
  return {id, versions, [&](const DirectoryAttributes& one) { return Permission(user_, id, one).allows(X_OK); }};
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
  std::vector<Span> out;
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
  std::ranges::transform(spans, std::back_inserter(out), [](const auto& one) { return one.second; });
  return out;
}

bool PastAccessCheck::was_always_open(const DirectoryId& id, const PastFolder& folder) const {
  const auto lets_in = [&](const DirectoryAttributes& one) { return Permission(user_, id, one).allows(X_OK); };
  return std::ranges::all_of(folder.versions(""), [&](const auto& one) {
    const auto all = decode_attributes(one.second.version.value).map(rights_until).value_or(std::nullopt);
    return all && std::ranges::all_of(*all, lets_in);
  });
}

bool PastAccessCheck::was_open_on_witness(const DirectoryId& id, const PastFolder& folder, const PastMoment& moment,
                                          NodeId host) const {
  const auto witness = key_of_witness(host, folder, moment);
  if (!witness) return false;
  std::map<EventId, const PastVersion*> went_later;
  bool may_still_be_closed = false;
  for (const auto& [event, record] : folder.versions("")) {
    if (stamp_after(record, *witness, moment.stamps.at(*witness)) != kNoStamp) went_later.emplace(event, &record);
    may_still_be_closed |= !record.stamps.contains(*witness) && !is_open(id, record);
  }
  if (went_later.empty()) {  // the witness has had the same rights ever since
    const auto* bound = folder.bound_of(host);
    return bound != nullptr && bound->keeper == *witness ? is_open(id, *bound) : !may_still_be_closed;
  }
  return std::ranges::all_of(went_later, [&](const auto& one) {
    const auto was_still_there = [&](const Save& replaced) { return went_later.contains(replaced.event); };
    return is_open(id, *one.second) || std::ranges::any_of(facts_of(one.second->version).seen, was_still_there);
  });
}

bool PastAccessCheck::was_open(const DirectoryId& id, const FolderPtr& folder, const PastMoment& moment) {
  const auto& versions = folder->versions("");
  if (versions.empty()) return is_top(id);
  if (!spans_.contains(folder)) {
    spans_[folder] = spans_of(id, *folder);
    if (chain_of(id, versions).has_gap()) with_gaps_.insert(folder);
    if (!was_always_open(id, *folder)) once_closed_.insert(folder);
  }
  const auto proves = [&](NodeId witness) { return was_open_on_witness(id, *folder, moment, witness); };
  if (once_closed_.contains(folder) && !moment.witnesses.empty() && std::ranges::none_of(moment.witnesses, proves))
    return false;
  const auto has_rows = [&](const auto& kept) { return folder->is_kept_by(kept.first); };
  const auto is_placed = [&](const auto& one) {
    const PastVersion& record = one.second;
    if (record.fate == Fate::kLive || has_order(record, moment) || is_open(id, record)) return true;
    // cp -a makes a folder private at first. A host that has missed this has known the folder only afterwards.
    return facts_of(record.version).seen.empty() && std::ranges::any_of(moment.stamps, has_rows);
  };
  if (!moment.stamps.empty() && (with_gaps_.contains(folder) || !std::ranges::all_of(versions, is_placed)))
    return false;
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

Task<Result<FolderPtr>> PastAccessCheck::folder_after(const DirectoryId& id, const std::string& name,
                                                      const PastMoment& moment) {
  auto least_ns = moment.time_ns;
  for (const auto& [host, stamp] : moment.stamps) least_ns = std::max(least_ns, static_cast<std::int64_t>(stamp));
  return reader_.part(id, name, std::min(least_ns, asked_ns_));
}

Task<Result<std::vector<DirectoryId>>> PastAccessCheck::unplaced_parents(DirectoryId id, FolderPtr folder,
                                                                         const PastMoment& moment) {
  std::vector<DirectoryId> out;
  for (const auto& move : folder->place().moves) {
    auto parent = co_await folder_after(move.parent, move.name, moment);
    if (!parent) co_return pass(std::move(parent));
    const auto can_tell = [&](NodeId host) {
      const auto witness = key_of_witness(host, **parent, moment);
      return witness && std::ranges::none_of((*parent)->versions(move.name), [&](const auto& one) {
               return one.second.fate != Fate::kLive && points_to(one.second, id) &&
                      !one.second.stamps.contains(*witness);
             });
    };
    if (std::ranges::none_of(moment.witnesses, can_tell)) out.push_back(move.parent);
  }
  co_return out;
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
    bool is_in_history = false;
    for (const auto& move : moves) {
      bool is_placed = &move == &moves.back();
      auto parent = co_await reader_.part(move.parent, move.name, moved_ns);
      if (!parent) co_return pass(std::move(parent));
      for (const auto& [event, record] : (*parent)->versions(move.name)) {
        if (record.fate == Fate::kLive || !points_to(record, id)) continue;
        is_in_history = true;
        is_placed |= has_order(record, moment);
        const auto stamp = stamp_after(record, kept.first, kept.second);
        if (stamp < next.first) next = {stamp, move.parent};
      }
      if (is_in_history && !is_placed) out.push_back(move.parent);
    }
    out.push_back(next.second);
  }
  if (moment.witnesses.empty()) co_return out;
  auto unplaced = co_await unplaced_parents(id, folder, moment);
  if (!unplaced) co_return unplaced;
  out.insert(out.end(), unplaced->begin(), unplaced->end());
  if (moves.size() == kMostMoves && !unplaced->empty()) out.clear();
  co_return out;
}

Task<Result<bool>> PastAccessCheck::was_reached(DirectoryId id, const PastMoment& moment) {
  std::set<DirectoryId> seen;
  for (std::vector<DirectoryId> left(1, id); !left.empty();) {
    id = left.back();
    left.pop_back();
    if (!seen.insert(id).second) continue;
    auto folder = co_await folder_after(id, kOwnRow, moment);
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

Task<Result<bool>> PastAccessCheck::is_open_since(const Bytes& snapshot, DirectoryId id) {
  auto now = co_await rows_.directory(id, Freshness::kRecent);
  if (!now) co_return pass(std::move(now));
  if (!now->row.is_live()) co_return is_top(id);
  if (!Permission(user_, id, now->attributes).allows(X_OK)) co_return false;
  const auto key = RightsChain::key_of(now->attributes);
  const auto kept = co_await reader_.snapshots().folder(snapshot, id);  // it fails for a folder outside of the snapshot
  std::optional<DirectoryAttributes> first;
  if (kept && !(*kept)->versions("").empty()) first = (*kept)->rights_at(kNeverNs).attributes;
  if (first && RightsChain::key_of(*first) == key) co_return true;
  auto folder = co_await reader_.part(id, kOwnRow, 0);
  if (folder && RightsChain::key_of((*folder)->rights_at(kNeverNs).attributes) != key)
    folder = co_await reader_.part(id, kOwnRow, asked_ns_);
  const NamePlace own_row{id, ""};
  if (folder) folder = co_await reader_.snapshots().with_ends(snapshot, own_row, *folder);
  if (!folder) co_return pass(std::move(folder));
  co_return chain_of(id, (*folder)->versions("")).is_open_since(first);
}

Task<Result<std::vector<DirectoryId>>> PastAccessCheck::parents_since(const Bytes& snapshot, DirectoryId id) {
  std::vector<DirectoryId> out;
  auto known = co_await rows_.place(id);
  if (!known) co_return pass(std::move(known));
  const auto& moves = known->place.moves;
  std::size_t first = 0;
  for (std::size_t i = moves.size(); i > 0 && moves.size() > 1; --i) {
    const auto kept = co_await reader_.snapshots().folder(snapshot, moves[i - 1].parent);
    const auto is_its_name = [&](const auto& one) { return points_to(one.second, id); };
    if (kept && std::ranges::any_of((*kept)->versions(moves[i - 1].name), is_its_name)) first = i - 1;
  }
  if (moves.size() == kMostMoves && first == 0) co_return out;  // the moves after it are forgotten
  for (auto i = first; i < moves.size(); ++i) out.push_back(moves[i].parent);
  if (!out.empty()) co_return out;
  auto parent = co_await present_.parent_of(id);
  if (!parent) co_return pass(std::move(parent));
  if (*parent) out.push_back(**parent);
  co_return out;
}

Task<Result<bool>> PastAccessCheck::is_reached_since(const Bytes& snapshot, DirectoryId id) {
  std::set<std::pair<Bytes, DirectoryId>> seen;
  for (std::vector<DirectoryId> left(1, id); !left.empty();) {
    id = left.back();
    left.pop_back();
    if (reached_since_.contains({snapshot, id}) || !seen.emplace(snapshot, id).second) continue;
    auto passes = co_await is_open_since(snapshot, id);
    if (!passes.value_or(false)) co_return passes;
    if (is_top(id)) continue;
    auto parents = co_await parents_since(snapshot, id);
    if (!parents) co_return pass(std::move(parents));
    if (parents->empty()) co_return false;
    left.insert(left.end(), parents->begin(), parents->end());
  }
  reached_since_.merge(seen);
  co_return true;
}

Task<Result<Sight>> PastAccessCheck::sight_of(const PastNode& node) {
  if (node.layers.empty() || node.kind == PastNode::Kind::kBases || acts_as(user_, node.entry.uid))
    co_return Sight::kContent;
  present_.expect(node.way.get());
  std::vector<DirectoryId> endings;
  auto looking = node.is_folder() ? present_.of_directory(node.layers.front().id)
                                  : present_.of_file(node.source.row, node.source.version, node.snapshot, &endings);
  auto sight = co_await looking;
  if (!sight || *sight == Sight::kNothing) co_return sight;
  if (node.is_folder()) endings = present_.endings_of(node.layers.front().id);
  if (node.snapshot.empty()) endings.clear();
  for (const auto& ending : endings) {
    auto is_reached = co_await is_reached_since(node.snapshot, ending);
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
