// The part of Planner that brings files back.
#include <algorithm>

#include "fs/restore/planner.h"

namespace kinfs::fs {
namespace {

std::uint64_t bytes_of(const Thing& file) {
  return file.record == nullptr ? 0 : used_bytes(file.record->size, file.entry.holes);
}

}  // namespace

/// Whether the present file may be replaced by `one`, or removed. If so, it takes the room for that.
bool Planner::may_end(const Spot& spot, const Wanted* one) {
  const auto& now = *spot.now;
  if (!may_change_name(user, spot.folder->id, spot.folder->attributes, now.entry.uid))
    return leave(spot, one, "you may not change this name in its folder; ask the owner, or use --to");
  if (now.record == nullptr || now.entry.unreadable)
    return leave(spot, one, "its present version cannot be read; run `kinfs sync`, or use --to");
  if (std::max(now.named->from_ns, now.record->from_ns) > now_ns + kMostLagNs)
    return leave(spot, one,
                 "its present version is dated in the future, so no undo could name it; check the clock, or use --to");
  if (const Permission file(user, now.entry); !file.acts_as_owner() && !file.allows(R_OK))
    return leave(spot, one, "you may not read its present version, so you could not undo this; ask its owner");
  if (const auto& last = now.record->version;
      spot.is_of_database && last.host != client.host() && facts_of(last).writer)
    return leave(spot, one, "a program on " + last.host + " has it open for writing; end that program, or use --to");
  // To remove or replace the pointer would hide the other versions, until the mender gives them the name again.
  if ((now.body && now.is_sibling) || (now.shares_pointer && (one == nullptr || one->body != now.body)))
    return leave(spot, one, "it has hard links and a conflict; resolve that first");
  if (reviver.is_written({now.keeper(), now.record->name}))
    return leave(spot, one, "a program has it open for writing; end that program, or use --to");
  // An undo makes the blocks live again for which its restore has taken room.
  if (one != nullptr && one->entry.root && is_restored(now.record->version)) {
    const auto freed = std::min(undone_bytes_, bytes_of(*one));
    undone_bytes_ -= freed;
    history.recent_bytes -= freed;
  }
  const bool keeps_blocks = one != nullptr && now.entry.root && tree_of(now.entry) == tree_of(one->entry);
  return history.take_room(keeps_blocks ? 0 : bytes_of(now)) ||
         leave(spot, one,
               "the history could not keep its present version; give it room with `kinfs history`, remove the file, or "
               "use --to");
}

void Planner::describe(const Spot& spot, const Wanted& one, RestoreStep* step) const {
  if (one.is_unfinished) step->lines.push_back(restore_line(Line::NOTE, spot.path, kWasBeingWritten));
  auto entry = one.entry;
  if (drop_privileges(user, &entry))
    step->lines.push_back(restore_line(Line::RIGHTS, spot.path, "its set-id bits and capabilities do not come back"));
  if (const auto words =
          spot.now && spot.now->entry.type == entry.type ? rights_words(spot.now->entry, entry, owner_words) : "";
      !words.empty())
    step->lines.push_back(restore_line(Line::RIGHTS, spot.path, words));
}

Task<Result<Unit>> Planner::bring_file(Spot spot, const Wanted& one) {
  auto moved = co_await move_back(&spot, one);
  if (!moved) co_return moved;
  if (spot.now && is_in_same_state(one, *spot.now)) co_return Unit{};
  if (!may_bring(spot, one) || (spot.now && !may_end(spot, &one))) co_return Unit{};
  Result<bool> is_copy = one.is_sibling && !spot.now;
  if (!*is_copy && !(spot.now && !spot.now->body && spot.now->id() == one.id())) {
    is_copy = co_await archive.is_alive(one, spot.folder->id);
    if (!is_copy) co_return pass(std::move(is_copy));
    is_copy = *is_copy || movable_.contains(one.id()) || !used_ids_.insert(one.id()).second;
  }
  if (*is_copy && !acts_as(user, one.entry.uid) && Permission(user, one.entry).allows(W_OK) && !spot.now) {
    leave(spot, &one, "it has another name now, and only its owner may make a second file of it; use --exact or --to");
    co_return Unit{};
  }
  auto& step = add(RestoreStep::Kind::kFile, spot, &one, spot.now ? Line::REPLACED : Line::BACK);
  step.is_copy = *is_copy;
  describe(spot, one, &step);
  co_return Unit{};
}

/// A file that still has one of these names gets the earlier content under all of its names. If it has only others, and
/// has changed, these names get a copy: an undo would not reach the others.
Task<Result<Unit>> Planner::bring_linked(const DirectoryId& body, const Linked& names) {
  const auto& first = *names.front().second;
  auto read = co_await archive.folder(body, kPresent);
  if (!read) co_return pass(std::move(read));
  const auto live = (*read)->names_at(kBodyName, kNeverNs);
  const auto is_linked = [&](const auto& name) { return name.first.now && name.first.now->body == body; };
  const auto kept = std::ranges::find_if(names, is_linked);
  Result<bool> is_copy = false;
  if (live.empty()) {
    is_copy = co_await archive.is_alive(first, first.place.first);
    if (!is_copy) co_return pass(std::move(is_copy));
  } else if (is_in_same_state(first,
                              {.entry = live.front().shown.entry, .record = RecordPtr(*read, live.front().record)})) {
    const Permission file(user, first.entry);  // as link(2) with protected_hardlinks
    is_copy = !file.acts_as_owner() && (!file.allows(R_OK | W_OK) || (first.entry.mode & 06000) != 0);
  } else if (kept == names.end()) {
    is_copy = true;
  } else {
    const auto& spot = kept->first;
    const bool is_owner = acts_as(user, spot.now->entry.uid) && acts_as(user, first.entry.uid);
    if (!(is_owner ? may_end(spot, &first)
                   : leave(spot, &first, "it has hard links, so only its owner can restore it; use --to"))) {
      for (const auto& name : names) {
        if (&name != &*kept) leave(name.first, name.second, "another name of this file cannot be restored");
      }
      co_return Unit{};
    }
    auto& step = add(RestoreStep::Kind::kFile, spot, &first, Line::REPLACED);
    step.at = {body, kBodyName};
    step.expected = spot.now->record->version.event;
    describe(spot, first, &step);
  }
  const auto target = *is_copy ? body_directory(file_id(client.next_event()), first.place) : body;
  for (const auto& name : names) {
    const auto& [spot, one] = name;
    if (is_linked(name) || (*is_copy && spot.now && is_in_same_state(*one, *spot.now))) continue;
    if (!may_bring(spot, *one) || (spot.now && !may_end(spot, one))) continue;
    const auto kind = *is_copy && names.size() == 1 ? RestoreStep::Kind::kFile : RestoreStep::Kind::kLink;
    auto& step = add(kind, spot, one, spot.now ? Line::REPLACED : Line::BACK);
    step.id = target;
    step.is_copy = *is_copy;
    step.needs = one->id();
    describe(spot, *one, &step);
  }
  co_return Unit{};
}

}  // namespace kinfs::fs
