// Translates requests into calls, and results into replies. See fuse_ops.h.
#include "fs/mount/fuse_ops.h"

#include <fcntl.h>
#include <linux/fs.h>
#include <sys/stat.h>
#include <sys/statvfs.h>

#include <algorithm>
#include <cerrno>
#include <optional>
#include <string_view>

#include "fs/format/entry.h"
#include "fs/format/file_time.h"
#include "fs/mount/caller_rights.h"
#include "fs/mount/connection.h"
#include "fs/mount/fuse_call.h"
#include "fs/settle/permission.h"

namespace kinfs::fs {

namespace {

constexpr std::size_t kBlockSize = 512;

mode_t format_of(FileType type) {
  switch (type) {
    case FileType::kRegular: return S_IFREG;
    case FileType::kDirectory: return S_IFDIR;
    case FileType::kSymlink: return S_IFLNK;
    case FileType::kFifo: return S_IFIFO;
    case FileType::kSocket: return S_IFSOCK;
    case FileType::kCharacterDevice:
      return S_IFCHR;
    case FileType::kBlockDevice:
      return S_IFBLK;
  }
  return S_IFREG;
}

struct stat stat_of(const Attr& attr, const IdMap& ids) {
  struct stat st {};
  st.st_ino = attr.inode != 0 ? attr.inode : attr.node;
  st.st_mode = format_of(attr.type) | attr.mode;
  st.st_nlink = attr.links;
  st.st_uid = ids.users().shown(attr.uid);
  st.st_gid = ids.groups().shown(attr.gid);
  st.st_size = static_cast<off_t>(attr.size);
  st.st_blksize = kBlockBytes;
  st.st_blocks = static_cast<blkcnt_t>((used_bytes(attr.size, attr.holes) + kBlockSize - 1) / kBlockSize);
  st.st_rdev = attr.device;
  st.st_mtim = file_time(attr.mtime_ns);
  st.st_ctim = file_time(attr.ctime_ns);
  st.st_atim = file_time(attr.atime_ns);
  return st;
}

double seconds(std::uint32_t ms) { return ms / 1000.0; }

fuse_entry_param entry_of(const Found& found, const IdMap& ids) {
  fuse_entry_param entry{};
  entry.ino = found.attr.node;
  entry.entry_timeout = seconds(found.valid_ms);
  if (found.attr.node == 0) return entry;
  entry.attr = stat_of(found.attr, ids);
  entry.attr_timeout = seconds(found.attr.valid_ms);
  return entry;
}

OpenFlags flags_of(int flags) {
  const int mode = flags & O_ACCMODE;
  return OpenFlags{mode != O_WRONLY, mode != O_RDONLY, (flags & O_TRUNC) != 0, (flags & O_EXCL) != 0,
                   (flags & O_APPEND) != 0};
}

constexpr auto kReplyDone = [](Server&, fuse_req_t req, Unit) { fuse_reply_err(req, 0); };

/// Takes back the count of a lookup whose reply the kernel did not accept.
constexpr auto kReplyEntry = [](Server& server, fuse_req_t req, Found found) {
  const auto entry = entry_of(found, server.options.ids->now());
  if (fuse_reply_entry(req, &entry) == 0) {
    server.filesystem.told(found.attr);
  } else if (found.attr.node != 0) {
    server.filesystem.forget(found.attr.node, 1);
  }
};

constexpr auto kReplyAttr = [](Server& server, fuse_req_t req, Attr attr) {
  const auto st = stat_of(attr, server.options.ids->now());
  if (fuse_reply_attr(req, &st, seconds(attr.valid_ms)) == 0) server.filesystem.told(attr);
};

void op_lookup(fuse_req_t req, fuse_ino_t parent, const char* name) {
  const auto call = [&](Filesystem& fs) { return fs.lookup(parent, name, caller_of(req)); };
  if (const std::string_view word = name; word == "." || word == "..")
    return run(req, kLookup, About::kHandle, call, kReplyEntry);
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
  run(req, kLookup, About::kName, call, kReplyEntry);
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
  run(
      req, kGetattr, About::kNode, [&](Filesystem& fs) { return fs.getattr(node, caller_of(req).thread); }, kReplyAttr);
}

std::function<bool(std::uint32_t)> acts_for_owner(fuse_req_t req) {
  return [&ids = ids_of(req), caller = fuse_req_ctx(req)->uid](std::uint32_t owner) {
    return caller == 0 || caller == ids.users().shown(owner);
  };
}

void op_setattr(fuse_req_t req, fuse_ino_t node, struct stat* st, int set, fuse_file_info* fi) {
  if (set == 0) {
    const auto call = [&](Filesystem& fs) { return fs.drop_set_id(node, caller_of(req), acts_for_owner(req)); };
    return run(req, kSetattr, About::kNodeChange, call, kReplyAttr);
  }
  timespec now{};
  clock_gettime(CLOCK_REALTIME, &now);
  Change change;
  if (set & FUSE_SET_ATTR_MODE) change.mode = st->st_mode & 07777;
  const auto& ids = server_of(req).options.ids->now((set & (FUSE_SET_ATTR_UID | FUSE_SET_ATTR_GID)) != 0);
  if (set & FUSE_SET_ATTR_UID) change.uid = ids.users().stored_by_chown(st->st_uid);
  if (set & FUSE_SET_ATTR_GID) change.gid = ids.groups().stored_by_chown(st->st_gid);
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
  run(
      req, kReadlink, About::kNode, [&](Filesystem& fs) { return fs.readlink(node); },
      [](Server&, fuse_req_t r, const std::string& target) { fuse_reply_readlink(r, target.c_str()); });
}

void op_mknod(fuse_req_t req, fuse_ino_t parent, const char* name, mode_t mode, dev_t device) {
  FileType type = FileType::kRegular;
  for (const auto one : {FileType::kFifo, FileType::kSocket, FileType::kCharacterDevice, FileType::kBlockDevice}) {
    if (format_of(one) == (mode & S_IFMT)) type = one;
  }
  run(
      req, kMknod, About::kChange,
      [&](Filesystem& fs) { return fs.mknod(parent, name, type, mode & 07777, caller_of(req), device); }, kReplyEntry);
}

void op_mkdir(fuse_req_t req, fuse_ino_t parent, const char* name, mode_t mode) {
  run(req, kMkdir, About::kChange,
      [&](Filesystem& fs) { return fs.mkdir(parent, name, mode & 07777, caller_of(req)); }, kReplyEntry);
}

void op_unlink(fuse_req_t req, fuse_ino_t parent, const char* name) {
  run(
      req, kUnlink, About::kChange, [&](Filesystem& fs) { return fs.unlink(parent, name, caller_of(req)); },
      kReplyDone);
}

void op_rmdir(fuse_req_t req, fuse_ino_t parent, const char* name) {
  run(
      req, kRmdir, About::kChange, [&](Filesystem& fs) { return fs.rmdir(parent, name); }, kReplyDone);
}

void op_symlink(fuse_req_t req, const char* target, fuse_ino_t parent, const char* name) {
  run(req, kSymlink, About::kChange,
      [&](Filesystem& fs) { return fs.symlink(parent, name, target, caller_of(req)); }, kReplyEntry);
}

/// Answers with EXDEV if the border of a local folder lies between two nodes. mv(1) then copies.
bool refuse_across_border(fuse_req_t req, fuse_ino_t a, fuse_ino_t b) {
  auto& server = server_of(req);
  const std::lock_guard lock(server.strand);
  if (!server.filesystem.local_folders().has_border_between(a, b)) return false;
  fuse_reply_err(req, EXDEV);
  return true;
}

void op_rename(fuse_req_t req, fuse_ino_t from, const char* name, fuse_ino_t to, const char* new_name, unsigned flags) {
  const RenameFlags how{(flags & RENAME_NOREPLACE) != 0, (flags & RENAME_EXCHANGE) != 0};
  if ((flags & ~static_cast<unsigned>(RENAME_NOREPLACE | RENAME_EXCHANGE)) != 0) {
    fuse_reply_err(req, EINVAL);
    return;
  }
  if (refuse_across_border(req, from, to)) return;
  run(req, kRename, About::kChange,
      [&](Filesystem& fs) { return fs.rename(from, name, to, new_name, how, caller_of(req)); }, kReplyDone);
}

void op_link(fuse_req_t req, fuse_ino_t node, fuse_ino_t parent, const char* name) {
  if (refuse_across_border(req, node, parent)) return;
  run(
      req, kLink, About::kLink, [&](Filesystem& fs) { return fs.link(node, parent, name, caller_of(req)); },
      kReplyEntry);
}

void note_open(Server& server, std::uint64_t node, const fuse_file_info& info) {
  if ((info.flags & O_ACCMODE) == O_RDWR) server.mappable.emplace(info.fh, node);
}

Task<Result<Opened>> open_by_path(Filesystem& fs, std::uint64_t node, OpenFlags flags, Caller caller) {
  auto checked = co_await fs.check_path(node, caller);
  if (!checked) co_return pass(std::move(checked));
  co_return co_await fs.open(node, flags, caller);
}

void op_open(fuse_req_t req, fuse_ino_t node, fuse_file_info* fi) {
  const auto info = *fi;
  run(
      req, kOpen, About::kNode,
      [&](Filesystem& fs) { return open_by_path(fs, node, flags_of(info.flags), caller_of(req)); },
      [info, node](Server& server, fuse_req_t r, Opened opened) {
        auto out = info;
        out.fh = opened.handle;
        out.keep_cache = opened.keep_cache;
        out.noflush = (info.flags & (O_ACCMODE | O_TRUNC)) == O_RDONLY && !server.filesystem.locks().has_any(node);
        if (opened.other_size) server.drop_attributes(node);  // the reply drops the pages
        if (fuse_reply_open(r, &out) == 0) return note_open(server, node, out);
        server.filesystem.release(opened.handle);
      });
}

void op_create(fuse_req_t req, fuse_ino_t parent, const char* name, mode_t mode, fuse_file_info* fi) {
  const auto info = *fi;
  const auto flags = flags_of(info.flags);
  const auto may_open = [req, flags](const Entry& file) {
    return Permission(user_of(req), file).allows((flags.read ? R_OK : 0) | (flags.write || flags.truncate ? W_OK : 0));
  };
  run(
      req, kCreate, About::kNodeChange,
      [&](Filesystem& fs) { return fs.create(parent, name, mode & 07777, flags, caller_of(req), may_open); },
      [info](Server& server, fuse_req_t r, Created created) {
        auto out = info;
        out.fh = created.opened.handle;
        out.keep_cache = created.opened.keep_cache;
        const auto entry = entry_of(created.found, server.options.ids->now());
        if (fuse_reply_create(r, &entry, &out) == 0) return note_open(server, entry.ino, out);
        server.filesystem.release(created.opened.handle);
        server.filesystem.forget(created.found.attr.node, 1);
      });
}

void op_read(fuse_req_t req, fuse_ino_t, std::size_t size, off_t offset, fuse_file_info* fi) {
  run(
      req, kRead, About::kNode,
      [&](Filesystem& fs) { return fs.read(fi->fh, static_cast<std::uint64_t>(offset), size); },
      [](Server&, fuse_req_t r, Bytes bytes) { fuse_reply_buf(r, bytes.data(), bytes.size()); });
}

void op_write(fuse_req_t req, fuse_ino_t, const char* data, std::size_t size, off_t offset, fuse_file_info* fi) {
  Bytes bytes(data, size);
  run(
      req, kWrite, About::kChange,
      [&](Filesystem& fs) {
        return fs.write(fi->fh, static_cast<std::uint64_t>(offset), std::move(bytes), (fi->flags & O_APPEND) != 0,
                        caller_of(req));
      },
      [](Server&, fuse_req_t r, std::size_t written) { fuse_reply_write(r, written); });
}

void op_fallocate(fuse_req_t req, fuse_ino_t, int mode, off_t offset, off_t length, fuse_file_info* fi) {
  constexpr int kZeroes = FALLOC_FL_PUNCH_HOLE | FALLOC_FL_ZERO_RANGE;
  if ((mode & ~(kZeroes | FALLOC_FL_KEEP_SIZE)) != 0) return (void)fuse_reply_err(req, EOPNOTSUPP);
  const Allocation range{static_cast<std::uint64_t>(offset), static_cast<std::uint64_t>(offset + length),
                         (mode & kZeroes) != 0, (mode & FALLOC_FL_KEEP_SIZE) != 0};
  run(
      req, kFallocate, About::kChange, [&](Filesystem& fs) { return fs.allocate(fi->fh, range, caller_of(req)); },
      kReplyDone);
}

void op_lseek(fuse_req_t req, fuse_ino_t, off_t offset, int whence, fuse_file_info* fi) {
  run(
      req, kLseek, About::kNode,
      [&](Filesystem& fs) { return fs.seek(fi->fh, static_cast<std::uint64_t>(offset), whence == SEEK_DATA); },
      [](Server&, fuse_req_t r, std::optional<std::uint64_t> at) {
        return at ? fuse_reply_lseek(r, static_cast<off_t>(*at)) : fuse_reply_err(r, ENXIO);
      });
}

void op_flush(fuse_req_t req, fuse_ino_t node, fuse_file_info* fi) {
  run(
      req, kFlush, About::kChange,
      [&](Filesystem& fs) {
        return server_of(req).locks->close(fs.flush(fi->fh, caller_of(req).thread), node, fi->lock_owner);
      },
      kReplyDone);
}

void op_fsync(fuse_req_t req, fuse_ino_t, int, fuse_file_info* fi) {
  run(
      req, kFsync, About::kChange, [&](Filesystem& fs) { return fs.fsync(fi->fh); }, kReplyDone);
}

void op_release(fuse_req_t req, fuse_ino_t node, fuse_file_info* fi) {
  auto& server = server_of(req);
  {
    const std::lock_guard lock(server.strand);
    ++server.counts[kRelease];
    server.mappable.erase(fi->fh);
    server.filesystem.release(fi->fh);
    server.filesystem.locks().release(node, fi->fh);
  }
  fuse_reply_err(req, 0);
}

void reply_opendir(Server& server, fuse_req_t req, fuse_ino_t node, fuse_file_info* fi) {
  const auto handle = server.filesystem.opendir(node);
  if (!handle) {
    fuse_reply_err(req, errno_of(handle.error().code, About::kNode));
    return;
  }
  fi->fh = *handle;
  const auto copy =
      kernel_renews_listings() ? server.filesystem.kernel_listing(*handle) : Listings::KernelCopy::kUnused;
  fi->cache_readdir = copy != Listings::KernelCopy::kUnused;
  fi->keep_cache = copy == Listings::KernelCopy::kKept;
  if (fuse_reply_open(req, fi) != 0) server.filesystem.releasedir(*handle);
}

void op_opendir(fuse_req_t req, fuse_ino_t node, fuse_file_info* fi) {
  const auto reply = [node, info = *fi](Server& server, fuse_req_t r, Unit) {
    auto out = info;
    reply_opendir(server, r, node, &out);
  };
  run(
      req, kOpendir, About::kNode, [&](Filesystem& fs) { return fs.check_path(node, caller_of(req)); }, reply);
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
      if (name.found) entry = entry_of(*name.found, server.options.ids->now());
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
  run(
      req, kFsyncdir, About::kChange, [&](Filesystem& fs) { return fs.fsync_directory(node); }, kReplyDone);
}

void op_statfs(fuse_req_t req, fuse_ino_t) {
  run(
      req, kStatfs, About::kNode, [&](Filesystem& fs) { return fs.statfs(); },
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

}  // namespace

// libfuse answers all other requests with ENOSYS. The kernel then does without, and does not ask again.
fuse_lowlevel_ops operations() {
  fuse_lowlevel_ops ops{};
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
  ops.getlk = [](auto req, auto, auto* fi, auto* range) { server_of(req).locks->get(req, *fi, *range); };
  ops.setlk = [](auto req, auto node, auto* fi, auto* range, int waits) {
    server_of(req).locks->set(req, node, *fi, *range, waits != 0);
  };
  ops.flock = [](auto req, auto node, auto* fi, int how) { server_of(req).locks->flock(req, node, *fi, how); };
  ops.opendir = op_opendir;
  ops.readdir = op_readdir;
  ops.readdirplus = op_readdirplus;
  ops.releasedir = op_releasedir;
  ops.fsyncdir = op_fsyncdir;
  ops.statfs = op_statfs;
  ops.fallocate = op_fallocate;
  ops.lseek = op_lseek;
  add_xattr_operations(&ops);
  return ops;
}

fuse_entry_param kernel_entry(const Found& found, const IdMap& ids) { return entry_of(found, ids); }

void reply_listing(Server& server, fuse_req_t req, const std::vector<Listed>& names, std::size_t size, bool plus) {
  reply_names(server, req, names, size, plus);
}

int errno_of(Errc code, About about) {
  // An NFS server has its client try again after ETIMEDOUT, and calls the handle stale after most other errors.
  if (about == About::kHandle)
    return code == Errc::kUnavailable || code == Errc::kTimeout || code == Errc::kBusy ? ETIMEDOUT : ESTALE;
  const bool change = about != About::kName && about != About::kNode;
  const bool by_node = about != About::kName && about != About::kChange;
  switch (code) {
    case Errc::kNotFound:
      return by_node ? ESTALE : ENOENT;  // ESTALE: the kernel looks the path up anew
    case Errc::kExists:
      return EEXIST;
    case Errc::kInvalid:
      return EINVAL;
    case Errc::kNameTooLong:
      return ENAMETOOLONG;
    case Errc::kTooLarge:
      return about == About::kLink ? EMLINK : EFBIG;
    case Errc::kNotDirectory:
      return ENOTDIR;
    case Errc::kIsDirectory:
      return EISDIR;
    case Errc::kNotEmpty:
      return ENOTEMPTY;
    case Errc::kNotPermitted:
      return EPERM;
    case Errc::kAccess:
      return EACCES;
    case Errc::kUnavailable:
      return EHOSTUNREACH;
    case Errc::kTimeout:
      return change ? EIO : EHOSTUNREACH;  // EIO: whether it was done is not known
    case Errc::kBusy:
      return EBUSY;
    case Errc::kCancelled:
      return EINTR;
    case Errc::kNoSpace:
      return ENOSPC;
    case Errc::kRefused:
      return change ? EROFS : EACCES;
    case Errc::kUnsupported:
      return EOPNOTSUPP;
    case Errc::kCorrupt:
    case Errc::kFormat:
    case Errc::kIo:
    case Errc::kInternal:
      return EIO;
  }
  return EIO;
}

}  // namespace kinfs::fs
