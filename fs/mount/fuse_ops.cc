// Translates requests into calls, and results into replies. See fuse_ops.h.
#define FUSE_USE_VERSION 312
#include "fs/mount/fuse_ops.h"

#include <fcntl.h>
#include <fuse_lowlevel.h>
#include <linux/fs.h>
#include <linux/fuse.h>
#include <poll.h>
#include <sys/stat.h>
#include <sys/statvfs.h>
#include <unistd.h>

#include <array>
#include <atomic>
#include <cerrno>
#include <chrono>
#include <cstdlib>
#include <future>
#include <optional>
#include <string_view>
#include <unordered_map>

#include "fs/format/entry.h"
#include "fs/format/file_time.h"
#include "fs/mount/connection.h"
#include "fs/mount/mount_table.h"
#include "fs/mount/notice_thread.h"
#include "fs/mount/system_env.h"

namespace kinfs::fs {

namespace {

constexpr std::size_t kMaxTransfer = 1 << 20;
constexpr unsigned kMaxBackground = 64;
constexpr std::size_t kBlockSize = 512;
constexpr std::chrono::seconds kWriteBackTime{10};

/// The kind of request, on which the errno for an error depends.
enum class About { kName, kNode, kChange, kNodeChange };

int errno_of(Errc code, About about) {
  const bool change = about == About::kChange || about == About::kNodeChange;
  const bool by_node = about == About::kNode || about == About::kNodeChange;
  switch (code) {
    case Errc::kNotFound: return by_node ? ESTALE : ENOENT;  // ESTALE: the kernel looks the path up anew
    case Errc::kExists: return EEXIST;
    case Errc::kInvalid: return EINVAL;
    case Errc::kNameTooLong: return ENAMETOOLONG;
    case Errc::kTooLarge: return EFBIG;
    case Errc::kNotDirectory: return ENOTDIR;
    case Errc::kIsDirectory: return EISDIR;
    case Errc::kNotEmpty: return ENOTEMPTY;
    case Errc::kNotPermitted: return EPERM;
    case Errc::kAccess: return EACCES;
    case Errc::kUnavailable: return EHOSTUNREACH;
    case Errc::kTimeout: return change ? EIO : EHOSTUNREACH;  // EIO: whether it was done is not known
    case Errc::kBusy: return EBUSY;
    case Errc::kCancelled: return EINTR;
    case Errc::kNoSpace: return ENOSPC;
    case Errc::kRefused: return change ? EROFS : EACCES;
    case Errc::kUnsupported: return EOPNOTSUPP;
    case Errc::kCorrupt:
    case Errc::kFormat:
    case Errc::kIo:
    case Errc::kInternal: return EIO;
  }
  return EIO;
}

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
  kKinds
};
constexpr std::array<const char*, kKinds> kKindNames = {
    "lookup", "forget",  "getattr", "setattr",    "readlink", "mknod",  "mkdir", "unlink",
    "rmdir",  "symlink", "rename",  "open",       "read",     "write",  "flush", "release",
    "fsync",  "opendir", "readdir", "releasedir", "fsyncdir", "statfs", "create"};
static_assert(kKindNames.back() != nullptr, "each Kind has a name");

mode_t format_of(FileType type) {
  switch (type) {
    case FileType::kRegular: return S_IFREG;
    case FileType::kDirectory: return S_IFDIR;
    case FileType::kSymlink: return S_IFLNK;
    case FileType::kFifo: return S_IFIFO;
    case FileType::kSocket: return S_IFSOCK;
  }
  return S_IFREG;
}

struct stat stat_of(const Attr& attr) {
  struct stat st {};
  st.st_ino = attr.node;
  st.st_mode = format_of(attr.type) | attr.mode;
  st.st_nlink = attr.links;
  st.st_uid = attr.uid;
  st.st_gid = attr.gid;
  st.st_size = static_cast<off_t>(attr.size);
  st.st_blksize = kBlockBytes;
  st.st_blocks = static_cast<blkcnt_t>((attr.size + kBlockSize - 1) / kBlockSize);
  st.st_mtim = file_time(attr.mtime_ns);
  st.st_ctim = file_time(attr.ctime_ns);
  st.st_atim = file_time(attr.atime_ns);
  return st;
}

double seconds(std::uint32_t ms) { return ms / 1000.0; }

fuse_entry_param entry_of(const Found& found) {
  fuse_entry_param entry{};
  entry.ino = found.attr.node;
  entry.entry_timeout = seconds(found.valid_ms);
  if (found.attr.node == 0) return entry;
  entry.attr = stat_of(found.attr);
  entry.attr_timeout = seconds(found.attr.valid_ms);
  return entry;
}

Caller caller_of(fuse_req_t req) {
  const auto* context = fuse_req_ctx(req);
  return Caller{context->uid, context->gid, static_cast<std::uint32_t>(context->pid)};
}

OpenFlags flags_of(int flags) {
  const int mode = flags & O_ACCMODE;
  return OpenFlags{mode != O_WRONLY, mode != O_RDONLY, (flags & O_TRUNC) != 0, (flags & O_EXCL) != 0,
                   (flags & O_APPEND) != 0};
}

}  // namespace

