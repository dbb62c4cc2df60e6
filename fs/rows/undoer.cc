#include "fs/rows/undoer.h"

#include <algorithm>
#include <utility>

#include "fs/format/facts.h"
#include "fs/format/keys.h"
#include "fs/merge/on_top.h"
#include "fs/rows/row_client.h"
#include "fs/rows/undo.h"

namespace kinfs::fs {
namespace {

/// Whether `change` has left the file of a row without siblings its name and its bytes, as a close does. A write or a
/// move is repeated after its undoing, and must find its file under the plain name.
bool changes_no_bytes(const RowChange& change) {
  const auto* file = change.before ? change.before->view.plain() : nullptr;
  return file != nullptr && std::ranges::all_of(change.put.add, [&](const Version& added) {
           const auto entry = decode_entry(added.value);
           return !added.tombstone && entry && has_same_content(*entry, file->entry);
         });
}

/// A version comes back with a new clock, so it would take the plain name from a save that has come meanwhile. Gives it
/// the branch that it would have in `now` without the put. A marker would count as a choice (fs/mend/unit_choice.h).
void keep_branches(const Row& now, const std::string& name, Undo* undo) {
  auto without = superseding(now, undo->gone);
  for (const auto& again : undo->again) without.versions.push_back(again.version);
  std::ranges::sort(without.versions, {}, &Version::dot);
  const auto view = view_of(without, name);
  if (!view.has_siblings()) return;
  for (auto& again : undo->again) {
    auto& old = again.version;
    const auto has_it = [&](const Shown& one) { return std::ranges::count(one.dots, old.dot) != 0; };
    const auto shown = std::ranges::find_if(view.names, has_it);
    const auto entry = decode_entry(old.value);
    if (old.tombstone || !entry || shown == view.names.end() || !has_same_content(*entry, shown->entry)) continue;
    old.value = encode(entry_on_top(*entry, &view, &*shown));
  }
}

}  // namespace

Task<bool> Undoer::take_back(DirectoryId id, RowChange change) {
  Owed owed{id, std::move(change), false, false, {}, {}};
  co_return co_await take_back(std::move(owed));
}

Task<Unit> Undoer::take_back_always(DirectoryId id, RowChange change) {
  Owed owed{id, std::move(change), true, true, {}, {}};
  co_await take_back(std::move(owed));
  co_return Unit{};
}

Task<bool> Undoer::take_back(Owed owed) {
  const auto settled = co_await settle(&owed);
  if (settled == Settled::kNotYet) {
    owed.always = true;  // the program hears that its call has failed
    owed_.push_back(std::move(owed));
  }
  co_return settled != Settled::kStays;
}

Version Undoer::bring_back(const Undo::Again& again, const RowChange& change) {
  auto old = again.version;
  const auto entry = decode_entry(old.value);
  if (old.tombstone || !entry) {
    put_anew(client_.next_event(), std::max(client_.next_hlc(), Hlc{old.hlc.value + 1}), &old);
    return old;
  }
  const Shown parent{.entry = *entry, .version = old, .facts = facts_of(old)};
  Step step{.later_than = old.hlc, .returning = again.is_apart ? &parent.facts : nullptr};
  if (again.is_apart) step.is_logged = parent.facts.is_logged;  // it has no parent then
  for (const auto& added : change.put.add) {
    if (!again.is_apart && !only_keeps_names(added)) step.undone.push_back(facts_of(added).self);
  }
  auto out = rows_.version(nullptr, {}, again.is_apart ? nullptr : &parent, *entry, std::move(step));
  out.host = old.host;
  out.time_ns = old.time_ns;
  return out;
}

Task<Undoer::Settled> Undoer::settle(Owed* owed) {
  const auto& change = owed->change;
  const std::string name(name_of(change.put.sort_key));
  for (;;) {
    RowId row_id{owed->directory, name};
    auto now = co_await rows_.row(std::move(row_id), Freshness::kRecent);
    if (!now) co_return Settled::kNotYet;
    std::vector<Version> undone;
    undone.reserve(owed->anew.size());
    for (const auto& [old, version] : owed->anew) undone.push_back(version);
    if (!owed->always && is_continued(change, (*now)->row, undone)) co_return Settled::kStays;
    auto undo = undo_of(change, (*now)->row, owed->was_refused);
    const bool has_siblings = change.before && change.before->view.has_siblings();
    if (has_siblings) {  // the new marker for names takes the place of those that the put had seen
      std::erase_if(undo.again, [](const Undo::Again& again) { return only_keeps_names(again.version); });
      const auto earlier = markers_of_names(change.before->row, change.before->view);
      undo.gone.insert(undo.gone.end(), earlier.begin(), earlier.end());
    } else if (changes_no_bytes(change)) {
      keep_branches((*now)->row, name, &undo);
    }
    auto back = rows_.row_put(*now, name, undo.gone, std::nullopt);
    for (const auto& again : undo.again) {
      auto version = bring_back(again, change);
      const auto first = owed->anew.find(again.version.event);
      put_anew(first == owed->anew.end() ? version.event : first->second.event, version.hlc, &version);
      owed->anew.insert_or_assign(again.version.event, version);
      back.put.add.push_back(std::move(version));
    }
    if (has_siblings) {
      std::map<EventId, EventId> events;
      for (const auto& [old, version] : owed->anew) events[old] = version.event;
      const auto names = marker_of_names(change.before->view, events);
      if (!owed->marker) owed->marker = rows_.version(nullptr, {}, nullptr, encode(names), true);
      back.put.add.push_back(*owed->marker);
    }
    for (const auto& version : change.put.add) back.put.base.context.add(version.event);
    // An exclusive put also succeeds on a full host, if the others have room.
    PutOptions options;
    options.exclusive = true;
    std::vector<RowChange> rows;
    rows.push_back(std::move(back));
    auto done = co_await rows_.attempt(owed->directory, rows, options);
    if (!done) co_return Settled::kNotYet;
    if (!done->states.empty()) co_return Settled::kTakenBack;
  }
}

Task<Unit> Undoer::settle() {
  const auto guard = co_await settling_.lock();
  for (auto left = owed_.size(); left > 0; --left) {
    const auto settled = co_await settle(&owed_.front());
    if (settled == Settled::kNotYet) owed_.push_back(owed_.front());
    owed_.pop_front();
  }
  settled_ = rows_.fresh().now();
  co_return Unit{};
}

void Undoer::tick() {
  if (!owed_.empty() && settling_.idle() && !rows_.fresh().is_recent(settled_)) spawn(settle());
}

std::vector<std::string> Undoer::owed() const {
  std::vector<std::string> names;
  for (const auto& owed : owed_) names.emplace_back(name_of(owed.change.put.sort_key));
  return names;
}

}  // namespace kinfs::fs
