#include "fs/mount/raw_requests.h"

#include <linux/fuse.h>
#include <unistd.h>

#include <algorithm>
#include <cstring>

namespace kinfs::fs {
namespace {

constexpr std::uint32_t kMinorVersion = 33;  // the first with FUSE_HANDLE_KILLPRIV_V2
constexpr std::uint16_t kMaxBackground = 64;
// These stay off:
//  - AUTO_INVAL_DATA: an open adopts remote sizes and times, and drops the pages itself;
//  - CACHE_SYMLINKS: the targets of links would be kept for ever;
//  - WRITEBACK_CACHE: writes must come here at once;
//  - ASYNC_DIO: at the end of a file, each part of a large direct write begins where the one before has ended.
constexpr std::uint32_t kWanted = FUSE_ASYNC_READ | FUSE_BIG_WRITES | FUSE_MAX_PAGES | FUSE_PARALLEL_DIROPS |
                                  FUSE_DO_READDIRPLUS | FUSE_READDIRPLUS_AUTO | FUSE_ATOMIC_O_TRUNC | FUSE_POSIX_ACL |
                                  FUSE_DONT_MASK | FUSE_HANDLE_KILLPRIV_V2 | FUSE_POSIX_LOCKS | FUSE_FLOCK_LOCKS |
                                  FUSE_EXPORT_SUPPORT;

template <class Header, class Body>
struct Message {
  Header header;
  Body body;
  Bytes bytes() const { return {reinterpret_cast<const char*>(this), sizeof *this}; }
};

/// Fields that an older kernel does not send are zero.
template <class Body>
Message<fuse_in_header, Body> read_as(ByteView request) {
  Message<fuse_in_header, Body> out{};
  std::memcpy(&out, request.data(), std::min(sizeof out, request.size()));
  return out;
}

}  // namespace

Bytes reply_to_init(ByteView request) {
  const auto in = read_as<fuse_init_in>(request);
  if (in.header.opcode != FUSE_INIT) return {};
  Message<fuse_out_header, fuse_init_out> out{};
  out.header.len = sizeof out;
  out.header.unique = in.header.unique;
  out.body.major = FUSE_KERNEL_VERSION;
  out.body.minor = kMinorVersion;
  out.body.flags = in.body.flags & kWanted;
  out.body.max_readahead = out.body.max_write = kMaxTransfer;
  out.body.max_pages = static_cast<std::uint16_t>(kMaxTransfer / static_cast<std::uint32_t>(::getpagesize()));
  out.body.max_background = kMaxBackground;
  out.body.congestion_threshold = kMaxBackground * 3 / 4;
  out.body.time_gran = 1;
  return out.bytes();
}

Bytes init_for_libfuse() {
  Message<fuse_in_header, fuse_init_in> out{};
  out.header.len = sizeof out;
  out.header.opcode = FUSE_INIT;
  out.header.unique = ~std::uint64_t{1};  // the numbers of requests are even
  out.body.major = FUSE_KERNEL_VERSION;
  out.body.minor = kMinorVersion;
  out.body.max_readahead = kMaxTransfer;
  out.body.flags = kWanted;
  return out.bytes();
}

bool clears_set_id(ByteView request) {
  switch (read_as<char>(request).header.opcode) {
    case FUSE_WRITE:
      return (read_as<fuse_write_in>(request).body.write_flags & FUSE_WRITE_KILL_SUIDGID) != 0;
    case FUSE_OPEN:
      return (read_as<fuse_open_in>(request).body.open_flags & FUSE_OPEN_KILL_SUIDGID) != 0;
    case FUSE_CREATE:
      return (read_as<fuse_create_in>(request).body.open_flags & FUSE_OPEN_KILL_SUIDGID) != 0;
    case FUSE_FALLOCATE:  // it has no such flag
      return read_as<char>(request).header.uid != 0;
    case FUSE_SETATTR: {
      // For fallocate(2), and for chown(2) that changes nobody, the kernel sends a request that sets nothing.
      const auto valid = read_as<fuse_setattr_in>(request).body.valid;
      return valid == 0 || (valid & FATTR_KILL_SUIDGID) != 0;
    }
    default:
      return false;
  }
}

}  // namespace kinfs::fs
