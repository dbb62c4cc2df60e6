#include "fs/rows/undo.h"

#include <algorithm>

#include "fs/format/facts.h"
#include "fs/merge/parts.h"

namespace kinfs::fs {
namespace {

bool descends_from(const Version& version, const Version& older) {
  return facts_of(version).descends_from(facts_of(older).self);
}

/// The removal of one name of a linked file has seen the content, but has not replaced it.
bool takes_place_of(const Version& version, const Version& older) {
  return descends_from(version, older) && !facts_of(version).drops_link();
}

bool hides_bytes_of(const Version& version, const Version& other) {
  if (version.tombstone || other.tombstone || !has_seen_content(facts_of(version), facts_of(other))) return false;
  const auto one = decode_entry(version.value), two = decode_entry(other.value);
  return !one || !two || !has_same_content(*one, *two);
}

bool is_put(const RowChange& change, const Version& version) {
  const auto& add = change.put.add;
  return std::any_of(add.begin(), add.end(), [&](const Version& added) { return added.event == version.event; });
}

bool is_made_from_put(const RowChange& change, const Version& version) {
  const auto& add = change.put.add;
  return !is_put(change, version) &&
         std::any_of(add.begin(), add.end(), [&](const Version& added) { return descends_from(version, added); });
}

}  // namespace

Undo undo_of(const RowChange& change, const Row& now, bool was_refused) {
  Undo undo;
  for (const auto& version : now.versions) {
    if (is_put(change, version)) undo.gone.push_back(version.dot);
  }
  // A version that was made from one of the put has not replaced anything by itself. A mender that has taken the file
  // elsewhere may take its copy back at this moment, because of the put.
  const auto is_replaced = [&](const Version& old, bool for_sure) {
    return std::any_of(now.versions.begin(), now.versions.end(), [&](const Version& version) {
      return takes_place_of(version, old) && (!for_sure || was_refused || version.tombstone || old.tombstone) &&
             !is_put(change, version) && !is_made_from_put(change, version) && !facts_of(version).went;
    });
  };
  const auto& base = change.put.base;
  const auto before = change.before ? change.before->row.versions : std::vector<Version>();
  for (const auto& version : before) {
    const bool is_replaced_here = base.context.covers(version.dot) && base.find(version.dot) == nullptr;
    if (!is_replaced_here || is_replaced(version, /*for_sure=*/true)) continue;
    undo.gone.push_back(version.dot);
    // It comes back as a new file if versions that stay would hide it otherwise. A marker that it was moved does not:
    // menders go by that, and bring the file to where it is now. Without facts, it could also hide a version that has
    // come back before. In all other cases it keeps its past, so that a chmod(2) in it meets concurrent changes.
    const auto would_clash = [&](const Version& other) {
      if (is_put(change, other)) return false;
      if (takes_place_of(other, version) && !moved_to(other)) return true;
      return other.facts.empty() && hides_bytes_of(version, other);
    };
    const bool is_apart = now.find(version.dot) == nullptr && !is_replaced(version, /*for_sure=*/false) &&
                          std::ranges::any_of(now.versions, would_clash);
    undo.again.push_back({version, is_apart});
  }
  return undo;
}

bool is_there(const RowChange& change, const Row& now) {
  return std::any_of(now.versions.begin(), now.versions.end(),
                     [&](const Version& version) { return is_put(change, version); });
}

bool is_continued(const RowChange& change, const Row& now, const std::vector<Version>& undone) {
  const auto is_by_undo = [&](const Version& version) {
    return std::any_of(undone.begin(), undone.end(), [&](const Version& back) {
      return version.event == back.event || descends_from(version, back);
    });
  };
  return std::any_of(now.versions.begin(), now.versions.end(),
                     [&](const Version& version) { return is_made_from_put(change, version) && !is_by_undo(version); });
}

}  // namespace kinfs::fs
