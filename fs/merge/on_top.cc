#include "fs/merge/on_top.h"

#include <algorithm>

#include "fs/format/facts.h"
#include "fs/merge/lock_files.h"

namespace kinfs::fs {
namespace {

/// Whether each version has the name that it had `before`, and no sibling's name is new.
bool keeps_names(const View& before, const View& after) {
  return std::all_of(after.names.begin(), after.names.end(), [&](const Shown& now) {
    const auto had_it = std::find_if(before.names.begin(), before.names.end(), [&](const Shown& old) {
      return std::binary_search(old.dots.begin(), old.dots.end(), now.version.dot);
    });
    return had_it != before.names.end() ? had_it->name == now.name : now.plain || before.find(now.name) != nullptr;
  });
}

}  // namespace

std::vector<Dot> leading_away(const View& view, const Facts& file) {
  std::vector<Dot> out;
  for (const auto& trail : view.trails) {
    if (trail.facts.is_same_file(file) && file.placed < trail.facts.went_at()) out.push_back(trail.dot);
  }
  return out;
}

std::vector<Dot> spent_markers(const View& view, const Facts* file, bool takes_name) {
  auto dots = view.hidden;
  if (view.own_file) return dots;  // no mender follows these trails
  // Another host may remove all other names. The edit then needs one of these.
  for (const auto& dot : view.unlinks) std::erase(dots, dot);
  std::size_t kept = 0;
  for (const auto& trail : view.trails) {
    // A marker that lists siblings would never be forgotten.
    if (trail.lists_siblings || (file != nullptr && trail.facts.is_same_file(*file))) continue;
    if ((trail.facts.outlasts_name || !takes_name) && ++kept <= kMostTrails) std::erase(dots, trail.dot);
  }
  return dots;
}

std::vector<Dot> superseded_by_write(const View& view, const Shown* shown) {
  std::vector<Dot> dots;
  if (shown != nullptr) dots = shown->dots;
  const bool siblings = std::any_of(view.names.begin(), view.names.end(), [](const Shown& s) { return !s.plain; });
  if (siblings) return dots;
  const auto spent = spent_markers(view, shown != nullptr ? &shown->facts : nullptr, shown == nullptr);
  dots.insert(dots.end(), spent.begin(), spent.end());
  if (shown == nullptr) return dots;
  for (const auto& dot : leading_away(view, shown->facts)) std::erase(dots, dot);
  return dots;
}

Entry entry_on_top(Entry entry, const View* view, const Shown* shown) {
  entry.branch.reset();
  if (view != nullptr && view->has_siblings() && shown != nullptr) {
    entry.branch = shown->branch;
    entry.branch->left = shown->left;
  }
  if (view == nullptr) return entry;
  entry.generation = std::max(entry.generation, view->generation);
  if (entry.type == FileType::kDirectory || entry.body) return entry;
  entry.own_file = view->own_file;
  entry.own_host = view->own_file ? view->layer : kAllHosts;
  return entry;
}

Marker marker_for(const View& view, const Shown* removed) {
  Marker marker;
  marker.generation = view.generation;
  // Without a cover, `rm -r d; mkdir -p d` would lead into the shared folder, and a second `rm -r d` would empty that.
  if (removed != nullptr && view.covered() != nullptr) marker.own_host = removed->entry.own_host;
  for (const auto& s : view.names) {
    if (removed != nullptr && s.name == removed->name) continue;
    // Another program will remove its lock file by the plain name.
    if (removed != nullptr && !s.left && s.entry.type != FileType::kDirectory && is_lock_name(removed->name) &&
        !is_owner_note(removed->name, s.entry))
      continue;
    marker.left.push_back(s.branch.event);
    marker.left_dots.insert(marker.left_dots.end(), s.dots.begin(), s.dots.end());
  }
  return marker;
}

Marker marker_of_names(const View& view, const std::map<EventId, EventId>& put_anew) {
  Marker marker;
  for (const auto& shown : view.names) {
    const auto anew = put_anew.find(shown.version.event);
    auto branch = shown.branch;
    branch.left = shown.left;
    marker.kept.emplace(anew == put_anew.end() ? shown.version.event : anew->second, std::move(branch));
  }
  return marker;
}

Hlc marked_rank(const Row& row, const Branch& branch) {
  auto out = branch.hlc;
  for (const auto& version : row.versions) {
    if (!only_keeps_names(version)) continue;
    const auto marker = decode_marker(version.value).value_or(Marker{});
    for (const auto& [event, kept] : marker.kept) {
      if (kept.event == branch.event) out = std::max(out, kept.hlc);
    }
  }
  return out;
}

std::vector<Dot> markers_of_names(const Row& row, const View& view) {
  auto dots = view.hidden;
  std::erase_if(dots, [&](const Dot& dot) { return !only_keeps_names(*row.find(dot)); });
  return dots;
}

std::optional<Marker> marker_to_keep_names(const View& view, Row after, std::string_view plain_name) {
  const auto layer = view.own_file ? view.layer : kAllHosts;
  if (keeps_names(view, view_of(after, plain_name, {}, layer))) return std::nullopt;
  auto marker = marker_of_names(view, {});
  marker.own_host = layer;
  marker.own_file = view.own_file;
  std::erase_if(after.versions, only_keeps_names);
  after.versions.emplace_back().tombstone = true;
  const auto is_enough = [&] {
    after.versions.back().value = encode(marker);
    return keeps_names(view, view_of(after, plain_name, {}, layer));
  };
  if (is_enough()) return marker;
  // A database with a log would take the name when the winner's log ends, although its own log is a sibling.
  for (const auto& shown : view.names) {
    if (shown.plain || !shown.facts.is_logged) continue;
    auto& branch = marker.kept.at(shown.version.event);
    branch.left = true;
    ++branch.hlc.value;  // so that it counts before the marker of a mender that did not know of it
  }
  return is_enough() ? std::optional(std::move(marker)) : std::nullopt;
}

}  // namespace kinfs::fs
