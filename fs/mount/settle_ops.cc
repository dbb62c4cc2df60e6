#include "fs/mount/settle_ops.h"

#include <unistd.h>

#include <algorithm>
#include <climits>

#include "fs/mount/process_groups.h"
#include "fs/settle/service.h"

namespace kinfs::fs {
namespace {

settle::User user_of(fuse_req_t req) {
  const auto& caller = *fuse_req_ctx(req);
  const auto &users = ids_of(req).users(), &groups = ids_of(req).groups();
  auto gids = groups_of_process(fuse_req_ctx(req)->pid);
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

}  // namespace

bool serve_settle_call(fuse_req_t req, fuse_ino_t node, unsigned command, std::uint64_t handle, ByteView in) {
  const auto& options = server_of(req).options;
  auto* service = options.settle;
  if (service == nullptr || !is_settle_call(command, in.size())) return false;
  const bool is_read_only = std::ranges::count(options.kernel_options, "ro") != 0;
  const auto serve = [service, node, is_read_only, user = user_of(req)](settle::Request request) {
    return service->answer(node, std::move(request), user, is_read_only);
  };
  run_interruptible(
      req, kIoctl, About::kNodeChange,
      [&](Filesystem&) { return service->channel().exchange(handle, fuse_req_ctx(req)->uid, Bytes(in), serve); },
      [](Server&, fuse_req_t r, const Bytes& piece) { fuse_reply_ioctl(r, 0, piece.data(), piece.size()); });
  return true;
}

void end_settle_call(fuse_req_t req, std::uint64_t handle) {
  auto& server = server_of(req);
  const std::lock_guard lock(server.strand);
  if (server.options.settle != nullptr) server.options.settle->channel().close(handle);
}

}  // namespace kinfs::fs
