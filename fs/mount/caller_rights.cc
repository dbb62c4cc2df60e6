#include "fs/mount/caller_rights.h"

#include <unistd.h>

#include <algorithm>
#include <cstring>

#include "fs/control/write_proof.h"
#include "fs/mount/process_groups.h"

namespace kinfs::fs {
namespace {

fuse_lowlevel_ops ops_below_proofs;

Server::WriteTicket* ticket_of(fuse_req_t req, fuse_ino_t node, std::uint64_t handle) {
  auto& all = server_of(req).write_tickets;
  const auto it = all.find(handle);
  return it != all.end() && it->second.node == node && it->second.uid == fuse_req_ctx(req)->uid ? &it->second : nullptr;
}

}  // namespace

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

void add_write_proofs(fuse_lowlevel_ops* ops) {
  ops_below_proofs = *ops;
  ops->ioctl = [](fuse_req_t req, fuse_ino_t node, unsigned command, void* argument, fuse_file_info* fi, unsigned flags,
                  auto... rest) -> void {
    if (command != kWriteTicketCommand || (flags & FUSE_IOCTL_DIR) == 0)
      return ops_below_proofs.ioctl(req, node, command, argument, fi, flags, rest...);
    server_of(req).write_tickets[fi->fh] = {node, fuse_req_ctx(req)->uid};
    fuse_reply_ioctl(req, 0, &fi->fh, sizeof fi->fh);
  };
  ops->setxattr = [](fuse_req_t req, fuse_ino_t node, const char* name, const char* value, std::size_t size, int how) {
    std::uint64_t handle = 0;
    if (std::string_view(name) != kWriteProofXattr || size != sizeof handle)
      return ops_below_proofs.setxattr(req, node, name, value, size, how);
    std::memcpy(&handle, value, size);
    if (auto* ticket = ticket_of(req, node, handle)) ticket->is_proven = true;
    fuse_reply_err(req, ENODATA);  // after a success, the kernel would tell watchers of a change
  };
  ops->releasedir = [](fuse_req_t req, fuse_ino_t node, fuse_file_info* fi) {
    server_of(req).write_tickets.erase(fi->fh);
    ops_below_proofs.releasedir(req, node, fi);
  };
}

bool has_write_proof(fuse_req_t req, fuse_ino_t node, std::uint64_t handle) {
  const auto* ticket = ticket_of(req, node, handle);
  return ticket != nullptr && ticket->is_proven;
}

}  // namespace kinfs::fs
