#include "fs/past/saves.h"

#include <algorithm>

#include "fs/format/program_files.h"

namespace kinfs::fs {
namespace {

constexpr std::int64_t kCloseToldNs = kSecondNs / 2;   // a mount tells of a close within this time
constexpr std::int64_t kSavePauseNs = 30 * kSecondNs;  // the longest pause between two steps of one save

Entry entry_of(const PastVersion& one) { return decode_entry(one.version.value).value_or(Entry{}); }

bool went_within(const PastVersion& one, std::int64_t span_ns) {
  return one.fate != Fate::kLive && one.went_ns - one.from_ns < span_ns;
}

bool has_same_bytes(const PastVersion& one, const PastVersion& other) {
  if (one.size != other.size || one.is_gap() || other.is_gap()) return false;
  const auto abridged = [](PastVersion record) {
    if (!record.is_abridged) record.abridge();
    return entry_of(record);
  };
  return has_same_content(abridged(one), abridged(other));
}

bool is_made_from(const PastVersion& later, const PastVersion& earlier) {
  return earlier.fate == Fate::kReplaced && later.was_in_row() && !later.is_gap() &&
         later.version.event.client == earlier.version.event.client &&
         entry_of(later).file_id == entry_of(earlier).file_id &&
         facts_of(later.version).has_seen(facts_of(earlier.version).self);
}

/// Returns the version that the same mount has made of `one` in place; null if the history has none.
const PastVersion* next_state(const PastFolder& folder, const PastVersion& one) {
  const auto& row = folder.versions(one.name);
  const auto next = row.upper_bound(one.version.event);
  return next != row.end() && is_made_from(next->second, one) ? &next->second : nullptr;
}

/// The reverse of next_state().
const PastVersion* previous_state(const PastFolder& folder, const PastVersion& one) {
  const auto& row = folder.versions(one.name);
  const auto own = row.lower_bound(one.version.event);
  return own != row.begin() && is_made_from(one, std::prev(own)->second) ? &std::prev(own)->second : nullptr;
}

/// Whether `next` looks like more of the same writing. A listing has the bytes of the smallest files alone. Of others,
/// a state that stood for a while may be a save: office programs keep their documents open.
bool grows_into(const PastVersion& one, const PastVersion& next) {
  if (next.size < one.size) return false;
  const auto before = entry_of(one), after = entry_of(next);
  const bool are_known = !one.is_abridged && !next.is_abridged && !before.root && !after.root;
  return are_known ? after.content.starts_with(before.content) : one.size == 0 || went_within(one, kSavePauseNs);
}

/// Whether the version is the unchanged old file, which an editor has kept under a temporary name during a save.
bool is_set_aside(const PastFolder& folder, const PastVersion& one) {
  if (one.fate != Fate::kRemoved || !went_within(one, kSavePauseNs) || !has_role(one.name, ProgramFile::kTemporary))
    return false;
  const auto facts = facts_of(one.version);
  // The trace shows that the history also has the version under its own name.
  return facts.placed == facts.self.hlc && !facts.recent.empty() &&
         (facts.is_backup || folder.versions(one.name).contains(facts.recent.front().event));
}

/// Whether the version had siblings, and its bytes were put again in its place, as when it won that conflict.
bool was_chosen(const PastFolder& folder, const PastVersion& one) {
  if (one.fate != Fate::kReplaced || one.names.empty()) return false;
  return std::ranges::any_of(folder.versions(one.name), [&one](const auto& other) {
    const auto& next = other.second;
    if (!next.was_in_row() || next.size != one.size || next.uid != one.uid) return false;
    const auto recent = facts_of(next.version).recent;
    return !recent.empty() && recent.front().event == one.version.event && has_same_bytes(one, next);
  });
}

/// Whether an editor has made the file only to see if it can.
bool is_probe(const PastVersion& one) {
  return one.size == 0 && one.fate == Fate::kRemoved &&
         (one.name == kVimProbeName || has_role(one.name, ProgramFile::kLitter));
}

/// Whether `one` is no save of its own, beside the later version `last` of its file.
bool only_leads_to(const PastFolder& folder, const PastVersion& one, const PastVersion& last) {
  return one.size == 0 || is_unfinished(folder, one) || has_same_bytes(one, last);
}

}  // namespace

bool is_unfinished(const PastFolder& folder, const PastVersion& one) {
  if (!one.was_in_row() || !facts_of(one.version).writer) return false;
  const auto* next = next_state(folder, one);
  if (next != nullptr && has_same_bytes(one, *next)) return facts_of(next->version).writer.has_value();
  if (one.size == 0 || !went_within(one, kCloseToldNs) || (next != nullptr && grows_into(one, *next))) return true;
  // The next save, a rename or a removal may have come before the close was told. Only a part of a longer writing
  // is then taken for unfinished.
  const auto* before = previous_state(folder, one);
  return before != nullptr && before->size != 0 && facts_of(before->version).writer && grows_into(*before, one);
}

bool is_repeated(const PastFolder& folder, const PastVersion& one) {
  const auto* next = facts_of(one.version).writer ? next_state(folder, one) : nullptr;
  return next != nullptr && next->uid == one.uid && has_same_bytes(one, *next);
}

bool is_interim(const PastFolder& folder, const PastVersion& one) {
  if (one.fate == Fate::kLive) return false;
  if (has_role(one.name, ProgramFile::kLitter) || is_probe(one) || is_set_aside(folder, one)) return true;
  if (was_chosen(folder, one)) return true;
  const auto* next = next_state(folder, one);
  if (next == nullptr || next->uid != one.uid) return false;
  // Programs set the mode and the times of a file after they have written it.
  if (went_within(one, kSavePauseNs) && has_same_bytes(one, *next)) return true;
  return is_unfinished(folder, one) && grows_into(one, *next);
}

const PastVersion* quick_rename(const PastFolder& folder, const PastVersion& one) {
  const auto* last = &one;
  while (last != nullptr && last->fate == Fate::kReplaced && went_within(*last, kSavePauseNs))
    last = next_state(folder, *last);
  if (last == nullptr || last->fate != Fate::kMoved || !went_within(*last, kSavePauseNs)) return nullptr;
  const auto facts = facts_of(last->version);
  const auto is_own = [last](const EventId& making) { return making.client == last->version.event.client; };
  if (facts.placed != Hlc{} || !std::ranges::all_of(facts.identity, is_own)) return nullptr;
  for (const auto* state = previous_state(folder, *last); state != nullptr; state = previous_state(folder, *state)) {
    if (!only_leads_to(folder, *state, *last)) return nullptr;
  }
  return last;
}

bool ends_save(const PastFolder& folder, const PastVersion& renamed) {
  const auto& row = folder.versions(renamed.from.second);
  const auto& event = renamed.version.event;
  for (auto it = row.upper_bound(event); it != row.end() && it->first.client == event.client; ++it) {
    const auto& arrived = it->second;
    if (arrived.was_in_row()) return has_same_bytes(renamed, arrived) && !is_set_aside(folder, arrived);
  }
  return false;
}

bool is_replaced_by_save(const PastFolder& folder, const PastVersion& one) {
  if (one.fate != Fate::kMoved || !has_role(one.from.second, ProgramFile::kTemporary)) return false;
  return std::ranges::any_of(folder.versions(one.name), [&one](const auto& other) {
    const auto& later = other.second;
    return later.was_in_row() && later.from_ns > one.from_ns && later.from_ns - one.went_ns < kSavePauseNs;
  });
}

bool is_temporary_name(const PastFolder& folder, const DirectoryId& id, const std::string& name) {
  return std::ranges::all_of(folder.versions(name), [&](const auto& version) {
    const auto& one = version.second;
    if (one.fate == Fate::kTrace) return one.from.first == id;
    if (may_be_directory(one.version.value)) return false;
    if (is_probe(one) || is_set_aside(folder, one)) return true;
    const auto* renamed = quick_rename(folder, one);
    return renamed != nullptr && renamed->from.first == id && ends_save(folder, *renamed);
  });
}

}  // namespace kinfs::fs