struct FuseServer::Impl final : KernelCache {
  Impl(Filesystem& f, std::mutex& s, FuseOptions o) : filesystem(f), strand(s), options(std::move(o)) {}

  Filesystem& filesystem;
  std::mutex& strand;
  FuseOptions options;
  fuse_session* session = nullptr;
  std::function<void()> ready;
  int connection = -1;  // no request is read from this one, so that it may outlive the process
  fuse_buf request{};
  bool mounted = false;
  bool resumed = false;

  // Inside the strand.
  std::array<std::uint64_t, kKinds> counts{};
  struct Interruptible {
    fuse_req_t req;
    bool interrupted = false;  // by any signal
    bool registered = false;   // libfuse has ended the registration, and no longer holds the request for it
  };
  std::unordered_map<std::uint64_t, Interruptible> interruptible;  // requests that may end early
  std::unordered_map<std::uint64_t, std::uint64_t> mappable;       // handle -> node, if a shared map may write to it
  std::atomic<std::uint64_t> next_ticket{1};

  // A name waits for the lock of its directory, which a program holds while it creates a name there. Pages must not
  // wait behind that.
  std::optional<NoticeThread> names, pages;

  /// Waits for no page, and so for no request.
  bool drop_attributes(std::uint64_t node) override {
    return fuse_lowlevel_notify_inval_inode(session, node, -1, 0) == 0;
  }
  /// A step of the kernel's epoch (since 6.16) would need no thread, but it drops all names, and with them the mounts
  /// below any of them.
  void drop_name(StaleName stale) override {
    names->add([this, stale = std::move(stale)] {
      fuse_lowlevel_notify_inval_entry(session, stale.parent, stale.name.data(), stale.name.size());
    });
  }
};

