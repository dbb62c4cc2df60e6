// What all callbacks of libfuse share: the server's state, and the way from a request to its reply. Private to
// fs/mount.
#pragma once

#define FUSE_USE_VERSION 312
#include <fuse_lowlevel.h>

#include <array>
#include <cerrno>
#include <optional>
#include <unordered_map>

#include "fs/mount/fuse_ops.h"
#include "fs/mount/lock_ops.h"
#include "fs/mount/notice_thread.h"
#include "fs/mount/waiting_calls.h"

namespace kinfs::fs {

/// The kind of request, on which the errno for an error depends.
enum class About { kName, kNode, kHandle, kChange, kNodeChange, kLink };

int errno_of(Errc code, About about);

enum Kind : std::size_t {
  kLookup,
  kForget,
  kGetattr,
  kSetattr,
  kReadlink,
  kMknod,
  kMkdir,
  kUnlink,
  kRmdir,
  kSymlink,
  kRename,
  kOpen,
  kRead,
  kWrite,
  kFlush,
  kRelease,
  kFsync,
  kOpendir,
  kReaddir,
  kReleasedir,
  kFsyncdir,
  kStatfs,
  kCreate,
  kIoctl,
  kLink,
  kGetxattr,
  kListxattr,
  kSetxattr,
  kFallocate,
  kLseek,
  kKinds
};
inline constexpr std::array<const char*, kKinds> kKindNames = {
    "lookup", "forget",   "getattr",   "setattr",    "readlink",  "mknod",  "mkdir",  "unlink",
    "rmdir",  "symlink",  "rename",    "open",       "read",      "write",  "flush",  "release",
    "fsync",  "opendir",  "readdir",   "releasedir", "fsyncdir",  "statfs", "create", "ioctl",
    "link",   "getxattr", "listxattr", "setxattr",   "fallocate", "lseek"};
static_assert(kKindNames.back() != nullptr, "each Kind has a name");

struct FuseServer::Impl final : KernelCache {
  Impl(Filesystem& f, std::mutex& s, FuseOptions o) : filesystem(f), strand(s), options(std::move(o)) {}

  Filesystem& filesystem;
  std::mutex& strand;
  FuseOptions options;
  fuse_session* session = nullptr;
  std::function<void()> ready;
  int connection = -1;  // no request is read from this one, so that it may outlive the process
  fuse_buf request{};
  std::mutex serving;          // held while libfuse has a request; taken before the strand
  bool clears_set_id = false;  // of that request
  bool mounted = false;
  bool resumed = false;
  struct WriteTicket {
    std::uint64_t node = 0;
    std::uint32_t uid = 0;
    bool is_proven = false;
  };
  std::unordered_map<std::uint64_t, WriteTicket> write_tickets;  // by handle; see caller_rights.h

  // Inside the strand.
  std::array<std::uint64_t, kKinds> counts{};
  std::size_t least_inodes = 0;  // since the kernel was last asked to forget some
  std::optional<WaitingCalls> waiting;
  std::unordered_map<std::uint64_t, std::uint64_t> mappable;  // handle -> node, if a shared map may write to it

  // A name waits for the lock of its directory, which a program holds while it creates a name there. Pages must not
  // wait behind that.
  std::optional<NoticeThread> names, pages;
  std::optional<LockOps> locks;

  /// Waits for no page, and so for no request.
  bool drop_attributes(std::uint64_t node) override {
    return fuse_lowlevel_notify_inval_inode(session, node, -1, 0) == 0;
  }
  void drop_pages(const std::vector<std::uint64_t>& nodes) {
    for (const auto node : nodes) pages->add([this, node] { fuse_lowlevel_notify_inval_inode(session, node, 0, 0); });
  }
  /// A step of the kernel's epoch (since 6.16) would need no thread, but it drops all names, and with them the mounts
  /// below any of them.
  void drop_name(StaleName stale) override {
    names->add([this, stale = std::move(stale)] {
      fuse_lowlevel_notify_inval_entry(session, stale.parent, stale.name.data(), stale.name.size());
    });
  }
};

using Server = FuseServer::Impl;

inline Server& server_of(fuse_req_t req) { return *static_cast<Server*>(fuse_req_userdata(req)); }
inline const IdMap& ids_of(fuse_req_t req) { return server_of(req).options.ids->now(); }

inline void drop_stale_names(Server& server) {
  for (auto& name : server.filesystem.take_stale_names()) server.drop_name(std::move(name));
}

/// Starts `call` inside the strand, and passes its result to `reply`. The kernel refuses that reply if the program was
/// killed meanwhile (waiting_calls.h).
template <class Call, class Reply>
void run(fuse_req_t req, Kind kind, About about, Call call, Reply reply) {
  auto& server = server_of(req);
  const std::lock_guard lock(server.strand);
  ++server.counts[kind];
  const auto number = server.waiting->begin();
  spawn(call(server.filesystem), [&server, req, about, reply, number](auto&& result) {
    drop_stale_names(server);
    if (result) {
      reply(server, req, std::move(*result));
    } else {
      server.drop_pages(server.filesystem.take_stale());  // they may have the bytes of a failed write
      fuse_reply_err(req, errno_of(result.error().code, about));
    }
    server.waiting->end(number);
  });
}

inline Caller caller_of(fuse_req_t req) {
  const auto* context = fuse_req_ctx(req);
  const auto& ids = ids_of(req);
  return Caller{ids.users().stored(context->uid), ids.groups().stored(context->gid),
                static_cast<std::uint32_t>(context->pid), context->umask, server_of(req).clears_set_id};
}

/// A `size` of 0 asks how much room the value needs.
inline int reply_xattr_value(fuse_req_t req, const Bytes& value, std::size_t size) {
  if (size == 0) return fuse_reply_xattr(req, value.size());
  return value.size() > size ? fuse_reply_err(req, ERANGE) : fuse_reply_buf(req, value.data(), value.size());
}

/// Returns the callbacks for all requests but INIT.
fuse_lowlevel_ops operations();
void add_xattr_operations(fuse_lowlevel_ops* ops);
fuse_entry_param kernel_entry(const Found& found, const IdMap& ids);
/// Replies to a readdir with as many of `names` as fit into `size` bytes.
void reply_listing(Server& server, fuse_req_t req, const std::vector<Listed>& names, std::size_t size, bool plus);

}  // namespace kinfs::fs
