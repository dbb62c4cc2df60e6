#include "fs/mount/replay_gate.h"

#include <linux/fuse.h>
#include <sys/stat.h>
#include <unistd.h>

#include <array>
#include <cstring>

#include "fs/format/file_time.h"

namespace kinfs::fs {
namespace {

constexpr std::uint64_t kReplayHandle = (1ULL << 62) - 1;  // that no file has, so that its RELEASE does nothing

struct GateAnswer {
  int error = 0;
  Bytes body = {};
};

template <class Body>
Bytes raw_bytes(const Body& body) {
  return {reinterpret_cast<const char*>(&body), sizeof body};
}

fuse_attr raw_attributes(const Attr& attr, const IdMap& ids) {
  // By the numbers of FileType.
  constexpr std::array<mode_t, 8> kFormats{0, S_IFREG, S_IFDIR, S_IFLNK, S_IFIFO, S_IFSOCK, S_IFCHR, S_IFBLK};
  const auto set_time = [](std::int64_t ns, std::uint64_t& seconds, std::uint32_t& rest) {
    seconds = static_cast<std::uint64_t>(file_time(ns).tv_sec);
    rest = static_cast<std::uint32_t>(file_time(ns).tv_nsec);
  };
  fuse_attr out{};
  out.ino = attr.node;
  out.mode = kFormats.at(static_cast<std::size_t>(attr.type)) | attr.mode;
  out.nlink = attr.links;
  out.uid = Stage::is_prop(attr.node) ? ::geteuid() : ids.users().shown(attr.uid);
  out.gid = Stage::is_prop(attr.node) ? ::getegid() : ids.groups().shown(attr.gid);
  out.size = attr.size;
  out.blksize = kBlockBytes;
  out.blocks = (used_bytes(attr.size, attr.holes) + S_BLKSIZE - 1) / S_BLKSIZE;
  out.rdev = static_cast<std::uint32_t>(attr.device);
  set_time(attr.mtime_ns, out.mtime, out.mtimensec);
  set_time(attr.ctime_ns, out.ctime, out.ctimensec);
  set_time(attr.atime_ns, out.atime, out.atimensec);
  return out;
}

/// All timeouts are 0.
std::optional<GateAnswer> entry_answer(const std::optional<Attr>& attr, const IdMap& ids) {
  if (!attr) return std::nullopt;
  fuse_entry_out out{};
  out.nodeid = attr->node;
  out.attr = raw_attributes(*attr, ids);
  return GateAnswer{0, raw_bytes(out)};
}

std::optional<GateAnswer> answer_replayer(const fuse_in_header& in, const char* body, Stage& stage, const IdMap& ids) {
  using enum ReplayOrder::Call;
  switch (in.opcode) {
    case FUSE_LOOKUP:
      if (body == probe_name()) return GateAnswer{kProbeErrno};
      return entry_answer(stage.lookup(in.nodeid, body), ids);
    case FUSE_GETATTR: {
      const auto attr = stage.getattr(in.nodeid);
      if (!attr) return std::nullopt;
      return GateAnswer{0, raw_bytes(fuse_attr_out{0, 0, 0, raw_attributes(*attr, ids)})};
    }
    case FUSE_GETXATTR:  // the kernel checks ACLs
      return Stage::is_prop(in.nodeid) ? std::optional(GateAnswer{ENODATA}) : std::nullopt;
    case FUSE_RELEASE:
      return std::nullopt;
    case FUSE_MKNOD:
    case FUSE_MKDIR: {
      const bool is_directory = in.opcode == FUSE_MKDIR;
      const char* name = body + (is_directory ? sizeof(fuse_mkdir_in) : sizeof(fuse_mknod_in));
      if (const int error = stage.perform(kMake, in.nodeid, name)) return GateAnswer{error};
      return entry_answer(stage.new_prop(is_directory), ids);
    }
    case FUSE_UNLINK:
    case FUSE_RMDIR:
      return GateAnswer{stage.perform(kRemove, in.nodeid, body)};
    case FUSE_RENAME:
      return GateAnswer{stage.perform(kMove, in.nodeid, body + sizeof(fuse_rename_in))};
    case FUSE_OPEN:
      return GateAnswer{0, raw_bytes(fuse_open_out{kReplayHandle, FOPEN_KEEP_CACHE | FOPEN_NOFLUSH, 0})};
    default:
      return GateAnswer{EPERM};
  }
}

}  // namespace

bool ReplayGate::operator()(std::span<char> request, int device) const {
  fuse_in_header in{};
  std::memcpy(&in, request.data(), sizeof in);
  if (!replayer.is(in.pid)) return false;
  char* body = request.data() + sizeof in;
  if (in.opcode == FUSE_SETATTR) {  // both have the same answer
    in.opcode = FUSE_GETATTR;
    std::memcpy(request.data(), &in, sizeof in);
    std::memset(body, 0, sizeof(fuse_getattr_in));
  }
  const std::lock_guard lock(strand);
  const auto answer = answer_replayer(in, body, stage, ids.now());
  if (!answer) return false;
  const auto size = static_cast<std::uint32_t>(sizeof(fuse_out_header) + answer->body.size());
  const auto reply = raw_bytes(fuse_out_header{size, -answer->error, in.unique}) + answer->body;
  (void)!::write(device, reply.data(), reply.size());  // fails only if the mount has ended
  return true;
}

}  // namespace kinfs::fs