namespace {

using Server = FuseServer::Impl;

Server& server_of(fuse_req_t req) { return *static_cast<Server*>(fuse_req_userdata(req)); }

void drop_stale_names(Server& server) {
  for (auto& name : server.filesystem.take_stale_names()) server.drop_name(std::move(name));
}

/// Starts `call` inside the strand, and passes its result to `reply`.
template <class Call, class Reply>
void run(fuse_req_t req, Kind kind, About about, Call call, Reply reply) {
  auto& server = server_of(req);
  const std::lock_guard lock(server.strand);
  ++server.counts[kind];
  spawn(call(server.filesystem), [&server, req, about, reply](auto&& result) {
    drop_stale_names(server);
    if (result) {
      reply(server, req, std::move(*result));
    } else {
      fuse_reply_err(req, errno_of(result.error().code, about));
    }
  });
}

/// Notes that a signal has come. The kernel reports only the first one, and a program that handles it may get
/// another one later that kills it. The request is not answered here: libfuse may call this while it registers the
/// request, and then still holds it.
void on_interrupt(fuse_req_t req, void* ticket) {
  auto& server = server_of(req);
  const std::lock_guard lock(server.strand);
  const auto it = server.interruptible.find(reinterpret_cast<std::uint64_t>(ticket));
  if (it != server.interruptible.end()) it->second.interrupted = true;
}

/// Does the same as run(), for calls that leave nothing behind when no program waits for them any more: a program
/// that is being killed gets EINTR, and the call continues by itself. The interrupt is registered before the strand
/// is taken, because libfuse holds a lock of the request while it calls on_interrupt.
template <class Call, class Reply>
void run_interruptible(fuse_req_t req, Kind kind, About about, Call call, Reply reply) {
  auto& server = server_of(req);
  const auto ticket = server.next_ticket++;
  {
    const std::lock_guard lock(server.strand);
    server.interruptible.emplace(ticket, Server::Interruptible{req});
  }
  fuse_req_interrupt_func(req, on_interrupt, reinterpret_cast<void*>(ticket));
  const std::lock_guard lock(server.strand);
  server.interruptible.at(ticket).registered = true;
  ++server.counts[kind];
  spawn(call(server.filesystem), [&server, req, about, reply, ticket](auto&& result) {
    drop_stale_names(server);
    if (server.interruptible.erase(ticket) == 0) return;  // answered
    if (result) {
      reply(server, req, std::move(*result));
    } else {
      fuse_reply_err(req, errno_of(result.error().code, about));
    }
  });
}

constexpr auto kReplyDone = [](Server&, fuse_req_t req, Unit) { fuse_reply_err(req, 0); };

/// Takes back the count of a lookup whose reply the kernel did not accept.
constexpr auto kReplyEntry = [](Server& server, fuse_req_t req, Found found) {
  const auto entry = entry_of(found);
  if (fuse_reply_entry(req, &entry) == 0) {
    server.filesystem.told(found.attr);
  } else if (found.attr.node != 0) {
    server.filesystem.forget(found.attr.node, 1);
  }
};

constexpr auto kReplyAttr = [](Server& server, fuse_req_t req, Attr attr) {
  const auto st = stat_of(attr);
  if (fuse_reply_attr(req, &st, seconds(attr.valid_ms)) == 0) server.filesystem.told(attr);
};

void op_init(void* data, fuse_conn_info* conn) {
  auto& server = *static_cast<Server*>(data);
  conn->max_write = kMaxTransfer;
  conn->max_readahead = kMaxTransfer;
  conn->max_background = kMaxBackground;
  conn->congestion_threshold = kMaxBackground * 3 / 4;
  conn->time_gran = 1;
  // These capabilities stay off, in this order: an open adopts remote sizes and times, and drops the pages itself;
  // the kernel clears set-user bits; the targets of links are not kept for ever; writes come here at once; and the
  // parts of a large direct write come one after the other, because at the end of a file each part begins where the
  // one before has ended.
  conn->want &= ~static_cast<unsigned>(FUSE_CAP_AUTO_INVAL_DATA | FUSE_CAP_HANDLE_KILLPRIV | FUSE_CAP_CACHE_SYMLINKS |
                                       FUSE_CAP_WRITEBACK_CACHE | FUSE_CAP_ASYNC_DIO);
  conn->want |= conn->capable & FUSE_CAP_PARALLEL_DIROPS;
  if (server.ready) server.ready();
}

void op_lookup(fuse_req_t req, fuse_ino_t parent, const char* name) {
  auto& server = server_of(req);
  bool knows = false;
  {
    const std::lock_guard lock(server.strand);
    knows = server.filesystem.knows(parent);
  }
  if (!knows) {  // only after another process has continued this mount
    fuse_reply_err(req, ESTALE);
    return;
  }
  run(req, kLookup, About::kName, [&](Filesystem& fs) { return fs.lookup(parent, name, caller_of(req)); }, kReplyEntry);
}

void op_forget(fuse_req_t req, fuse_ino_t node, std::uint64_t lookups) {
  auto& server = server_of(req);
  {
    const std::lock_guard lock(server.strand);
    ++server.counts[kForget];
    server.filesystem.forget(node, lookups);
  }
  fuse_reply_none(req);
}

void op_forget_multi(fuse_req_t req, std::size_t count, fuse_forget_data* forgets) {
  auto& server = server_of(req);
  {
    const std::lock_guard lock(server.strand);
    ++server.counts[kForget];
    for (std::size_t i = 0; i < count; ++i) server.filesystem.forget(forgets[i].ino, forgets[i].nlookup);
  }
  fuse_reply_none(req);
}

void op_getattr(fuse_req_t req, fuse_ino_t node, fuse_file_info*) {
  run_interruptible(req, kGetattr, About::kNode, [&](Filesystem& fs) { return fs.getattr(node); }, kReplyAttr);
}

void op_setattr(fuse_req_t req, fuse_ino_t node, struct stat* st, int set, fuse_file_info* fi) {
  timespec now{};
  clock_gettime(CLOCK_REALTIME, &now);
  Change change;
  if (set & FUSE_SET_ATTR_MODE) change.mode = st->st_mode & 07777;
  if (set & FUSE_SET_ATTR_UID) change.uid = st->st_uid;
  if (set & FUSE_SET_ATTR_GID) change.gid = st->st_gid;
  if (set & FUSE_SET_ATTR_SIZE) change.size = static_cast<std::uint64_t>(st->st_size);
  if (set & FUSE_SET_ATTR_MTIME) change.mtime_ns = stored_time(st->st_mtim);
  if (set & FUSE_SET_ATTR_ATIME) change.atime_ns = stored_time(st->st_atim);
  if (set & FUSE_SET_ATTR_MTIME_NOW) change.mtime_ns = stored_time(now);
  if (set & FUSE_SET_ATTR_ATIME_NOW) change.atime_ns = stored_time(now);
  const std::uint64_t handle = fi != nullptr ? fi->fh : 0;
  run(req, kSetattr, About::kNodeChange,
      [&](Filesystem& fs) { return fs.setattr(node, change, handle, caller_of(req)); }, kReplyAttr);
}

void op_readlink(fuse_req_t req, fuse_ino_t node) {
  run_interruptible(req, kReadlink, About::kNode, [&](Filesystem& fs) { return fs.readlink(node); },
                    [](Server&, fuse_req_t r, std::string target) { fuse_reply_readlink(r, target.c_str()); });
}

void op_mknod(fuse_req_t req, fuse_ino_t parent, const char* name, mode_t mode, dev_t) {
  FileType type = FileType::kRegular;
  if (S_ISFIFO(mode)) {
    type = FileType::kFifo;
  } else if (S_ISSOCK(mode)) {
    type = FileType::kSocket;
  } else if (!S_ISREG(mode) && (mode & S_IFMT) != 0) {
    fuse_reply_err(req, EPERM);  // devices belong to one host
    return;
  }
  run(req, kMknod, About::kChange,
      [&](Filesystem& fs) { return fs.mknod(parent, name, type, mode & 07777, caller_of(req)); }, kReplyEntry);
}

void op_mkdir(fuse_req_t req, fuse_ino_t parent, const char* name, mode_t mode) {
  run(req, kMkdir, About::kChange,
      [&](Filesystem& fs) { return fs.mkdir(parent, name, mode & 07777, caller_of(req)); }, kReplyEntry);
}

void op_unlink(fuse_req_t req, fuse_ino_t parent, const char* name) {
  run(req, kUnlink, About::kChange, [&](Filesystem& fs) { return fs.unlink(parent, name); }, kReplyDone);
}

void op_rmdir(fuse_req_t req, fuse_ino_t parent, const char* name) {
  run(req, kRmdir, About::kChange, [&](Filesystem& fs) { return fs.rmdir(parent, name); }, kReplyDone);
}

void op_symlink(fuse_req_t req, const char* target, fuse_ino_t parent, const char* name) {
  run(req, kSymlink, About::kChange,
      [&](Filesystem& fs) { return fs.symlink(parent, name, target, caller_of(req)); }, kReplyEntry);
}

void op_rename(fuse_req_t req, fuse_ino_t from, const char* name, fuse_ino_t to, const char* new_name, unsigned flags) {
  const RenameFlags how{(flags & RENAME_NOREPLACE) != 0, (flags & RENAME_EXCHANGE) != 0};
  if ((flags & ~static_cast<unsigned>(RENAME_NOREPLACE | RENAME_EXCHANGE)) != 0) {
    fuse_reply_err(req, EINVAL);
    return;
  }
  run(req, kRename, About::kChange,
      [&](Filesystem& fs) { return fs.rename(from, name, to, new_name, how, caller_of(req)); }, kReplyDone);
}

// The rows cannot hold hard links yet. Programs that try one fall back at EPERM.
void op_link(fuse_req_t req, fuse_ino_t, fuse_ino_t, const char*) { fuse_reply_err(req, EPERM); }

void note_open(Server& server, std::uint64_t node, const fuse_file_info& info) {
  if ((info.flags & O_ACCMODE) == O_RDWR) server.mappable.emplace(info.fh, node);
}

void op_open(fuse_req_t req, fuse_ino_t node, fuse_file_info* fi) {
  const auto info = *fi;
  run(req, kOpen, About::kNode,
      [&](Filesystem& fs) { return fs.open(node, flags_of(info.flags), caller_of(req)); },
      [info, node](Server& server, fuse_req_t r, Opened opened) {
        auto out = info;
        out.fh = opened.handle;
        out.keep_cache = opened.keep_cache;
        out.noflush = (info.flags & (O_ACCMODE | O_TRUNC)) == O_RDONLY;
        if (opened.other_size) server.drop_attributes(node);  // the reply drops the pages
        if (fuse_reply_open(r, &out) == 0) return note_open(server, node, out);
        server.filesystem.release(opened.handle);
      });
}

void op_create(fuse_req_t req, fuse_ino_t parent, const char* name, mode_t mode, fuse_file_info* fi) {
  const auto info = *fi;
  run(
      req, kCreate, About::kNodeChange,
      [&](Filesystem& fs) { return fs.create(parent, name, mode & 07777, flags_of(info.flags), caller_of(req)); },
      [info](Server& server, fuse_req_t r, Created created) {
        auto out = info;
        out.fh = created.opened.handle;
        out.keep_cache = created.opened.keep_cache;
        const auto entry = entry_of(created.found);
        if (fuse_reply_create(r, &entry, &out) == 0) return note_open(server, entry.ino, out);
        server.filesystem.release(created.opened.handle);
        server.filesystem.forget(created.found.attr.node, 1);
      });
}

void op_read(fuse_req_t req, fuse_ino_t, std::size_t size, off_t offset, fuse_file_info* fi) {
  run_interruptible(req, kRead, About::kNode,
                    [&](Filesystem& fs) { return fs.read(fi->fh, static_cast<std::uint64_t>(offset), size); },
                    [](Server&, fuse_req_t r, Bytes bytes) { fuse_reply_buf(r, bytes.data(), bytes.size()); });
}

void op_write(fuse_req_t req, fuse_ino_t, const char* data, std::size_t size, off_t offset, fuse_file_info* fi) {
  Bytes bytes(data, size);
  run(req, kWrite, About::kChange,
      [&](Filesystem& fs) {
        return fs.write(fi->fh, static_cast<std::uint64_t>(offset), std::move(bytes), (fi->flags & O_APPEND) != 0);
      },
      [](Server&, fuse_req_t r, std::size_t written) { fuse_reply_write(r, written); });
}

void op_flush(fuse_req_t req, fuse_ino_t, fuse_file_info* fi) {
  run_interruptible(req, kFlush, About::kChange, [&](Filesystem& fs) { return fs.flush(fi->fh); }, kReplyDone);
}

void op_fsync(fuse_req_t req, fuse_ino_t, int, fuse_file_info* fi) {
  run_interruptible(req, kFsync, About::kChange, [&](Filesystem& fs) { return fs.fsync(fi->fh); }, kReplyDone);
}

void op_release(fuse_req_t req, fuse_ino_t, fuse_file_info* fi) {
  auto& server = server_of(req);
  {
    const std::lock_guard lock(server.strand);
    ++server.counts[kRelease];
    server.mappable.erase(fi->fh);
    server.filesystem.release(fi->fh);
  }
  fuse_reply_err(req, 0);
}

void op_opendir(fuse_req_t req, fuse_ino_t node, fuse_file_info* fi) {
  auto& server = server_of(req);
  const std::lock_guard lock(server.strand);
  ++server.counts[kOpendir];
  const auto handle = server.filesystem.opendir(node);
  if (!handle) {
    fuse_reply_err(req, errno_of(handle.error().code, About::kNode));
    return;
  }
  fi->fh = *handle;
  if (fuse_reply_open(req, fi) != 0) server.filesystem.releasedir(*handle);
}

void reply_names(Server& server, fuse_req_t req, const std::vector<Listed>& names, std::size_t size, bool plus) {
  std::vector<char> buffer(size);
  std::size_t used = 0;
  std::size_t taken = 0;
  bool full = false;
  for (const auto& name : names) {
    std::size_t length = 0;
    if (!full && plus) {
      fuse_entry_param entry{};
      if (name.found) entry = entry_of(*name.found);
      if (!name.found) entry.attr.st_ino = name.node;
      if (!name.found) entry.attr.st_mode = format_of(name.type);
      length = fuse_add_direntry_plus(req, buffer.data() + used, size - used, name.name.c_str(), &entry,
                                      static_cast<off_t>(name.cookie));
    } else if (!full) {
      struct stat st {};
      st.st_ino = name.node;
      st.st_mode = format_of(name.type);
      length = fuse_add_direntry(req, buffer.data() + used, size - used, name.name.c_str(), &st,
                                 static_cast<off_t>(name.cookie));
    }
    full = full || used + length > size;
    if (!full) used += length;
    if (!full) ++taken;
    if (full && name.found) server.filesystem.forget(name.found->attr.node, 1);
  }
  const bool out = fuse_reply_buf(req, buffer.data(), used) == 0;
  for (std::size_t i = 0; i < taken; ++i) {
    if (!names[i].found) continue;
    if (out) server.filesystem.told(names[i].found->attr);
    if (!out) server.filesystem.forget(names[i].found->attr.node, 1);
  }
}

void list(fuse_req_t req, std::size_t size, off_t offset, fuse_file_info* fi, bool plus) {
  run(req, kReaddir, About::kNode,
      [&](Filesystem& fs) { return fs.readdir(fi->fh, static_cast<std::uint64_t>(offset), size, plus); },
      [size, plus](Server& server, fuse_req_t r, std::vector<Listed> names) {
        reply_names(server, r, names, size, plus);
      });
}

void op_readdir(fuse_req_t req, fuse_ino_t, std::size_t size, off_t offset, fuse_file_info* fi) {
  list(req, size, offset, fi, false);
}

void op_readdirplus(fuse_req_t req, fuse_ino_t, std::size_t size, off_t offset, fuse_file_info* fi) {
  list(req, size, offset, fi, true);
}

void op_releasedir(fuse_req_t req, fuse_ino_t, fuse_file_info* fi) {
  auto& server = server_of(req);
  {
    const std::lock_guard lock(server.strand);
    ++server.counts[kReleasedir];
    server.filesystem.releasedir(fi->fh);
  }
  fuse_reply_err(req, 0);
}

void op_fsyncdir(fuse_req_t req, fuse_ino_t node, int, fuse_file_info*) {
  run_interruptible(req, kFsyncdir, About::kChange, [&](Filesystem& fs) { return fs.fsync_directory(node); },
                    kReplyDone);
}

void op_statfs(fuse_req_t req, fuse_ino_t) {
  run_interruptible(req, kStatfs, About::kNode, [&](Filesystem& fs) { return fs.statfs(); },
                    [](Server&, fuse_req_t r, StoreUsage usage) {
                      struct statvfs st {};
                      st.f_bsize = kBlockBytes;
                      st.f_frsize = 4096;
                      st.f_blocks = usage.total_bytes / st.f_frsize;
                      st.f_bfree = usage.free_bytes / st.f_frsize;
                      st.f_bavail = st.f_bfree;
                      st.f_files = usage.rows_estimate + st.f_bfree;
                      st.f_ffree = st.f_bfree;
                      st.f_favail = st.f_ffree;
                      st.f_namemax = kMaxNameBytes;
                      fuse_reply_statfs(r, &st);
                    });
}

// libfuse answers all other requests (extended attributes, fallocate, locks, …) with ENOSYS. The kernel then does
// without, and does not ask again.
fuse_lowlevel_ops operations() {
  fuse_lowlevel_ops ops{};
  ops.init = op_init;
  ops.lookup = op_lookup;
  ops.forget = op_forget;
  ops.forget_multi = op_forget_multi;
  ops.getattr = op_getattr;
  ops.setattr = op_setattr;
  ops.readlink = op_readlink;
  ops.mknod = op_mknod;
  ops.mkdir = op_mkdir;
  ops.unlink = op_unlink;
  ops.rmdir = op_rmdir;
  ops.symlink = op_symlink;
  ops.rename = op_rename;
  ops.link = op_link;
  ops.open = op_open;
  ops.create = op_create;
  ops.read = op_read;
  ops.write = op_write;
  ops.flush = op_flush;
  ops.fsync = op_fsync;
  ops.release = op_release;
  ops.opendir = op_opendir;
  ops.readdir = op_readdir;
  ops.readdirplus = op_readdirplus;
  ops.releasedir = op_releasedir;
  ops.fsyncdir = op_fsyncdir;
  ops.statfs = op_statfs;
  return ops;
}

Result<fuse_session*> new_session(Server& server) {
  fuse_args args = FUSE_ARGS_INIT(0, nullptr);
  std::string list = "default_permissions,subtype=kinfs,fsname=" + server.options.source;
  if (server.options.allow_other) list += ",allow_other";
  for (const auto& option : server.options.kernel_options) list += "," + option;
  fuse_opt_add_arg(&args, "mount.kinfs");
  fuse_opt_add_arg(&args, "-o");
  fuse_opt_add_arg(&args, list.c_str());
  if (server.options.debug) fuse_opt_add_arg(&args, "-d");
  const auto ops = operations();
  auto* session = fuse_session_new(&args, &ops, sizeof ops, &server);
  fuse_opt_free_args(&args);
  if (session == nullptr) return fail(Errc::kInvalid, "the mount options are not understood: " + list);
  return session;
}

/// Tells libfuse what the kernel said when the connection began. The kernel says it only once, to a process that has
/// died since. libfuse answers, and the kernel ignores that, because it has no request with this number.
void repeat_init(fuse_session* session) {
  struct {
    fuse_in_header header{};
    fuse_init_in init{};
  } request;
  request.header.len = sizeof request;
  request.header.opcode = FUSE_INIT;
  request.header.unique = ~std::uint64_t{1};  // the numbers of requests are even
  request.init.major = FUSE_KERNEL_VERSION;
  request.init.minor = FUSE_KERNEL_MINOR_VERSION;
  request.init.max_readahead = kMaxTransfer;
  request.init.flags = FUSE_ASYNC_READ | FUSE_BIG_WRITES | FUSE_MAX_PAGES | FUSE_PARALLEL_DIROPS | FUSE_DO_READDIRPLUS |
                       FUSE_READDIRPLUS_AUTO | FUSE_ATOMIC_O_TRUNC;
  fuse_buf buffer{};
  buffer.mem = &request;
  buffer.size = sizeof request;
  fuse_session_process_buf(session, &buffer);
}

}  // namespace

