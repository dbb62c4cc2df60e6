#include "fs/merge/forks.h"

#include <algorithm>

#include "fs/format/step.h"

namespace kinfs::fs {
namespace {

/// The retry of an undoing may differ in its clock, its facts and its branch, so only the content counts.
bool collides_with(const Version& file, const Version& other) {
  if (file.event != other.event) return file.dot == other.dot;
  if (&file == &other || other.tombstone) return other.tombstone;
  const auto one = decode_entry(file.value), two = decode_entry(other.value);
  return one && two && !has_same_content(*one, *two);
}

/// Most saves of a busy file are of this kind, and need no decoding.
bool is_next_event(const Row& before, const Row& after) {
  if (before.versions.size() != 1 || after.versions.size() != 1) return false;
  auto next = before.versions.front().event;
  ++next.sequence;
  return next == after.versions.front().event;
}

}  // namespace

std::vector<const Version*> collisions_in(const Row& row) {
  if (row.versions.size() < 2) return {};
  std::vector<const Version*> files, out;
  for (const auto& version : row.versions) {
    if (!version.tombstone) files.push_back(&version);
  }
  std::vector<Facts> facts(files.size() > 1 ? files.size() : 0);
  for (std::size_t i = 0; i < facts.size(); ++i) facts[i] = facts_of(*files[i]);
  for (std::size_t i = 0; i < files.size(); ++i) {
    if (std::ranges::any_of(row.versions, [&](const Version& other) { return collides_with(*files[i], other); }) ||
        std::ranges::any_of(facts, [&](const Facts& other) { return other.passes_over(facts[i].self); }))
      out.push_back(files[i]);
  }
  // The merge keeps a version for as long as another one has its dot or its event.
  for (std::size_t i = 0; i < out.size(); ++i) {
    for (const auto& other : row.versions) {
      const bool is_tied = other.dot == out[i]->dot || other.event == out[i]->event;
      if (is_tied && std::ranges::count(out, &other) == 0) out.push_back(&other);
    }
  }
  std::ranges::stable_sort(out, {}, &Version::hlc);
  return out;
}

const Version* proof_of_fork(const Row& before, const Row& after) {
  if (before.empty() || is_next_event(before, after)) return nullptr;
  for (const auto* version : collisions_in(after)) {
    if (facts_of(*version).has_strict_run) return version;
  }
  std::vector<Facts> heirs;
  for (const auto& version : after.versions) {
    if (version.facts.empty() || before.context.covers(version.event)) continue;
    if (heirs.emplace_back(facts_of(version)).is_renumbered) return &version;
  }
  for (const auto& old : before.versions) {
    const auto is_passed = [&](const Facts& heir) {
      return std::ranges::count(heir.recent, old.event, &Save::event) == 0 && heir.passes_over(facts_of(old).self);
    };
    if (std::ranges::any_of(heirs, is_passed) && facts_of(old).has_strict_run) return &old;
  }
  return nullptr;
}

Version renumbered(Version version, const EventId& event, Hlc hlc, bool tells_fork) {
  put_anew(event, hlc, &version);
  if (auto facts = decode_facts(version); facts && !version.tombstone) {
    // The other life of the machine may claim to have seen the events in these two.
    facts->content = {facts->self};
    facts->logged.reset();
    facts->is_renumbered = tells_fork && facts->has_strict_run;
    version.facts = encode(*facts);
  }
  return version;
}

}  // namespace kinfs::fs
