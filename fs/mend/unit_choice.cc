#include "fs/mend/unit_choice.h"

#include <algorithm>

#include "fs/merge/on_top.h"
#include "fs/merge/plain_name.h"

namespace kinfs::fs {
namespace {

constexpr std::int64_t kOneCommandMs = 60'000;  // between the saves that one command makes in a repository

Anchor anchor_at(const Shown& shown) { return {shown.version.host, shown.version.hlc}; }

/// Returns the latest version of `host` that may have the plain name; null if there is none.
const Shown* version_by(const View& view, const std::string& host) {
  const Shown* out = nullptr;
  for (const auto& one : view.names) {
    if (one.version.host != host || one.left) continue;
    if (one.plain) return &one;
    if (out == nullptr || out->version.hlc < one.version.hlc) out = &one;
  }
  return out;
}

std::vector<Save> last_saves(const Shown& shown) {
  auto out = shown.facts.recent;
  out.push_back(shown.facts.self);
  return out;
}

/// Whether the host of `tip` had saved the index unseen by the others when it wrote the tip.
bool is_made_apart(const Shown& tip, const View& index) {
  const auto* own = version_by(index, tip.version.host);
  return own != nullptr && std::ranges::any_of(last_saves(*own), [&](const Save& save) {
           const auto knows = [&](const Shown& other) { return &other != own && other.facts.has_seen(save); };
           return save.hlc <= tip.version.hlc && std::ranges::none_of(index.names, knows);
         });
}

std::optional<Anchor> anchor_of_git(const std::string& top, const ViewAt& view_at) {
  const auto heads = view_at(top + "/HEAD");
  const auto* head = heads.plain();
  if (head == nullptr) return std::nullopt;
  constexpr std::string_view kRef = "ref: ";
  const auto& text = head->entry.content;
  if (!text.starts_with(kRef)) return anchor_at(*head);
  // A linked working tree has its branches in the repository above it.
  const auto common = view_at(top + "/commondir").names.empty() ? top : top.substr(0, top.rfind("/worktrees/"));
  auto tips = view_at(common + '/' + text.substr(kRef.size(), text.find('\n') - kRef.size()));
  if (tips.plain() == nullptr) tips = view_at(common + "/packed-refs");
  if (tips.plain() == nullptr) tips = view_at(top + "/reftable/tables.list");
  const auto* tip = tips.plain();
  // After a mere checkout of an older branch, only the index of that host fits the working tree.
  const bool tip_counts =
      tip != nullptr && (head->version.hlc < tip->version.hlc || is_made_apart(*tip, view_at(top + "/index")));
  return anchor_at(tip_counts ? *tip : *head);
}

/// SQLite applies a journal to any database that it finds. So a journal that only one host has left decides, if that
/// host has written its database since.
std::optional<Anchor> anchor_of_database(const std::string& path, const ViewAt& view_at) {
  const auto database = view_at(path), journals = view_at(path + kJournalEnding);
  if (database.plain() == nullptr) return std::nullopt;
  if (const auto& only = *database.plain(); only.facts.is_logged && !database.has_siblings() && only.dots.size() == 1)
    return Anchor{only.version.host, only.version.hlc, true};
  const auto* journal = journals.has_siblings() ? nullptr : journals.plain();
  const auto* own =
      journal != nullptr && journal->entry.size > 0 ? version_by(database, journal->version.host) : nullptr;
  if (own == nullptr) return anchor_at(*database.plain());
  const auto saves = last_saves(*journal);
  const auto made = std::ranges::find(saves, journal->facts.identity.front(), &Save::event);
  return anchor_at((made != saves.end() ? made->hlc : journal->version.hlc) <= own->version.hlc ? *own
                                                                                                : *database.plain());
}

std::optional<Anchor> anchor_by_kind(const FileUnit& unit, const ViewAt& view_at) {
  if (unit.kind == FileUnit::Kind::kGit) return anchor_of_git(unit.path, view_at);
  if (unit.kind == FileUnit::Kind::kDatabase) return anchor_of_database(unit.path, view_at);
  const auto view = view_at(unit.path + (unit.kind == FileUnit::Kind::kMercurial ? "/store/00changelog.i" : "/wc.db"));
  return view.plain() != nullptr ? std::optional(anchor_at(*view.plain())) : std::nullopt;
}

/// Returns when a marker first fixed the name of `shown`; nullopt if none has.
std::optional<Hlc> chosen_at(const Row& row, const Shown& shown) {
  std::optional<Hlc> out;
  for (const auto& version : row.versions) {
    if (!only_keeps_names(version)) continue;
    const auto marker = decode_marker(version.value);
    if (marker && marker->kept.contains(shown.version.event)) out = std::min(out.value_or(version.hlc), version.hlc);
  }
  return out;
}

/// A program that keeps writing to a sibling must not get a marker for each save.
bool is_branch_marked(const Row& row, const Shown& shown) {
  return std::ranges::any_of(row.versions, [&](const Version& version) {
    const auto is_its = [&](const auto& kept) {
      return kept.first == shown.version.event || kept.second.event == shown.branch.event;
    };
    return only_keeps_names(version) &&
           std::ranges::any_of(decode_marker(version.value).value_or(Marker{}).kept, is_its);
  });
}

/// Whether a marker from before `clock` ranks another branch above `branch`.
bool has_lost_before(const Row& row, const Branch& branch, Hlc clock) {
  return std::ranges::any_of(row.versions, [&](const Version& version) {
    if (!only_keeps_names(version) || clock <= version.hlc) return false;
    const auto kept = decode_marker(version.value).value_or(Marker{}).kept;
    const auto own = std::ranges::find_if(kept, [&](const auto& one) { return one.second.event == branch.event; });
    return own != kept.end() &&
           std::ranges::any_of(kept, [&](const auto& other) { return own->second.hlc < other.second.hlc; });
  });
}

bool has_lost_for_good(const RowState& state, const Shown& sibling, const Anchor& anchor) {
  if (const auto chosen = chosen_at(state.row, sibling); chosen && *chosen < anchor.clock) return true;
  const auto& of_plain = state.view.plain()->entry.branch;
  if (const auto& own = sibling.entry.branch) {
    if (of_plain && of_plain->event == own->event) return false;  // both continue one branch
    // It was written as a sibling. That alone is no loss: a program may have had it open when the hosts met.
    if (own->host != anchor.host || has_lost_before(state.row, *own, anchor.clock)) return true;
  }
  // Programs have worked beside the sibling while no mender made such choices.
  return of_plain && anchor.clock.physical_ms() - sibling.version.hlc.physical_ms() > kOneCommandMs;
}

/// A program on the anchor's host may have rewritten the other host's version before a mender came.
const Shown* wanted_in(const View& view, const Anchor& anchor) {
  const auto& plain = *view.plain();
  const bool is_borrowed = plain.entry.branch && plain.branch.host != anchor.host && anchor.clock < plain.version.hlc;
  const auto untouched = std::ranges::find_if(
      view.names, [&](const Shown& one) { return one.version.host == anchor.host && !one.left && !one.entry.branch; });
  const auto* latest = version_by(view, anchor.host);
  return latest == &plain && is_borrowed && untouched != view.names.end() ? &*untouched : latest;
}

}  // namespace

std::optional<Anchor> find_anchor(const FileUnit& unit, const std::vector<std::string>& contested,
                                  const ViewAt& view_at) {
  auto anchor = anchor_by_kind(unit, view_at);
  std::optional<Anchor> first;  // counts if the anchor's host has no part in the conflict
  for (const auto& path : contested) {
    const auto view = view_at(path);
    if (view.plain() == nullptr) continue;
    if (anchor && version_by(view, anchor->host) != nullptr) return anchor;
    if (!first) first = anchor_at(*view.plain());
  }
  return first;
}

std::optional<Marker> marker_for_choice(const RowState& state, const Anchor& anchor) {
  const auto* plain = state.view.plain();
  if (plain == nullptr) return std::nullopt;
  const auto* wanted = wanted_in(state.view, anchor);
  if (wanted != nullptr && wanted != plain && !has_lost_for_good(state, *wanted, anchor)) {
    auto marker = marker_of_names(state.view, {});
    marker.kept.at(wanted->version.event).hlc = rank_for(Claim::kWinsWithForks, plain->branch.hlc);
    Row after = state.row;
    auto& version = after.versions.emplace_back();
    version.tombstone = true;
    version.value = encode(marker);
    // A directory, or a database with a log, keeps the name whatever its rank is.
    const auto view = view_of(after, plain->name);
    if (view.plain() != nullptr && view.plain()->version.event == wanted->version.event) return marker;
  }
  const auto is_recorded = [&](const Shown& one) { return one.plain || is_branch_marked(state.row, one); };
  if (anchor.may_change || std::ranges::all_of(state.view.names, is_recorded)) return std::nullopt;
  return marker_of_names(state.view, {});
}

}  // namespace kinfs::fs