FuseServer::FuseServer(std::unique_ptr<Impl> impl) : impl_(std::move(impl)) {
  ::fcntl(requests(), F_SETFL, O_NONBLOCK);  // a request is taken back when its program is killed
  impl_->names.emplace(connection(), requests());
  impl_->pages.emplace(connection(), requests());
}

FuseServer::~FuseServer() {
  unmount();
  impl_->names.reset();
  impl_->pages.reset();
  fuse_session_destroy(impl_->session);
  ::close(impl_->connection);
  std::free(impl_->request.mem);
}

Result<std::unique_ptr<FuseServer>> FuseServer::mount(Filesystem& filesystem, std::mutex& strand,
                                                      FuseOptions options) {
  auto impl = std::make_unique<Impl>(filesystem, strand, std::move(options));
  auto session = new_session(*impl);
  if (!session) return pass(std::move(session));
  impl->session = *session;
  const auto& directory = impl->options.directory;
  if (fuse_session_mount(impl->session, directory.c_str()) != 0) {
    fuse_session_destroy(impl->session);
    return fail(Errc::kIo, "cannot mount at " + directory +
                               ": the kernel refused (is /dev/fuse there, and may this user mount?)");
  }
  impl->mounted = true;
  impl->options.device = mounted_at(directory).value_or(Mounted{}).device;
  impl->connection = clone_connection(fuse_session_fd(impl->session));
  auto server = std::unique_ptr<FuseServer>(new FuseServer(std::move(impl)));
  if (server->connection() < 0)
    return fail(Errc::kIo, "cannot mount: too many open files; raise the limit (ulimit -n)");
  return server;
}

