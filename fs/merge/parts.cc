#include "fs/merge/parts.h"

#include <algorithm>
#include <optional>
#include <tuple>
#include <utility>

namespace kinfs::fs {
namespace {

/// A change of one attribute.
template <class T>
struct Change {
  Hlc clock;
  EventId event;
  T value;
};

/// Returns the last change of `attribute` in the line of `part`, up to the newest ancestor that all `others` share. If
/// there is none, all of it is a change.
template <class T>
std::optional<Change<T>> last_change(const Part& part, const std::vector<const Part*>& others,
                                     T FileAttributes::*attribute) {
  const auto& v = *part.version;
  auto now = attributes_of(part.entry);
  Change<T> change{v.hlc, v.event, now.*attribute};
  std::optional<Change<T>> last;
  const auto is_shared = [&](const EventId& event) {
    return std::all_of(others.begin(), others.end(), [&](const Part* other) {
      return other == &part || other->version->event == event || descends_from(*other->version, event);
    });
  };
  if (is_shared(v.event)) return std::nullopt;
  for (const auto& ancestor : v.lineage) {
    if (is_note(ancestor)) continue;
    const auto before = attributes_in(ancestor).value_or(now);
    if (!last && before.*attribute != now.*attribute) last = change;
    if (is_shared(ancestor.event)) return last;
    now = before;
    change = {ancestor.hlc, ancestor.event, now.*attribute};
  }
  return Change<T>{v.hlc, v.event, attributes_of(part.entry).*attribute};
}

template <class T>
T merged(const std::vector<const Part*>& parts, T FileAttributes::*attribute) {
  std::optional<Change<T>> latest;
  for (const auto* part : parts) {
    const auto change = last_change(*part, parts, attribute);
    if (change && (!latest || std::tie(latest->clock, latest->event) < std::tie(change->clock, change->event))) {
      latest = change;
    }
  }
  return latest ? latest->value : attributes_of(parts.front()->entry).*attribute;
}

}  // namespace

KnownContents::KnownContents(const Row& row) {
  for (const auto& version : row.versions) {
    for (const auto& ancestor : version.lineage) {
      if (const auto content = content_in(ancestor)) contents_.emplace(ancestor.event, *content);
    }
  }
}

/// Returns the events of `part` and of its newest ancestors that have the same content.
std::vector<EventId> KnownContents::events_of_content(const Part& part) const {
  if (is_logged(*part.version)) return {part.version->event};
  std::vector<EventId> out;
  for (const auto& event : own_events(*part.version)) {
    const auto known = contents_.find(event);
    if (event != part.version->event && (known == contents_.end() || known->second != part.digest)) break;
    out.push_back(event);
  }
  return out;
}

bool KnownContents::is_replaced(const Part& older, const Part& newer) const {
  if (older.digest == newer.digest || is_from_undone(*newer.version, *older.version)) return false;
  const auto events = events_of_content(older);
  return std::any_of(events.begin(), events.end(), [&](const auto& e) { return descends_from(*newer.version, e); });
}

bool KnownContents::is_removed(const Part& part, const Version& marker) const {
  if (!is_unlinked(marker) || is_from_undone(marker, *part.version)) return false;
  const auto events = events_of_content(part);
  return std::any_of(events.begin(), events.end(), [&](const auto& e) { return descends_from(marker, e); });
}

Entry merge_attributes(const std::vector<const Part*>& parts) {
  Entry out = parts.front()->entry;
  if (parts.size() == 1) return out;
  std::vector<const Part*> same;
  for (const auto* part : parts) {
    if (part->digest == parts.front()->digest) same.push_back(part);
  }
  out.mode = merged(parts, &FileAttributes::mode);
  out.uid = merged(parts, &FileAttributes::uid);
  out.gid = merged(parts, &FileAttributes::gid);
  out.mtime_ns = merged(same, &FileAttributes::mtime_ns);
  out.atime_ns = merged(same, &FileAttributes::atime_ns);
  return out;
}

}  // namespace kinfs::fs
