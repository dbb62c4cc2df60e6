#include "fs/mount/control_ops.h"

#include <cstring>

#include "fs/control/service.h"
#include "fs/control/write_proof.h"
#include "fs/mount/caller_rights.h"
#include "fs/settle/auto_merge.h"

namespace kinfs::fs {
namespace {

fuse_lowlevel_ops ops_below_control;

Server::WriteTicket* ticket_of(fuse_req_t req, fuse_ino_t node, std::uint64_t handle) {
  auto& all = server_of(req).write_tickets;
  const auto it = all.find(handle);
  return it != all.end() && it->second.node == node && it->second.uid == fuse_req_ctx(req)->uid ? &it->second : nullptr;
}

Task<Result<bool>> record_auto_merge(Filesystem* fs, std::uint64_t node, settle::User user, Caller caller) {
  auto directory = fs->shared().directory_of(node);
  if (!directory) co_return false;
  auto state = co_await fs->shared().rows.directory(*directory, Freshness::kNow);
  if (!state) co_return pass(std::move(state));
  auto record = auto_merge_record(state->attributes, user);
  if (!record) co_return false;
  co_return co_await fs->setxattr(node, std::move(*record), caller);
}

void op_ioctl(fuse_req_t req, fuse_ino_t node, unsigned command, void* /*argument*/, fuse_file_info* fi, unsigned flags,
              const void* in, std::size_t size, std::size_t /*out_size*/) {
  const auto uid = fuse_req_ctx(req)->uid;
  if ((flags & FUSE_IOCTL_DIR) == 0) return (void)fuse_reply_err(req, ENOTTY);
  if (command == kWriteTicketCommand) {
    server_of(req).write_tickets[fi->fh] = {node, uid};
    return (void)fuse_reply_ioctl(req, 0, &fi->fh, sizeof fi->fh);
  }
  if (!is_control_call(command, size)) return (void)fuse_reply_err(req, ENOTTY);
  auto* service = server_of(req).options.control;
  const auto* ticket = ticket_of(req, node, fi->fh);
  const bool is_read_only = ticket == nullptr || !ticket->is_proven;
  const auto serve = [service, node, is_read_only, user = user_of(req)](settle::Request request) {
    return service->answer(node, std::move(request), user, is_read_only);
  };
  const Bytes bytes(static_cast<const char*>(in), size);
  const auto call = [&](Filesystem&) { return service->channel().exchange(fi->fh, uid, bytes, serve); };
  run(req, kIoctl, About::kNodeChange, call,
      [](Server&, fuse_req_t r, const Bytes& piece) { fuse_reply_ioctl(r, 0, piece.data(), piece.size()); });
}

void end_call(Server& server, std::uint64_t handle) {
  const std::lock_guard lock(server.strand);
  server.options.control->channel().close(handle);
}

}  // namespace

void add_control_operations(fuse_lowlevel_ops* ops) {
  ops_below_control = *ops;
  ops->ioctl = op_ioctl;
  ops->setxattr = [](fuse_req_t req, fuse_ino_t node, const char* name, const char* value, std::size_t size, int how) {
    std::uint64_t handle = 0;
    if (std::string_view(name) != kWriteProofXattr || size != sizeof handle)
      return ops_below_control.setxattr(req, node, name, value, size, how);
    std::memcpy(&handle, value, size);
    if (auto* ticket = ticket_of(req, node, handle)) ticket->is_proven = true;
    fuse_reply_err(req, ENODATA);  // after a success, the kernel would tell watchers of a change
  };
  ops->releasedir = [](fuse_req_t req, fuse_ino_t node, fuse_file_info* fi) {
    server_of(req).write_tickets.erase(fi->fh);
    end_call(server_of(req), fi->fh);
    ops_below_control.releasedir(req, node, fi);
  };
}

bool serve_auto_merge(fuse_req_t req, fuse_ino_t node, std::string_view name) {
  if (name != kAutoMergeForCaller) return false;
  const auto user = user_of(req);
  run(
      req, kSetxattr, About::kNodeChange,
      [&](Filesystem& fs) { return record_auto_merge(&fs, node, user, caller_of(req)); },
      [](Server&, fuse_req_t r, bool is_done) { fuse_reply_err(r, is_done ? 0 : ENODATA); });
  return true;
}

}  // namespace kinfs::fs
