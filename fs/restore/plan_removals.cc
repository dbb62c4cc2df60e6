// The part of Planner that deals with later names: it moves their files back, or removes them.
#include <algorithm>

#include "fs/merge/units.h"
#include "fs/restore/planner.h"

namespace kinfs::fs {

Task<Result<Unit>> Planner::find_movable(const Spot& spot) {
  const auto id = spot.now->id();
  auto folder = co_await open(id);
  auto live = co_await archive.all(id, kPresent);
  if (!folder || !live) co_return tl::unexpected(folder ? live.error() : folder.error());
  const Permission rights(user, id, (*folder)->attributes);
  const auto& uid = (*folder)->attributes.uid;
  if (!rights.acts_as_owner() &&
      (!rights.allows(W_OK) || (spot.folder && !may_change_name(user, spot.folder->id, spot.folder->attributes, uid))))
    movable_.erase(id);
  if (!rights.allows(R_OK | X_OK) || is_repository(spot.name, [&](const auto& name) { return live->contains(name); }))
    co_return Unit{};
  for (const auto& named : *live) {
    const auto& thing = named.second;
    auto below = spot.below(*folder, named.first);
    if (thing.body || thing.is_sibling || is_local(thing.id()) ||
        std::count(call.spared().begin(), call.spared().end(), below.path) != 0)
      continue;
    if (wanted_ids_.contains(thing.id()) &&
        may_change_name(user, id, (*folder)->attributes, thing.is_directory() ? user.uid() : thing.entry.uid))
      movable_.emplace(thing.id(), below);
    if (!thing.is_directory() || is_too_deep(below.path) || !searched_.insert(thing.id()).second) continue;
    below.now = std::make_shared<const Thing>(thing);
    auto done = co_await find_movable(below);
    if (!done) co_return done;
    archive.trim();
  }
  co_return Unit{};
}

Task<Result<Planner::Spot>> Planner::with_file(Spot spot) {
  if (spot.now) co_return spot;
  const NamePlace name{spot.folder->id, spot.name};
  auto found = co_await archive.find(name, kPresent);
  if (!found) co_return pass(std::move(found));
  if (*found) spot.now = std::make_shared<const Thing>(std::move(**found));
  co_return spot;
}

/// Lets the file of `one` come to the name from another one, if the name is free. Sets Spot::now then.
Task<Result<Unit>> Planner::move_back(Spot* spot, const Wanted& one) {
  const auto found = movable_.find(one.id());
  if (spot->now || found == movable_.end() || one.is_sibling || spot->is_of_database ||
      taken_.contains(found->second.at()))
    co_return Unit{};
  auto source = co_await with_file(found->second);
  if (!source) co_return pass(std::move(source));
  if (!source->now || source->now->id() != one.id() || !is_meant(*source, nullptr)) co_return Unit{};
  if (!may_change_name(user, spot->folder->id, spot->folder->attributes, user.uid()) ||
      reviver.is_written(source->at()))
    co_return Unit{};
  taken_.insert(source->at());
  moved_.insert(source->at());
  spot->now = source->now;
  auto& step = add(RestoreStep::Kind::kMove, *spot, &one, Line::MOVED);
  step.from = source->at();
  step.lines = step.all_lines();
  step.lines.back().set_words(source->path);
  step.line.reset();
  co_return Unit{};
}

Task<Result<bool>> Planner::remove(const Spot& spot) {
  if (moved_.contains(spot.at())) co_return true;
  taken_.insert(spot.at());
  const auto& now = *spot.now;
  if (spot.unit.empty() && !is_meant(spot, nullptr)) {
    ++out_.later;
    co_return false;
  }
  if (is_local(now.id()))
    co_return leave(spot, nullptr, "it is a local folder, which has no history; remove it yourself");
  if (std::count(call.spared().begin(), call.spared().end(), spot.path) != 0)
    co_return leave(spot, nullptr, "something is mounted there");
  auto earlier = co_await archive.before_moves(now, *wanted.time_ns);
  if (!earlier) co_return pass(std::move(earlier));
  const auto needs = *earlier ? (*earlier)->id() : now.id();
  if (*earlier && !wanted_ids_.contains(needs))
    co_return leave(spot, nullptr, "it was moved here since, and stays; restore a folder that has both of its places");
  bool goes = true;
  if (now.is_directory()) {
    if (is_too_deep(spot.path)) co_return leave(spot, nullptr, "it lies too deep for a restore; remove it yourself");
    auto folder = co_await open(now.id());
    auto live = co_await archive.all(now.id(), kPresent);
    if (!folder || !live) co_return tl::unexpected(folder ? live.error() : folder.error());
    const Permission rights(user, now.id(), (*folder)->attributes);
    if (!may_change_name(user, spot.folder->id, spot.folder->attributes, (*folder)->attributes.uid) ||
        !(rights.acts_as_owner() || rights.allows(R_OK | X_OK)))
      co_return leave(spot, nullptr, "you may not remove it; ask its owner");
    const bool begins_unit =
        spot.unit.empty() && is_repository(spot.name, [&](const auto& name) { return live->contains(name); });
    for (const auto& named : *live) {
      auto below = spot.below(*folder, named.first);
      below.now = std::make_shared<const Thing>(named.second);
      if (begins_unit) below.unit = spot.path;
      const std::string stem(database_of(named.first));
      below.is_of_database =
          live->contains(stem) && std::ranges::any_of(kDatabaseEndings, [&](const char* ending) {
            return live->contains(stem + ending) && is_logged_database(live->at(stem), live->at(stem + ending));
          });
      if (below.is_of_database && below.unit.empty()) below.unit = joined_path(spot.path, stem);
      if (taken_.contains(below.at()) && !moved_.contains(below.at()))
        co_return leave(spot, nullptr, "it is being moved; run the command again");
      auto done = co_await remove(below);
      if (!done) co_return done;
      goes &= *done;
    }
    archive.trim();
  }
  if (!goes || (!now.is_directory() && !may_end(spot, nullptr))) co_return false;
  add(now.is_directory() ? RestoreStep::Kind::kRemoveDirectory : RestoreStep::Kind::kRemove, spot, nullptr,
      Line::REMOVED)
      .needs = needs;
  co_return true;
}

/// Removes the later names from the one with this number on.
Task<Result<Unit>> Planner::remove_later(std::size_t first) {
  for (auto i = first; i < later_.size(); ++i) {
    if (i > first && later_[i].first.folder != later_[i - 1].first.folder) archive.trim();
    auto spot = co_await with_file(later_[i].first);
    if (!spot) co_return pass(std::move(spot));
    if (!spot->now) continue;
    if (spot->now->named->version.event != later_[i].second) {
      leave(*spot, nullptr, kChangedMeanwhile);
      continue;
    }
    auto done = co_await remove(*spot);
    if (!done) co_return pass(std::move(done));
  }
  later_.resize(first);
  co_return Unit{};
}

}  // namespace kinfs::fs