Result<std::unique_ptr<FuseServer>> FuseServer::resume(Filesystem& filesystem, std::mutex& strand, FuseOptions options,
                                                       int connection) {
  auto impl = std::make_unique<Impl>(filesystem, strand, std::move(options));
  auto session = new_session(*impl);
  if (!session) return pass(std::move(session));
  impl->session = *session;
  impl->connection = connection;
  const int device = clone_connection(connection);
  if (device < 0 || fuse_session_mount(impl->session, ("/dev/fd/" + std::to_string(device)).c_str()) != 0) {
    fuse_session_destroy(impl->session);
    return fail(Errc::kIo, "the connection to the kernel cannot be continued");
  }
  impl->mounted = impl->resumed = true;
  return std::unique_ptr<FuseServer>(new FuseServer(std::move(impl)));
}

int FuseServer::connection() const { return impl_->connection; }

const std::string& FuseServer::device() const { return impl_->options.device; }

int FuseServer::requests() const { return fuse_session_fd(impl_->session); }

void FuseServer::begin(std::function<void()> ready) {
  impl_->ready = std::move(ready);
  if (impl_->resumed) repeat_init(impl_->session);
  const std::lock_guard lock(impl_->strand);
  impl_->filesystem.tell(impl_.get());
}

bool FuseServer::serve_next() {
  const int size = fuse_session_receive_buf(impl_->session, &impl_->request);
  if (size == -EINTR || size == -EAGAIN) return true;
  if (size <= 0) return false;
  fuse_session_process_buf(impl_->session, &impl_->request);
  return fuse_session_exited(impl_->session) == 0;
}

