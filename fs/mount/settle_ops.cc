#include "fs/mount/settle_ops.h"

#include "fs/mount/caller_rights.h"
#include "fs/settle/auto_merge.h"
#include "fs/settle/service.h"

namespace kinfs::fs {
namespace {

Task<Result<bool>> record_auto_merge(Filesystem* fs, std::uint64_t node, settle::User user, Caller caller) {
  auto directory = fs->shared().directory_of(node);
  if (!directory) co_return false;
  auto state = co_await fs->shared().rows.directory(*directory, Freshness::kNow);
  if (!state) co_return pass(std::move(state));
  auto record = auto_merge_record(state->attributes, user);
  if (!record) co_return false;
  co_return co_await fs->setxattr(node, std::move(*record), caller);
}

}  // namespace

bool serve_settle_call(fuse_req_t req, fuse_ino_t node, unsigned command, std::uint64_t handle, ByteView in) {
  const auto& options = server_of(req).options;
  auto* service = options.settle;
  if (service == nullptr || !is_settle_call(command, in.size())) return false;
  const bool is_read_only = !has_write_proof(req, node, handle);
  const auto serve = [service, node, is_read_only, user = user_of(req)](settle::Request request) {
    return service->answer(node, std::move(request), user, is_read_only);
  };
  run_interruptible(
      req, kIoctl, About::kNodeChange,
      [&](Filesystem&) { return service->channel().exchange(handle, fuse_req_ctx(req)->uid, Bytes(in), serve); },
      [](Server&, fuse_req_t r, const Bytes& piece) { fuse_reply_ioctl(r, 0, piece.data(), piece.size()); });
  return true;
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

void end_settle_call(fuse_req_t req, std::uint64_t handle) {
  auto& server = server_of(req);
  const std::lock_guard lock(server.strand);
  if (server.options.settle != nullptr) server.options.settle->channel().close(handle);
}

}  // namespace kinfs::fs
