#include "fs/merge/choice.h"

#include <algorithm>

#include "fs/merge/lock_files.h"

namespace kinfs::fs {
namespace {

/// Lineages have no runs.
bool can_be_chosen(const Shown& one) {
  return one.entry.type != FileType::kDirectory && !one.entry.unreadable && !one.version.facts.empty();
}

/// Returns the earliest save that `known` lacks in the run of `last`, which `past` has seen. Other hosts may have any
/// state of that run.
Save first_unseen(Save last, const Facts& past, const Facts& known) {
  const Save first{last.first_of_run(), last.run, last.hlc};
  if (!known.has_seen(first)) return first;
  for (const auto& save : past.recent) {
    if (save.first_of_run() == first.event && !known.has_seen(save)) last = save;
  }
  return last;
}

}  // namespace

const Shown* chosen_beside(const View& view, const Shown& leaving, std::string_view name) {
  if (view.names.size() < 2 || view.own_file || is_lock_name(name) || !can_be_chosen(leaving)) return nullptr;
  const Shown* out = nullptr;
  for (const auto& one : view.names) {
    if (one.name != leaving.name && can_be_chosen(one) && (out == nullptr || out->entry.body)) out = &one;
  }
  return out;
}

std::vector<Save> saves_discarded(const Row& row, const View& view, const Shown& chosen, const std::vector<Dot>& dots) {
  std::vector<Save> out;
  if (!can_be_chosen(chosen) || chosen.entry.body) return out;
  std::vector<const Shown*> discarded;
  Facts known;  // a save of any version that stays must not be listed, or the chosen one would replace that version
  known.see(chosen.facts);
  for (const auto& one : view.names) {
    const bool goes = one.name != chosen.name && std::ranges::count(dots, one.version.dot) != 0;
    if (goes && can_be_chosen(one)) discarded.push_back(&one);
    if (!goes) known.see(one.facts);
  }
  // A version keeps only the last kMaxLineage of these, so the ones that protect it come last.
  const auto add = [&](const Save& save) {
    std::erase_if(out, [&](const Save& one) { return one.event == save.event; });
    if (!known.has_seen(save)) out.push_back(save);
  };
  // A late change of attributes does not bring a discarded version back.
  for (const auto* one : discarded) {
    std::ranges::for_each(one->facts.content, add);
    add(one->facts.self);
  }
  for (const auto* one : discarded) {
    std::ranges::for_each(one->facts.undone, add);
    Facts past;
    past.see(one->facts);
    for (const auto& last : past.seen) {
      if (!known.has_seen(last)) add(first_unseen(last, one->facts, known));
    }
  }
  // The marker of a removal that has chosen these bytes has seen them, and must not end them.
  for (const auto& version : row.versions) {
    const auto marker = version.tombstone ? facts_of(version) : Facts{};
    const auto is_seen = [&](const Save& save) { return marker.has_seen(save); };
    if (!marker.is_removal || marker.recent.empty() || std::ranges::none_of(chosen.facts.content, is_seen)) continue;
    std::erase(out, marker.recent.front());
    out.push_back(marker.recent.front());
  }
  return out;
}

}  // namespace kinfs::fs
