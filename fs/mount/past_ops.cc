#include "fs/mount/past_ops.h"

#include <fcntl.h>

#include <algorithm>

#include "fs/format/acl.h"
#include "fs/format/keys.h"
#include "fs/format/links.h"
#include "fs/mount/caller_rights.h"
#include "fs/past/control.h"
#include "fs/past/tree.h"

namespace kinfs::fs {
namespace {

constexpr int kOpenedToExecute = 0x20;  // the kernel's __FMODE_EXEC

fuse_lowlevel_ops live_ops;

bool is_past(fuse_ino_t node) { return (node & kPastBit) != 0; }
bool names_past(fuse_ino_t parent, std::string_view name) { return parent == kRootNode && name == kPastFolder; }
PastTree& past_of(fuse_req_t req) { return *server_of(req).options.past; }

/// Calls `reply` with the node, inside the strand.
template <class Reply>
void with_past_node(fuse_req_t req, fuse_ino_t number, Reply reply) {
  const std::lock_guard lock(server_of(req).strand);
  const auto node = past_of(req).node(number);
  if (!node) return (void)fuse_reply_err(req, ESTALE);
  reply(**node);
}

void reply_past_entry(Server& server, fuse_req_t req, const Found& found) {
  const auto entry = kernel_entry(found, server.options.ids->now());
  const bool is_taken = fuse_reply_entry(req, &entry) == 0;
  if (is_past(entry.ino) && !is_taken) server.options.past->forget(entry.ino, 1);
  if (is_past(entry.ino) || entry.ino == 0) return;
  if (is_taken) return server.filesystem.told(found.attr);
  server.filesystem.forget(entry.ino, 1);
}

/// A real file of that name, made by an earlier release, stays within reach.
void look_up_past_top(fuse_req_t req) {
  run(
      req, kLookup, About::kName, [&](Filesystem& fs) { return fs.lookup(kRootNode, kPastFolder, caller_of(req)); },
      [](Server& server, fuse_req_t r, const Found& real) {
        reply_past_entry(server, r, real.attr.node != 0 ? real : server.options.past->top());
      });
}

void past_lookup(fuse_req_t req, fuse_ino_t parent, const char* name) {
  run(
      req, kLookup, About::kNode, [&](Filesystem&) { return past_of(req).lookup(parent, name, user_of(req)); },
      reply_past_entry);
}

void forget_past(fuse_req_t req, fuse_ino_t node, std::uint64_t lookups) {
  if (!is_past(node)) return;
  const std::lock_guard lock(server_of(req).strand);
  past_of(req).forget(node, lookups);
}

void past_getattr(fuse_req_t req, fuse_ino_t node, fuse_file_info*) {
  with_past_node(req, node, [&](const PastNode&) {
    const auto entry = kernel_entry({*past_of(req).getattr(node)}, ids_of(req));
    fuse_reply_attr(req, &entry.attr, 0);
  });
}

void past_readlink(fuse_req_t req, fuse_ino_t node) {
  with_past_node(req, node, [&](const PastNode& link) { fuse_reply_readlink(req, link.entry.content.c_str()); });
}

void past_open(fuse_req_t req, fuse_ino_t node, fuse_file_info* fi) {
  if ((fi->flags & (O_ACCMODE | O_TRUNC)) != O_RDONLY) return (void)fuse_reply_err(req, EROFS);
  run(
      req, kOpen, About::kNode,
      [&](Filesystem&) { return past_of(req).open(node, user_of(req), (fi->flags & kOpenedToExecute) != 0); },
      [info = *fi](Server& server, fuse_req_t r, std::uint64_t handle) {
        auto out = info;
        out.fh = handle;
        out.noflush = 1;
        if (fuse_reply_open(r, &out) != 0) server.options.past->release(handle);
      });
}

void past_release(fuse_req_t req, fuse_ino_t, fuse_file_info* fi) {
  const std::lock_guard lock(server_of(req).strand);
  past_of(req).release(fi->fh);
  fuse_reply_err(req, 0);
}

void past_read(fuse_req_t req, fuse_ino_t, std::size_t size, off_t offset, fuse_file_info* fi) {
  run(
      req, kRead, About::kNode, [&](Filesystem&) { return past_of(req).read(fi->fh, offset, size); },
      [](Server&, fuse_req_t r, const Bytes& bytes) { fuse_reply_buf(r, bytes.data(), bytes.size()); });
}

void past_lseek(fuse_req_t req, fuse_ino_t, off_t offset, int whence, fuse_file_info* fi) {
  run(
      req, kLseek, About::kNode, [&](Filesystem&) { return past_of(req).seek(fi->fh, offset, whence == SEEK_DATA); },
      [](Server&, fuse_req_t r, std::optional<std::uint64_t> at) {
        return at ? fuse_reply_lseek(r, static_cast<off_t>(*at)) : fuse_reply_err(r, ENXIO);
      });
}

template <bool kIsPlus>
void past_readdir(fuse_req_t req, fuse_ino_t, std::size_t size, off_t offset, fuse_file_info* fi) {
  run(
      req, kReaddir, About::kNode, [&](Filesystem&) { return past_of(req).list(fi->fh, offset); },
      [size](Server& server, fuse_req_t r, const std::vector<Listed>& names) {
        reply_listing(server, r, names, size, kIsPlus);
      });
}

std::map<std::string, Bytes> past_xattrs(fuse_req_t req, const Entry& entry) {
  std::map<std::string, Bytes> out;
  if (!entry.acl.empty()) out[kAccessAcl] = ids_of(req).shown_acl(acl_of({entry.mode, entry.acl}));
  for (const auto& [name, xattr] : entry.xattrs) {
    if (!xattr.value || (fuse_req_ctx(req)->uid != 0 && name.starts_with("trusted."))) continue;
    out[name] = is_acl(name) ? ids_of(req).shown_acl(*xattr.value) : *xattr.value;
  }
  return out;
}

/// These attributes need the right to read their file.
void get_past_user_xattr(fuse_req_t req, fuse_ino_t number, const std::string& name, std::size_t size) {
  run(
      req, kGetxattr, About::kNode, [&](Filesystem&) { return past_of(req).check_reading(number, user_of(req)); },
      [number, name, size](Server&, fuse_req_t r, Unit) {
        const auto node = past_of(r).node(number);
        const auto* value = node ? find_xattr((*node)->entry.xattrs, name) : nullptr;
        return value != nullptr ? reply_xattr_value(r, *value, size) : fuse_reply_err(r, ENODATA);
      });
}

VersionNote note_of(const PastNode& file) {
  const auto& of = file.record;
  const auto& directory = file.layers.front().id;
  return {.name = file.sibling.empty() ? of.name : file.sibling,
          .host = of.version.host,
          .came_ns = of.from_ns,
          .went_ns = of.went_ns,
          .size = of.size,
          .fate = file.was_replaced ? Fate::kReplaced : of.fate,
          .body = of.name == kBodyName ? directory : DirectoryId{},
          .is_body_live = file.is_body_live,
          .id = file_id(of.version.event),
          .is_unfinished = file.is_unfinished,
          .is_interim = file.is_interim,
          .is_from_elsewhere = file.source.folder != directory};
}

void past_getxattr(fuse_req_t req, fuse_ino_t number, const char* name, std::size_t size) {
  if (std::string_view(name).starts_with("user.")) return get_past_user_xattr(req, number, name, size);
  with_past_node(req, number, [&](const PastNode& node) {
    auto all = past_xattrs(req, node.entry);
    if (node.kind == PastNode::Kind::kLine) all[kVersionXattr] = {};
    if (node.kind == PastNode::Kind::kFile) all[kVersionXattr] = pack(note_of(node));
    return all.contains(name) ? reply_xattr_value(req, all.at(name), size) : fuse_reply_err(req, ENODATA);
  });
}

void past_listxattr(fuse_req_t req, fuse_ino_t number, std::size_t size) {
  with_past_node(req, number, [&](const PastNode& node) {
    Bytes list;
    for (const auto& [name, value] : past_xattrs(req, node.entry)) list.append(name).push_back('\0');
    reply_xattr_value(req, list, size);
  });
}

/// Nothing here ever changes, so each lock is granted, and none is in the way.
void past_getlk(fuse_req_t req, fuse_ino_t, fuse_file_info*, struct flock* range) {
  range->l_type = F_UNLCK;
  fuse_reply_lock(req, range);
}

/// Sends the requests of one kind about nodes of the past to `kHandler`; if that is a number, answers with it.
template <auto kMember, auto kHandler>
void divert(fuse_lowlevel_ops* ops) {
  ops->*kMember = [](fuse_req_t req, fuse_ino_t node, auto... rest) -> void {
    if (!is_past(node)) return (live_ops.*kMember)(req, node, rest...);
    if constexpr (std::is_integral_v<decltype(kHandler)>) {
      fuse_reply_err(req, kHandler);
    } else {
      kHandler(req, node, rest...);
    }
  };
}

template <auto kHandler, auto... kMembers>
void divert_all(fuse_lowlevel_ops* ops) {
  (divert<kMembers, kHandler>(ops), ...);
}

}  // namespace

void add_past_operations(fuse_lowlevel_ops* ops) {
  using Ops = fuse_lowlevel_ops;
  live_ops = *ops;
  divert_all<EROFS, &Ops::setattr, &Ops::mknod, &Ops::mkdir, &Ops::unlink, &Ops::rmdir, &Ops::create, &Ops::setxattr,
             &Ops::removexattr>(ops);
  divert_all<0, &Ops::flush, &Ops::fsync, &Ops::fsyncdir, &Ops::setlk, &Ops::flock>(ops);
  divert_all<past_open, &Ops::open, &Ops::opendir>(ops);
  divert_all<past_release, &Ops::release, &Ops::releasedir>(ops);
  divert<&Ops::getattr, past_getattr>(ops);
  divert<&Ops::readlink, past_readlink>(ops);
  divert<&Ops::read, past_read>(ops);
  divert<&Ops::lseek, past_lseek>(ops);
  divert<&Ops::readdir, &past_readdir<false>>(ops);
  divert<&Ops::readdirplus, &past_readdir<true>>(ops);
  divert<&Ops::getxattr, past_getxattr>(ops);
  divert<&Ops::listxattr, past_listxattr>(ops);
  divert<&Ops::getlk, past_getlk>(ops);
  ops->lookup = [](fuse_req_t req, fuse_ino_t parent, const char* name) {
    if (names_past(parent, name)) return look_up_past_top(req);
    (is_past(parent) ? past_lookup : live_ops.lookup)(req, parent, name);
  };
  ops->forget = [](fuse_req_t req, fuse_ino_t node, std::uint64_t lookups) {
    forget_past(req, node, lookups);
    live_ops.forget(req, node, lookups);
  };
  ops->forget_multi = [](fuse_req_t req, std::size_t count, fuse_forget_data* all) {
    for (std::size_t i = 0; i < count; ++i) forget_past(req, all[i].ino, all[i].nlookup);
    live_ops.forget_multi(req, count, all);
  };
  ops->symlink = [](fuse_req_t req, const char* target, fuse_ino_t parent, const char* name) {
    if (is_past(parent)) return (void)fuse_reply_err(req, EROFS);
    live_ops.symlink(req, target, parent, name);
  };
  ops->link = [](fuse_req_t req, fuse_ino_t node, fuse_ino_t parent, const char* name) {
    if (is_past(node) || is_past(parent)) return (void)fuse_reply_err(req, is_past(parent) ? EROFS : EXDEV);
    live_ops.link(req, node, parent, name);
  };
  ops->rename = [](fuse_req_t req, fuse_ino_t from, const char* name, fuse_ino_t to, const char* new_name,
                   unsigned how) {
    if (is_past(from) || is_past(to) || names_past(to, new_name)) return (void)fuse_reply_err(req, EROFS);
    live_ops.rename(req, from, name, to, new_name, how);
  };
}

}  // namespace kinfs::fs
