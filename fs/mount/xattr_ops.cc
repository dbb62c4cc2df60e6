// Translates the requests about extended attributes and ACLs.
#include <sys/xattr.h>

#include <algorithm>
#include <climits>

#include "fs/mount/control_ops.h"
#include "fs/mount/fuse_call.h"

namespace kinfs::fs {
namespace {

void op_getxattr(fuse_req_t req, fuse_ino_t node, const char* name, std::size_t size) {
  // ls(1) asks for the label of each file, until it hears that the file system has none.
  const int absent = std::string_view(name) == "security.selinux" ? EOPNOTSUPP : ENODATA;
  run(
      req, kGetxattr, About::kNode, [&](Filesystem& fs) { return fs.getxattr(node, name, caller_of(req).thread); },
      [size, absent, has_ids = is_acl(name)](Server&, fuse_req_t r, const std::optional<Bytes>& value) {
        if (!value) return fuse_reply_err(r, absent);
        return reply_xattr_value(r, has_ids ? ids_of(r).shown_acl(*value) : *value, size);
      });
}

void op_listxattr(fuse_req_t req, fuse_ino_t node, std::size_t size) {
  run(
      req, kListxattr, About::kNode, [&](Filesystem& fs) { return fs.listxattr(node); },
      [size](Server&, fuse_req_t r, const std::vector<std::string>& names) {
        Bytes list;
        for (const auto& name : names) {
          if (fuse_req_ctx(r)->uid == 0 || !name.starts_with("trusted.")) list.append(name).push_back('\0');
        }
        reply_xattr_value(r, list, size);
      });
}

void change_xattr(fuse_req_t req, fuse_ino_t node, XattrChange change) {
  run(
      req, kSetxattr, About::kNodeChange,
      [&](Filesystem& fs) { return fs.setxattr(node, std::move(change), caller_of(req)); },
      [](Server&, fuse_req_t r, bool is_done) { fuse_reply_err(r, is_done ? 0 : ENODATA); });
}

void op_setxattr(fuse_req_t req, fuse_ino_t node, const char* name, const char* data, std::size_t size, int flags) {
  if (flags == XATTR_REPLACE && serve_auto_merge(req, node, name)) return;
  const ByteView value(data, size);
  change_xattr(req, node,
               {name, is_acl(name) ? ids_of(req).stored_acl(value) : Bytes(value), (flags & XATTR_CREATE) != 0,
                (flags & XATTR_REPLACE) != 0});
}

}  // namespace

void add_xattr_operations(fuse_lowlevel_ops* ops) {
  ops->getxattr = op_getxattr;
  ops->listxattr = op_listxattr;
  ops->setxattr = op_setxattr;
  ops->removexattr = [](fuse_req_t req, fuse_ino_t node, const char* name) { change_xattr(req, node, {name}); };
}

}  // namespace kinfs::fs
