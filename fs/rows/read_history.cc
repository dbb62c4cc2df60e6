#include "fs/rows/read_history.h"

#include <algorithm>

#include "fs/format/facts.h"
#include "fs/merge/parts.h"

namespace kinfs::fs {
namespace {

constexpr std::int64_t kMostCheckPauseMs = 60'000;  // between two looks at whether a process has ended
constexpr std::int64_t kRememberProgramMs = 30 * 86'400'000LL;  // after its last read

bool contains(const std::vector<Dot>& dots, const Dot& dot) {
  return std::find(dots.begin(), dots.end(), dot) != dots.end();
}

/// Whether a put makes a file under the row's own name. An edit of a sibling carries its branch.
bool takes_plain_name(const Version& version) {
  if (version.tombstone) return false;
  const auto entry = decode_entry(version.value);
  return entry && !entry->branch;
}

/// Whether `version` stands behind the name of `shown` although it lacks the last edit or commit. It may be null.
bool gives_only_attributes(const Version* version, const Shown& shown) {
  if (version != nullptr && shown.facts.is_logged && has_new_commit(shown.facts, facts_of(*version))) return true;
  if (version == nullptr || version->event == shown.version.event) return false;
  const auto entry = decode_entry(version->value);
  return entry && content_digest(*entry) != content_digest(shown.entry);
}

}  // namespace

std::optional<ProcessId> ReadHistory::process_of(const Caller& caller) {
  return caller.thread == 0 ? std::nullopt : env_.process_of(caller.thread);
}

ReadHistory::ProgramId ReadHistory::program_of(const Caller& caller) {
  return {caller.uid, std::hash<std::string>()(env_.executable_of(caller.thread))};
}

void ReadHistory::opened(const RowId& id, const std::string& name, const Shown& shown, const Caller& caller,
                         bool is_link) {
  const auto process = process_of(caller);
  if (!process) return;
  add(*process, Open{id, name, shown, {}, false, is_link});
  auto& skips_program = readers_.at(*process).skips_program;
  skips_program = skips_program || skips_programs_(id.directory);
  const auto program = program_of(caller);
  if (const auto earlier = opens_.find({id, name, program}); earlier != opens_.end()) remove(earlier);
  auto& reads = readers_[program];
  reads.since_ms = env_.mono_ms();
  reads.older.add({id.directory, name}, shown.facts, std::nullopt, own_);
  if (reads.older.bytes() > limits_.older) shrink_older(program);
}

void ReadHistory::claim_name(const RowId& id, const std::string& name, const Caller& caller) {
  const auto open = opens_.find({id, name, env_.process_of(caller.thread).value_or(ProcessId{})});
  if (open != opens_.end()) open->second.claims_name = true;
}

ReadHistory::Open& ReadHistory::add(const ReaderId& id, Open open) {
  OpenKey key{open.at, open.name, id};
  if (const auto earlier = opens_.find(key); earlier != opens_.end()) remove(earlier);
  const auto [found, is_new] = readers_.try_emplace(id);
  auto& reads = found->second;
  if (is_new) reads.since_ms = env_.mono_ms();
  while (reads.recent.bytes() > limits_.recent) shrink(id);
  const auto added = opens_.emplace(std::move(key), std::move(open)).first;
  reads.recent.put(&added->second, added, added->second.bytes());
  return added->second;
}

void ReadHistory::remove(Opens::iterator open) {
  readers_.at(std::get<ReaderId>(open->first)).recent.erase(&open->second);
  opens_.erase(open);
}

/// Returns false if the reader has nothing to give up.
bool ReadHistory::shrink(const ReaderId& id) {
  auto& reads = readers_.at(id);
  if (reads.recent.empty()) return shrink_older(id);
  const auto* oldest = reads.recent.oldest().key;
  reads.older.add({oldest->at.directory, oldest->name}, oldest->shown.facts, oldest->saved, own_);
  remove(reads.recent.oldest().value);
  if (reads.older.bytes() > limits_.older) shrink_older(id);
  return true;
}

bool ReadHistory::shrink_older(const ReaderId& id) {
  auto& older = readers_.at(id).older;
  return std::holds_alternative<ProcessId>(id) ? older.shrink() : std::exchange(older, {}).bytes() != 0;
}

void ReadHistory::put(const RowId& id, const RowPut& put, const PutRowResult& result) {
  if (!put.add.empty()) own_ = {put.add.front().event.client, put.add.front().event.boot};
  const auto first = opens_.lower_bound({id, "", {}});
  const auto last = std::find_if(first, opens_.end(), [&](const auto& one) { return one.second.at != id; });
  if (first == last) return;
  // A sibling that is put anew together with a removal (fs/merge/choice.h) is not what the program puts there next.
  const bool removes = std::ranges::any_of(put.add, [](const auto& one) { return one.tombstone && one.tells_past(); });
  for (std::size_t i = 0; i < result.added.size(); ++i) {
    if (result.added[i] == Dot{}) continue;  // a retry of what has been superseded since
    const auto& added = put.add.at(i);
    if (only_keeps_names(added)) continue;
    const auto facts = facts_of(added);
    if (facts.unlinked) continue;  // the file has other names
    // A move may bring another host's save back to the name.
    const auto has_known_bytes = [&](const Open& open) {
      return facts.content == open.shown.facts.content ||
             std::ranges::any_of(facts.content, [&](const Save& save) { return save.event.client == own_.client; });
    };
    for (auto it = first; it != last; ++it) {
      auto& open = it->second;
      // A change of mode, say, may stand on what another host has saved since.
      const bool upon = facts.origin != Facts::Origin::kContinued || open.knows(facts.recent.front().event) ||
                        (open.removed && !removes && takes_plain_name(added) && has_known_bytes(open));
      std::erase_if(open.own, [&](const auto& own) { return !contains(result.live, own.first); });
      if (added.tombstone && open.name == id.name) {
        open.removed = true;
        // A program that moves the name takes its earlier saves to be safe, also those that stay here as siblings.
        const auto left = decode_marker(added.value).value_or(Marker{}).left_dots;
        std::erase_if(open.own, [&](const auto& own) { return contains(left, own.first); });
      } else if (upon) {
        open.own.emplace_back(result.added[i], added.event);
        open.removed = false;
        if (!facts.content.empty()) open.saved = facts.content.front().event;
      }
    }
  }
}

std::size_t ReadHistory::Open::bytes() const {
  const auto saves = shown.facts.seen.size() + shown.facts.recent.size();
  return sizeof(Open) + sizeof(OpenKey) + 5 * name.size() + 2 * (shown.version.value.size() + saves * sizeof(Save));
}

bool ReadHistory::Open::knows(const Dot& dot) const {
  return contains(shown.dots, dot) ||
         std::any_of(own.begin(), own.end(), [&](const auto& put) { return put.first == dot; });
}

bool ReadHistory::Open::knows(const EventId& event) const {
  return shown.version.event == event ||
         std::any_of(own.begin(), own.end(), [&](const auto& put) { return put.second == event; });
}

/// An older read becomes a recent one again, so that put() follows the save that is about to come.
ReadHistory::Open* ReadHistory::open_by(const ReaderId& reader, const RowId& id, const std::string& name,
                                        const View& view, const Shown& now) {
  if (const auto recent = opens_.find({id, name, reader}); recent != opens_.end()) return &recent->second;
  const auto known = readers_.find(reader);
  auto base =
      known != readers_.end() ? known->second.older.base_for({id.directory, name}, view, now, own_) : std::nullopt;
  const auto* process = std::get_if<ProcessId>(&reader);
  if (!base && process != nullptr && process->started_ms < lost_until_ms_ && now.version.host != host_) {
    OlderReads lost;
    lost.mark_all();
    base = lost.base_for({id.directory, name}, view, now, own_);
  }
  return base ? &add(reader, Open{id, name, std::move(*base)}) : nullptr;
}

ReadHistory::Open* ReadHistory::last_open(const RowId& id, const std::string& name, const View& view, const Shown& now,
                                          const Caller& caller) {
  const auto process = process_of(caller);
  if (!process) return nullptr;
  if (auto* own = open_by(*process, id, name, view, now)) return own;
  const auto reads = readers_.find(*process);
  if ((reads != readers_.end() && reads->second.skips_program) || skips_programs_(id.directory)) return nullptr;
  return open_by(program_of(caller), id, name, view, now);
}

/// `open` has read another row than that of `now`, so only the bytes and their writer can be compared.
ReadHistory::Seen ReadHistory::seen_elsewhere(const Open& open, const Shown& now) const {
  const auto is_own_save = [this](const Save& save) { return save.event.client == own_.client; };
  const bool has_own_bytes = std::ranges::any_of(now.facts.content, is_own_save);
  if (has_new_commit(now.facts, open.shown.facts) && !is_own_save(now.facts.logged_by())) return {open.shown, {}};
  if (has_own_bytes || has_same_content(open.shown.entry, now.entry)) return {now, now.dots};
  return {open.shown, {}};
}

std::optional<ReadHistory::Seen> ReadHistory::seen_in_body(const RowId& id, const RowState& state, const Shown& now,
                                                           const Caller& caller) {
  if (auto seen = seen_by(id, now.name, state, now, caller); seen || !now.plain) return seen;
  for (const auto& [dot, link] : state.view.links) {
    const auto* open = last_open({link.place.first, link.place.second}, link.place.second, state.view, now, caller);
    if (open == nullptr) continue;
    if (!open->shown.facts.is_same_file(now.facts)) {  // a link to this file has taken the name
      if (auto out = seen_elsewhere(*open, now); out.dots.empty()) return out;
      continue;
    }
    // What this mount has written since may stand on a save of another host.
    const auto is_known = [&](const Save& save) {
      return save.event.client == own_.client || save.event == open->shown.version.event ||
             open->shown.facts.has_seen(save);
    };
    const auto is_own_save = [&](const Save& save) { return open->saved == save.event; };
    const bool is_seen = !is_edited_since(now, open->shown) ||
                         (!now.facts.is_logged && std::ranges::any_of(now.facts.content, is_own_save)) ||
                         (is_known(now.facts.self) && std::ranges::all_of(now.facts.seen, is_known));
    auto out = is_seen ? Seen{now, now.dots} : Seen{open->shown, {}};
    opened(id, now.name, out.shown, caller);  // so that put() follows the save that is about to come
    if (!skips_programs_(link.place.first)) add(program_of(caller), Open{id, now.name, out.shown});
    return out;
  }
  return std::nullopt;
}

std::optional<ReadHistory::Seen> ReadHistory::seen_by(const RowId& id, const std::string& name, const RowState& state,
                                                      const Shown& now, const Caller& caller) {
  const auto* open = now.entry.body ? nullptr : last_open(id, name, state.view, now, caller);
  if (open == nullptr) return std::nullopt;
  return seen_at(*open, state, now);
}

std::optional<Shown> ReadHistory::read_before(const RowId& id, const RowState& state, const Shown& gone,
                                              const Caller& caller, bool is_removal) {
  auto* open = last_open(id, id.name, state.view, gone, caller);
  const auto process = process_of(caller);
  if (open == nullptr || !process) return std::nullopt;
  open->removed = true;  // put() has missed the marker if this was an older read
  const bool is_rebuild = !open->shown.facts.is_same_file(gone.facts);
  if (is_removal && !opens_.contains({id, id.name, *process}) && is_rebuild) return std::nullopt;
  auto seen = seen_at(*open, state, gone);
  if (seen.shown.version.event == gone.version.event || !is_edited_since(gone, seen.shown)) return std::nullopt;
  return std::move(seen.shown);
}

ReadHistory::Seen ReadHistory::seen_at(const Open& open, const RowState& state, const Shown& now) const {
  if (open.is_link) return seen_elsewhere(open, now);
  // A reader takes what stands behind one name for one version, also if two daemons put it.
  const auto known = [&](const Shown& shown) {
    const bool is_known = std::any_of(shown.dots.begin(), shown.dots.end(), [&](const Dot& dot) {
      return open.knows(dot) && !gives_only_attributes(state.row.find(dot), shown);
    });
    return is_known ? shown.dots : std::vector<Dot>();
  };
  if (auto dots = known(now); !dots.empty()) return Seen{now, std::move(dots)};
  // Another version has taken the name since; what was opened may live on under another.
  for (const auto& shown : state.view.names) {
    if (auto dots = known(shown); !dots.empty()) return Seen{shown, std::move(dots), open.claims_name};
  }
  // Another host may have changed only the attributes of what this process has saved.
  const auto is_own_save = [&](const Save& save) { return open.saved == save.event; };
  if (!now.facts.is_logged && std::ranges::any_of(now.facts.content, is_own_save)) return Seen{now, now.dots};
  return Seen{open.shown, {}, open.claims_name};
}

std::size_t ReadHistory::bytes() const {
  std::size_t out = 0;
  for (const auto& [id, reads] : readers_) out += reads.bytes();
  return out;
}

void ReadHistory::tick() {
  const auto now_ms = env_.mono_ms();
  const bool is_full = bytes() > limits_.all;
  for (auto it = readers_.begin(); it != readers_.end();) {
    auto& [id, reads] = *it;
    const bool is_due = is_full || now_ms >= reads.next_check_ms;
    // Most processes end young.
    if (is_due) reads.next_check_ms = now_ms + std::min(now_ms - reads.since_ms, kMostCheckPauseMs);
    const auto* process = std::get_if<ProcessId>(&id);
    const bool has_ended =
        process != nullptr ? is_due && env_.has_ended(*process) : now_ms - reads.since_ms > kRememberProgramMs;
    while (has_ended && !reads.recent.empty()) remove(reads.recent.oldest().value);
    it = has_ended ? readers_.erase(it) : std::next(it);
  }
  while (is_full && bytes() > limits_.all) {
    const auto largest = std::ranges::max_element(readers_, {}, [](const auto& one) { return one.second.bytes(); });
    for (const auto goal = largest->second.bytes() / 2; largest->second.bytes() > goal;) {
      if (!shrink(largest->first)) return;
    }
  }
}

}  // namespace kinfs::fs
