#include "fs/mount/caller_rights.h"

#include <unistd.h>

#include <algorithm>

#include "fs/mount/process_groups.h"

namespace kinfs::fs {

settle::User user_of(fuse_req_t req) {
  const auto& caller = *fuse_req_ctx(req);
  const auto &users = ids_of(req).users(), &groups = ids_of(req).groups();
  auto gids = caller.uid == 0 ? std::vector<gid_t>() : groups_of_process(caller.pid);
  gids.push_back(caller.gid);
  settle::User user;
  user.set_is_root(caller.uid == 0);
  user.set_uid(users.stored(caller.uid));
  for (const auto gid : gids) user.add_groups(groups.stored(gid));
  // Only the options uid= and gid= show two numbers as one.
  if (users.shown(0) == users.shown(1)) user.set_owns_all(users.shown(0) == caller.uid);
  if (groups.shown(0) == groups.shown(1)) user.set_in_all_groups(std::ranges::count(gids, groups.shown(0)) != 0);
  user.set_owns_top(users.shown(users.stored(::geteuid())) == caller.uid);
  return user;
}

}  // namespace kinfs::fs
