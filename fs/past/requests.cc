#include "fs/past/requests.h"

#include <algorithm>

#include "fs/past/forgetter.h"
#include "fs/past/snapshot_maker.h"
#include "fs/past/times.h"

namespace kinfs::fs {
namespace {

/// Whether the user reaches the last directory of `way`, and has the rights `wanted` there.
Task<Result<bool>> may_walk(PastTree& tree, const std::vector<DirectoryName>& way, const Viewer& viewer,
                            unsigned wanted) {
  for (const auto& step : way) {
    auto state = co_await tree.rows().directory(step.place.first, Freshness::kRecent);
    if (!state) co_return pass(std::move(state));
    const Permission folder(viewer, step.place.first, state->attributes);
    if (!folder.acts_as_owner() && !folder.allows(&step == &way.back() ? wanted | X_OK : X_OK)) co_return false;
  }
  co_return !way.empty() && way.front().place.first == tree.views().top_directory();
}

using Way = std::vector<DirectoryName>;

/// Returns the way to the shared folder at `path`; empty if there is none, or the user lacks the rights `wanted` there.
Task<Result<Way>> way_to(PastTree& tree, const std::string& path, const Viewer& viewer, unsigned wanted) {
  Way out(1, {{tree.views().top_directory(), ""}});
  for (const auto& name : names_in_path(path)) {
    const RowId at{out.back().place.first, name};
    auto row = co_await tree.rows().row(at, Freshness::kNow);
    if (!row) co_return pass(std::move(row));
    const auto* shown = (*row)->view.plain();
    if (shown == nullptr || shown->entry.type != FileType::kDirectory || is_local(shown->entry.directory_id))
      co_return Way();
    out.push_back({{shown->entry.directory_id, name}});
  }
  const auto may = co_await may_walk(tree, out, viewer, wanted);
  co_return may.map([&out](bool is_allowed) { return is_allowed ? std::move(out) : Way(); });
}

/// Gives each folder on `way` that was renamed within its parent the new name, if the user may list that parent. A
/// restore takes that name too. It does not follow a folder into another parent.
Task<Result<Unit>> follow_renames(PastTree& tree, Way* way, const Viewer& viewer) {
  for (Way above(1, way->front()); above.size() < way->size(); above.push_back((*way)[above.size()])) {
    auto& [id, name] = (*way)[above.size()].place;
    auto known = co_await tree.rows().place(id);
    if (!known) co_return pass(std::move(known));
    const auto* move = known->place.now();
    if (move == nullptr || known->place.life.removed || move->parent != above.back().place.first) continue;
    auto may = co_await may_walk(tree, above, viewer, R_OK);
    if (!may) co_return pass(std::move(may));
    if (*may) name = move->name;
  }
  co_return Unit{};
}

/// Returns the directory that `step` was in a folder of a snapshot: that of its name, or else itself.
std::optional<DirectoryId> directory_then(const PastFolder& folder, const NamePlace& step) {
  std::optional<DirectoryId> out;
  for (const auto& [name, versions] : folder.rows()) {
    for (const auto& one : name.empty() ? std::vector<PastName>() : folder.names_at(name, kNeverNs)) {
      const auto& entry = one.shown.entry;
      if (entry.type != FileType::kDirectory) continue;
      if (one.shown.name == step.second) return entry.directory_id;
      if (entry.directory_id == step.first) out = step.first;
    }
  }
  return out;
}

/// Whether a snapshot has the present folder at the end of `way`, or a part of it. One that cannot be read counts.
Task<bool> has_folder(PastTree& tree, const Snapshot& snapshot, const Way& way) {
  if (way.empty()) co_return false;
  std::optional then = way.front().place.first;
  for (std::size_t depth = 1; then && depth < way.size(); ++depth) {
    auto folder = co_await tree.reader().snapshots().folder(snapshot.key, *then);
    if (!folder) co_return true;
    then = directory_then(**folder, way[depth].place);
  }
  co_return then.has_value();
}

Task<bool> do_all_hosts_answer(PastReader& reader) {
  const auto mark = reader.mark();
  const auto called = co_await reader.call_hosts();
  co_return called.has_value() && reader.unheard(mark).empty();
}

Task<Result<Unit>> answer_snapshots(PastTree& tree, const settle::HistoryCall& call, const Viewer& viewer,
                                    settle::History* out) {
  auto& snapshots = tree.reader().snapshots();
  if (call.has_remove_snapshot()) {
    auto one = co_await snapshots.find(tree.views().top_directory(), call.remove_snapshot());
    if (!one && one.error().code == Errc::kNotFound) co_return Unit{};
    if (!one) co_return pass(std::move(one));
    if (!acts_as(viewer, one->uid)) co_return fail(Errc::kAccess, "only its maker and root may remove a snapshot");
    out->add_snapshots(pack(*one));
    co_return co_await snapshots.remove(*one);
  }
  if (!call.lists_snapshots()) co_return Unit{};
  auto all = co_await snapshots.list(tree.views().top_directory());
  if (!all) co_return pass(std::move(all));
  Result<Way> only;
  if (call.only_with_path()) only = co_await way_to(tree, call.path(), viewer, R_OK);
  if (!only) co_return pass(std::move(only));
  Snapshots::Found found;
  for (auto& one : *all) {
    bool is_wanted = !call.only_with_path();
    if (!is_wanted) is_wanted = co_await has_folder(tree, one, *only);
    if (!is_wanted) continue;
    auto may = co_await may_walk(tree, one.way, viewer, R_OK);
    if (!may) co_return pass(std::move(may));
    Result<Unit> followed;
    if (*may) followed = co_await follow_renames(tree, &one.way, viewer);
    if (!followed) co_return followed;
    if (call.checks_snapshots() && one.is_whole && *may) {
      const auto is_here = co_await snapshots.has_arrived(one, Snapshots::Parts::kRoots, &found);
      if (!is_here.value_or(false)) out->add_partial_snapshots(one.name);
      // A laptop that is away may still bring a block that its owners lack.
      if (!is_here && is_here.error().code == Errc::kCorrupt)
        one.is_damaged = co_await do_all_hosts_answer(tree.reader());
    }
    if (!*may) one.way.clear();
    if (!acts_as(viewer, one.uid)) one.files = one.bytes = one.local_count = kUntold;
    if (!acts_as(viewer, one.uid) || !*may) one.local_folders.clear();
    out->add_snapshots(pack(one));
  }
  co_return Unit{};
}

/// Returns the alarm for the folders of `change` that the user may list.
Task<Result<std::optional<MassChange>>> alarm_of_user(PastTree& tree, MassChange change, const Viewer& viewer) {
  std::optional<MassChange> out = change;
  if (!change.places.empty()) {
    for (auto& place : std::exchange(change.places, {})) {
      auto may = co_await may_walk(tree, place.way, viewer, R_OK);
      if (!may) co_return pass(std::move(may));
      if (*may) change.places.push_back(std::move(place));
    }
    out = alarm_for(std::move(change));
  }
  if (!out) co_return out;
  auto may = co_await may_walk(tree, out->way, viewer, R_OK);
  if (!may) co_return pass(std::move(may));
  out->sample = {};
  out->dismissed_by.clear();
  if (!*may) out.reset();
  co_return out;
}

Task<Result<Unit>> list_mass_changes(PastTree& tree, bool dismisses, const Viewer& viewer, settle::History* out) {
  auto all = co_await tree.reader().mass_changes(dismisses ? std::optional(viewer.uid()) : std::nullopt);
  if (!all) co_return pass(std::move(all));
  for (auto& one : *all) {
    if (std::ranges::count(one.dismissed_by, viewer.uid()) != 0) continue;
    auto alarm = co_await alarm_of_user(tree, std::move(one), viewer);
    if (!alarm) co_return pass(std::move(alarm));
    if (*alarm) out->add_mass_changes(pack(**alarm));
  }
  co_return Unit{};
}

Task<Result<Unit>> list_removals(PastTree& tree, const Viewer& viewer, settle::History* out) {
  auto all = co_await tree.reader().removals();
  if (!all) co_return pass(std::move(all));
  for (const auto& way : *all) {
    // The user needs the names of all these folders, so the right to pass through one is not enough.
    bool may = true;
    std::string path;
    for (std::vector<DirectoryName> part; may && part.size() < way.size();) {
      part.push_back(way[part.size()]);
      path = joined_path(path, part.back().place.second);
      auto allowed = co_await may_walk(tree, part, viewer, R_OK);
      if (!allowed) co_return pass(std::move(allowed));
      may = *allowed;
    }
    if (may && !way.empty()) out->add_removal_folders(path);
  }
  co_return Unit{};
}

}  // namespace

Result<void> check_snapshot_name(const std::string& name) {
  constexpr std::size_t kMostBytes = 100;
  const auto is_odd = [](unsigned char c) { return c < ' ' || c == '/' || c == 0x7f; };
  if (name.empty() || name.size() > kMostBytes || name.find_first_of(".-") == 0 || std::ranges::any_of(name, is_odd))
    return fail(Errc::kInvalid, "a snapshot's name has 1 to 100 bytes and no slash, and begins with no dot or dash");
  if (parse_time(name, 20'000 * kDayNs))
    return fail(Errc::kInvalid, "--at would take this name for a time; put a word before it, as in daily-2026-03-01");
  return {};
}

Task<Result<Snapshot>> create_snapshot(PastTree& tree, Filesystem& files, AskDaemon daemon, settle::HistoryCall call,
                                       Viewer viewer) {
  Snapshot out{.name = call.create_snapshot(), .uid = viewer.uid()};
  if (auto good = check_snapshot_name(out.name); !good) co_return pass(std::move(good));
  auto same = co_await tree.reader().snapshots().find(tree.views().top_directory(), out.name);
  if (same) co_return fail(Errc::kExists, "a snapshot has that name; choose another one, or remove it first");
  if (same.error().code != Errc::kNotFound) co_return same;
  auto way = co_await way_to(tree, call.path(), viewer, R_OK | W_OK);
  if (!way) co_return pass(std::move(way));
  if (way->empty()) co_return fail(Errc::kAccess, "that is no shared folder, or you may not read and change it");
  out.way = std::move(*way);
  Instant instant(std::move(daemon));
  auto taken = co_await instant.take(files);
  if (!taken) co_return pass(std::move(taken));
  co_return co_await make_snapshot(tree.reader().snapshots(), std::move(instant), std::move(out), std::move(viewer));
}

Task<Result<settle::History>> answer_history_call(PastTree& tree, std::uint64_t node, settle::HistoryCall call,
                                                  Viewer viewer) {
  auto folder = tree.node(node).map([](const PastNode* known) { return *known; });
  if (!folder) co_return pass(std::move(folder));
  tree.reader().refresh();
  const auto mark = call.mark() != 0 ? call.mark() : tree.reader().mark();
  settle::History out;
  if (limits_of(call).changes()) {
    auto top = co_await tree.views().top(PastNode::Kind::kVersions, std::string(), kNeverNs, Bytes());
    if (!top) co_return pass(std::move(top));
    if (!acts_as(viewer, top->entry.uid)) {
      co_return fail(
          Errc::kAccess,
          "the limits hold for all users, so only root and the owner of the mounted folder may set them; use sudo");
    }
  }
  if (call.forgets()) {
    if (node != kPastBit && folder->kind != PastNode::Kind::kVersions && folder->kind != PastNode::Kind::kLine) {
      co_return fail(Errc::kInvalid, folder->name + " has no versions");
    }
    const auto path = call.has_path() ? std::optional(call.path()) : std::nullopt;
    auto done = co_await forget_versions(tree, *folder, path, viewer, &out);
    if (!done) co_return pass(std::move(done));
  }
  auto listed = co_await answer_snapshots(tree, call, viewer, &out);
  if (listed && call.lists_mass_changes())
    listed = co_await list_mass_changes(tree, call.dismisses_mass_changes(), viewer, &out);
  if (listed && call.lists_removals()) listed = co_await list_removals(tree, viewer, &out);
  if (!listed) co_return pass(std::move(listed));
  if (call.calls_hosts()) {
    auto called = co_await tree.reader().call_hosts();
    if (!called) co_return pass(std::move(called));
  }
  auto state = co_await tree.reader().state(limits_of(call), call.since_ns());
  if (!state) co_return pass(std::move(state));
  out.set_state(pack(*state));
  for (const auto& host : tree.reader().unheard(mark)) out.add_unheard(host);
  out.set_mark(tree.reader().mark());
  co_return out;
}

}  // namespace kinfs::fs
