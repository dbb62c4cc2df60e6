#include "fs/past/returns.h"

#include <algorithm>

#include "fs/format/keys.h"
#include "fs/merge/siblings.h"

namespace kinfs::fs {
namespace {

constexpr std::size_t kMostReturnBytes = 48 << 10;  // of one file: about 150 restores of one version

/// A version or marker on either side of the change of a row.
struct Party {
  const Version* version = nullptr;
  Facts facts;
  bool was_there = false, is_there = false;  // a version that a removal hides is not
  FileId entry_id{};

  bool is_marker() const { return version->tombstone; }
  bool is_kin(const Party& other) const { return this != &other && facts.is_same_file(other.facts); }
  bool knows(const Party& other) const { return facts.has_seen(other.facts.self); }
};
using Parties = std::vector<Party>;

/// Whether the file may have been in its row by the clock `reaped`. If the row knows nothing of it, it has ended there.
bool is_as_old_as(const Facts& facts, Hlc reaped) {
  if (reaped == Hlc{} || facts.origin != Facts::Origin::kContinued || facts.identity.empty()) return false;
  if (facts.placed != Hlc{}) return facts.placed <= reaped;
  if (facts.identity.front() == facts.self.event) return false;
  const auto first = std::ranges::find(facts.recent, facts.identity.front(), &Save::event);
  return first == facts.recent.end() || first->hlc <= reaped;
}

/// Whether the row has one line of versions, or none before, and no restore has touched it.
bool is_straight(const Row& before, const Row& after, Hlc reaped) {
  const auto counts = [](const Version& one) { return !only_keeps_names(one); };
  if (std::ranges::any_of(after.versions, is_restored)) return false;
  const auto is_old = [&](const Version& one) { return is_as_old_as(facts_of(one), reaped); };
  if (before.empty()) return reaped == Hlc{} || std::ranges::none_of(after.versions, is_old);
  if (std::ranges::count_if(after.versions, counts) > 1) return false;
  if (before.is_live()) return std::ranges::count_if(before.versions, counts) == 1;
  return std::ranges::all_of(after.versions,
                             [](const Version& one) { return facts_of(one).origin == Facts::Origin::kNew; });
}

void add_parties(const Row& row, const std::string& name, bool Party::*side, Parties* all) {
  const auto names = view_of(row, name).names_of_all_hosts();
  for (const auto& version : row.versions) {
    const auto shown = std::ranges::find(names, version.event, [](const Shown& s) { return s.version.event; });
    if (version.tombstone ? only_keeps_names(version) : shown == names.end()) continue;
    auto own = std::ranges::find(*all, version.event, [](const Party& one) { return one.version->event; });
    if (own == all->end()) own = all->insert(own, Party{&version, facts_of(version)});
    (*own).*side = true;
    if (!version.tombstone) own->entry_id = shown->entry.file_id;
  }
}

bool was_file_shown(const Party& one, const Parties& all) {
  return std::ranges::any_of(all, [&](const Party& other) {
    return other.was_there && !other.is_marker() && other.facts.is_same_file(one.facts);
  });
}

/// Whether it tells of a file's state that no other removal has ended. Directories and links have rows of their own.
bool may_be_return(const Party& one, const Parties& all) {
  const auto& facts = one.facts;
  if (!one.is_marker()) {
    const auto entry = decode_entry(one.version->value);
    return entry && !entry->body && entry->type != FileType::kDirectory;
  }
  if (facts.recent.empty() || facts.last_content || (facts.unlinked && !facts.drops_link())) return false;
  if (!facts.is_removal) return facts.place && !facts.is_backup;
  return std::ranges::none_of(all, [&](const Party& other) {
    return other.is_kin(one) && other.facts.is_removal && other.facts.has_seen(facts.recent.front());
  });
}

/// Whether it arrives in a row which its file had left.
bool comes_after_end(const Party& one, const Parties& all, const CausalContext& before) {
  if (one.was_there || was_file_shown(one, all)) return false;
  const auto& facts = one.facts;
  for (const auto& marker : all) {
    if (!marker.was_there || !marker.is_kin(one)) continue;
    if (marker.facts.is_removal) return true;
    if (marker.facts.placed == facts.placed) return !one.knows(marker);
  }
  // Another file has replaced the marker. A context also covers events of other rows, which must not count.
  if (facts.placed == Hlc{}) return before.covers(facts.identity.front());
  const auto was_here = [&](const Save& save) { return save.hlc >= facts.placed && before.covers(save.event); };
  return std::ranges::any_of(facts.seen, was_here) || std::ranges::any_of(facts.recent, was_here);
}

/// Whether `other` shows that another branch of the file of `one` may end by this change.
bool ends_beside(const Party& one, const Party& other, const Parties& all) {
  if (&one == &other || other.was_there == other.is_there || one.knows(other) || other.knows(one)) return false;
  if (other.was_there) {  // a sibling goes without a marker
    const auto is_heir = [&](const Party& next) { return next.is_there && next.knows(other); };
    return other.is_kin(one) && !other.is_marker() && std::ranges::none_of(all, is_heir);
  }
  if (other.is_kin(one)) return other.is_marker() && !other.facts.is_backup && other.facts.placed >= one.facts.placed;
  // Another file has taken the name, which an ancestor of `one` may have had.
  if (was_file_shown(other, all)) return false;
  if (one.facts.place) return common_save(one.facts, other.facts).has_value();
  return one.facts.origin == Facts::Origin::kContinued && one.facts.placed < one.facts.self.hlc;
}

/// Whether the row still tells of the earlier end of the file that `removal` ends once more.
bool tells_other_end(const Party& removal, const Parties& all) {
  return std::ranges::any_of(all, [&](const Party& other) {
    // A file that is made over a marker inherits its facts.
    return other.was_there && (other.is_kin(removal) || (common_save(other.facts, removal.facts) &&
                                                         has_same_rights(other.facts, removal.facts)));
  });
}

bool implies(const Return& one, const Return& other) {
  if (one.is_untraceable || other.is_untraceable) return one.is_untraceable;
  if (one.row_clock < other.row_clock) return false;
  return one.version.event == other.version.event || facts_of(one.version).has_seen(facts_of(other.version).self);
}

}  // namespace

bool has_same_rights(const Facts& a, const Facts& b) {
  return std::equal(a.changed.begin(), &a.changed[kModified], b.changed.begin());
}

Returns returns_by(const NamePlace& place, const Row& before, const Row& after, Hlc reaped) {
  Returns out;
  if (is_straight(before, after, reaped)) return out;
  Parties all;
  add_parties(before, place.second, &Party::was_there, &all);
  add_parties(after, place.second, &Party::is_there, &all);
  for (const auto& one : all) {
    if (!one.is_there || one.facts.identity.empty() || !may_be_return(one, all)) continue;
    const auto had_id = [&](const Party& other) { return other.was_there && other.entry_id == one.entry_id; };
    const bool is_back = one.facts.is_restored && !one.is_marker() && std::ranges::none_of(all, had_id);
    const bool is_late = comes_after_end(one, all, before.context);
    const bool outlasts = std::ranges::any_of(all, [&](const Party& other) { return ends_beside(one, other, all); });
    const auto was_kin = [&](const Party& other) { return other.was_there && other.facts.is_same_file(one.facts); };
    const bool is_forgotten = is_as_old_as(one.facts, reaped) && std::ranges::none_of(all, was_kin);
    if (!is_back && !is_late && !outlasts && !is_forgotten) continue;
    Return note{file_id(one.facts.identity.front()), place, *one.version, one.entry_id, after.latest()};
    note.version.value.clear();
    note.version.tree.reset();
    note.is_untraceable = is_late && one.facts.is_removal && !tells_other_end(one, all);
    // A file that is restored over another one takes that one's identity. A file from before facts has no lasting one.
    const bool is_put_over = is_back && was_file_shown(one, all);
    if (!is_put_over || outlasts) out.push_back(note);
    note.file = one.entry_id;
    if ((is_put_over || one.facts.identity.size() > 1) && note.file != FileId{}) out.push_back(std::move(note));
  }
  return out;
}

Returns returns_in(const Row& row) {
  Returns out;
  for (const auto& version : row.versions) {
    const auto some = unpack<Returns>(version.value).value_or(Returns(1, Return{.is_untraceable = true}));
    if (out.empty()) {
      out = some;
    } else {
      for (const auto& one : some) add_return(one, &out);
    }
  }
  return out;
}

bool add_return(const Return& one, Returns* all) {
  if (std::ranges::any_of(*all, [&](const Return& known) { return implies(known, one); })) return false;
  std::erase_if(*all, [&](const Return& known) { return implies(one, known); });
  all->push_back(one);
  if (pack(*all).size() > kMostReturnBytes) {
    all->resize(1);
    all->front().is_untraceable = true;
  }
  return true;
}

}  // namespace kinfs::fs
