#include "fs/files/path_check.h"

#include <set>
#include <vector>

#include "fs/format/keys.h"

namespace kinfs::fs {

/// Whether a system call that is under way may have used what held until then.
bool PathCheck::is_lately(std::int64_t then_ms) const {
  return then_ms != 0 && shared_.env.mono_ms() - then_ms < 2 * FreshnessRules::kKernelMs;
}

Task<bool> PathCheck::has_new_rights(Inode folder) {
  const DirectoryId id = folder.id;
  const auto* state = shared_.rows.known(id);
  if (state == nullptr || !shared_.rows.is_current(*state)) {
    (void)co_await shared_.rows.directory(id, Freshness::kNow);
    state = shared_.rows.known(id);
  }
  if (state == nullptr || ((state->attributes.mode & 055) == 055 && state->attributes.acl.empty())) co_return false;
  if (folder.rights == attributes_.of(folder.node, *state).rights) co_return is_lately(folder.rights_changed_ms);
  follower_.drop_attributes(folder.node);  // the second try does not look up the folder at which the path begins
  co_return is_lately(folder.kept_until_ms);
}

Task<bool> PathCheck::has_moved(Inode folder) {
  if (folder.node == kRootNode || !is_lately(folder.named_ms)) co_return false;
  const auto row = co_await shared_.rows.row(folder.at, Freshness::kNow);
  if (!row) co_return false;
  const auto* shown = (*row)->view.find(folder.name);
  co_return shown == nullptr || shown->entry.directory_id != folder.id;
}

Task<Result<Unit>> PathCheck::before_open(std::uint64_t node, Caller caller) {
  const auto* inode = shared_.inodes.find(node);
  if (inode == nullptr || caller.uid == 0 || caller.uid == inode->attributes.uid) co_return Unit{};
  const Place place = static_cast<const Place&>(*inode);
  if (shared_.second_tries.has_walked_again(caller.thread, place.at)) co_return Unit{};
  follower_.use();
  std::vector<DirectoryId> above(1, inode->directory() ? DirectoryId(place.id) : place.at.directory);
  if (is_body(place.at)) {
    const auto body = co_await shared_.rows.row(place.at, Freshness::kRecent);
    if (!body) co_return Unit{};  // the open fails too
    for (const auto& [dot, link] : (*body)->view.links) above.push_back(link.place.first);
  }
  // All folders are read, so that the second try finds their new states.
  bool is_outdated = false;
  for (std::set<std::uint64_t> seen; !above.empty();) {
    const auto* known = shared_.inodes.find(shared_.inodes.node_of(above.back()));
    above.pop_back();
    if (known == nullptr || !seen.insert(known->node).second) continue;
    const Inode folder = *known;
    if (folder.node != kRootNode) above.push_back(folder.at.directory);
    const bool is_closed = co_await has_new_rights(folder);
    const bool is_moved = co_await has_moved(folder);
    is_outdated |= is_closed || is_moved;
  }
  if (!is_outdated) co_return Unit{};
  shared_.second_tries.walk_again(caller.thread, place.name, place.at);
  co_return fail(Errc::kNotFound, "a folder above " + place.name + " has changed");
}

}  // namespace kinfs::fs