void FuseServer::end() {
  const std::lock_guard lock(impl_->strand);
  impl_->filesystem.tell(nullptr);
}

void FuseServer::unmount() {
  if (!std::exchange(impl_->mounted, false)) return;
  // If the kernel has ended this mount already, another one may be in its place.
  pollfd device{requests(), 0, 0};
  const bool is_over = ::poll(&device, 1, 0) == 1 && (device.revents & POLLERR) != 0;
  // Not fuse_session_unmount(), which detaches whatever is at the path.
  if (!is_over) unmount_now(impl_->options.directory, impl_->options.device);
}

void FuseServer::invalidate(const std::vector<std::uint64_t>& nodes) {
  const std::lock_guard lock(impl_->strand);
  drop_stale_names(*impl_);
  for (const auto node : nodes) {
    impl_->pages->add([session = impl_->session, node] { fuse_lowlevel_notify_inval_inode(session, node, 0, 0); });
  }
}

bool FuseServer::write_back_maps() {
  std::vector<std::uint64_t> nodes;
  {
    const std::lock_guard lock(impl_->strand);
    for (const auto& [handle, node] : impl_->mappable) nodes.push_back(node);
  }
  invalidate(nodes);  // the kernel writes a changed page before it drops it
  const auto done = std::make_shared<std::promise<void>>();
  const auto is_done = done->get_future();
  impl_->pages->add([done] { done->set_value(); });
  return is_done.wait_for(kWriteBackTime) == std::future_status::ready;
}

void FuseServer::end_dying() {
  const std::lock_guard lock(impl_->strand);
  std::erase_if(impl_->interruptible, [](const auto& entry) {
    const auto& one = entry.second;
    if (!one.interrupted || !one.registered || !is_dying(fuse_req_ctx(one.req)->pid)) return false;
    fuse_reply_err(one.req, EINTR);
    return true;
  });
}

std::vector<std::pair<std::string, std::uint64_t>> FuseServer::counters() const {
  std::vector<std::pair<std::string, std::uint64_t>> out;
  for (std::size_t i = 0; i < kKinds; ++i) {
    if (impl_->counts[i] != 0) out.emplace_back(kKindNames[i], impl_->counts[i]);
  }
  return out;
}

}  // namespace kinfs::fs
