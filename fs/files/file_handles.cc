#include "fs/files/file_handles.h"

#include <algorithm>

#include "fs/format/keys.h"

namespace kinfs::fs {
namespace {

constexpr std::size_t kMostFollowedRows = 32;
constexpr std::size_t kSpareSpots = 250'000;

auto stale_handle() { return fail(Errc::kNotFound, "the file of this handle is no longer there"); }

/// A folder that is damaged for good must not hide all others from the walk.
bool ends_walk(const Error& error) {
  return error.code == Errc::kUnavailable || error.code == Errc::kTimeout || error.code == Errc::kBusy;
}

}  // namespace

void FileHandles::forgetting(const Inode& inode) {
  if (!is_asked_) return;
  // Files that other hosts have removed stay in the table. A new walk leaves them out.
  if (spots_.size() > 2 * walked_ + kSpareSpots && walking_.idle()) {
    spots_ = {};
    walk_.reset();
    walked_ = 0;
  }
  if (inode.bound) {
    spots_[inode.node] = spot_of(inode.node).value();
  } else {
    spots_.erase(inode.node);
  }
}

std::optional<FileHandles::Spot> FileHandles::spot_of(std::uint64_t node) const {
  if (const auto* inode = shared_.inodes.find(node); inode != nullptr && inode->bound)
    return Spot{inode->at, inode->directory() ? std::optional<DirectoryId>(inode->id) : std::nullopt};
  const auto known = spots_.find(node);
  return known != spots_.end() ? std::optional(known->second) : std::nullopt;
}

std::vector<RowId> FileHandles::note_row(const RowId& at, const RowState& row) {
  std::vector<RowId> bodies;
  for (const auto& shown : row.view.names) {
    if (shown.entry.body) {
      bodies.push_back(body_of(shown.entry));
      continue;
    }
    Spot spot{at};
    if (shown.entry.type == FileType::kDirectory) spot.folder = shown.entry.directory_id;
    if (spot.folder && walk_->seen.insert(*spot.folder).second) walk_->left.emplace_back(*spot.folder, Bytes());
    spots_[numbers_.node_for(at, row, shown)] = std::move(spot);
    ++walked_;
  }
  return bodies;
}

Task<Result<Unit>> FileHandles::walk_to(std::uint64_t node) {
  const auto guard = co_await walking_.lock();
  if (!walk_) walk_.emplace().left.emplace_back(shared_.inodes.find(kRootNode)->id, Bytes());
  while (!walk_->left.empty() && !spots_.contains(node)) {
    const auto turn = walk_->left.size() - 1;
    const DirectoryId directory = walk_->left.back().first;
    const auto page = co_await shared_.rows.scan(directory, walk_->left.back().second, Moment{});
    if (!page && ends_walk(page.error())) co_return tl::unexpected(page.error());
    std::vector<RowId> bodies;
    for (std::size_t i = 0; page && i < page->rows.size(); ++i) {
      const auto& [name, row] = page->rows[i];
      std::ranges::move(note_row({directory, name}, *row), std::back_inserter(bodies));
    }
    for (const auto& at : bodies) {
      const auto body = co_await shared_.rows.row(at, Freshness::kRecent);
      if (!body && ends_walk(body.error())) co_return tl::unexpected(body.error());
      if (body) (void)note_row(at, **body);
    }
    if (page && !page->complete) {
      walk_->left[turn].second = page->next;
    } else {
      walk_->left.erase(walk_->left.begin() + static_cast<std::ptrdiff_t>(turn));
    }
  }
  if (walk_->left.empty()) walk_->seen = {};
  co_return Unit{};
}

Task<Result<Found>> FileHandles::follow(std::uint64_t node, Spot spot) {
  std::vector<RowId> rows(1, spot.at);
  const auto add = [&rows](const RowId& at) {
    if (rows.size() < kMostFollowedRows && std::ranges::count(rows, at) == 0) rows.push_back(at);
  };
  for (std::size_t next = 0; next < rows.size(); ++next) {
    const RowId at = rows[next];
    auto row = co_await shared_.rows.row(at, Freshness::kNow);
    if (!row) co_return pass(std::move(row));
    if (const auto* shown = numbers_.shown_of(**row, at, node)) {
      const Located located{at, *row, shown, files_.find_at(node, at)};
      auto found = co_await lookup_.found(shown->name, located);
      if (!found || found->attr.node == node) co_return found;
      shared_.inodes.forget(found->attr.node, 1);
    }
    if (next == 0 && spot.folder) {
      auto state = co_await shared_.rows.place(*spot.folder);
      if (!state) co_return pass(std::move(state));
      if (const auto* move = state->place.now()) add({move->parent, move->name});
    }
    for (const auto& shown : (*row)->view.names) {
      if (shown.entry.body) add(body_of(shown.entry));
    }
    for (const auto& trail : (*row)->view.trails) {
      if (const auto& to = trail.facts.place) add({to->first, to->second});
    }
  }
  co_return stale_handle();
}

Task<Result<Found>> FileHandles::find(std::uint64_t node) {
  is_asked_ = true;
  if (node == kRootNode) {
    const auto top = co_await attributes_.of_directory(shared_.inodes.find(kRootNode)->id, kRootNode);
    co_return top.map([](const Attr& attr) { return Found{attr}; });
  }
  if (const auto open = files_.find(node); open && open->created()) {
    const Located located{open->at(), open->base(), nullptr, open};
    co_return co_await lookup_.found(open->name(), located);
  }
  if (!spot_of(node)) {
    const bool was_paused = walk_ && !walk_->left.empty() && walking_.idle();
    auto walked = co_await walk_to(node);
    // During the pause, a folder may have moved into one that the walk had left behind.
    if (walked && was_paused && !spot_of(node) && walking_.idle()) {
      walk_.reset();
      walked_ = 0;
      walked = co_await walk_to(node);
    }
    if (!walked) co_return pass(std::move(walked));
  }
  const auto spot = spot_of(node);
  if (!spot) co_return stale_handle();
  co_return co_await follow(node, *spot);
}

Task<Result<Found>> FileHandles::find_parent(std::uint64_t node) {
  auto own = co_await find(node);  // another host may have moved it
  if (!own) co_return own;
  const auto parent = shared_.inodes.node_of(shared_.inodes.find(node)->at.directory);
  shared_.inodes.forget(node, 1);
  co_return co_await find(parent);
}

}  // namespace kinfs::fs
