// The arguments and results of Filesystem's calls.
#pragma once

#include <cstdint>
#include <functional>
#include <optional>
#include <string>

#include "fs/format/entry.h"

namespace kinfs::fs {

struct Attr {
  std::uint64_t node = 0;
  FileType type = FileType::kRegular;
  std::uint32_t mode = 0;  // permission bits
  std::uint32_t uid = 0, gid = 0;
  std::uint32_t links = 1;
  std::uint64_t size = 0;
  std::int64_t mtime_ns = 0, ctime_ns = 0, atime_ns = 0;
  std::uint32_t valid_ms = 0;  // how long the kernel may keep these attributes
  EventId version{};           // of a file: the version with this size; zero: none yet
  std::uint64_t holes = 0, device = 0;  // see Entry
  std::uint64_t rights = 0;             // of a directory: a hash of its mode, owner, group and ACL
  std::uint64_t inode = 0;              // st_ino; 0: the same as `node`
};

/// The answer to a lookup. If attr.node is 0, the name does not exist now; the kernel must not remember that
/// (valid_ms is 0).
struct Found {
  Attr attr;
  std::uint32_t valid_ms = 0;  // how long the kernel may keep the name
};

/// The fields that setattr changes; empty ones stay as they are.
struct Change {
  std::optional<std::uint32_t> mode, uid, gid;
  std::optional<std::uint64_t> size;
  std::optional<std::int64_t> mtime_ns, atime_ns;
  std::optional<Bytes> acl;                                   // comes with a mode
  Xattrs xattrs;                                              // to set or to remove
  std::vector<std::pair<LocalRule, bool>> local_rules = {};   // of a directory, and whether each is to hold
};

/// The arguments of setxattr(2) and removexattr(2).
struct XattrChange {
  std::string name;
  std::optional<Bytes> value;  // nullopt: it is to be removed
  bool must_be_new = false, must_be_there = false;
};

/// The arguments of fallocate(2).
struct Allocation {
  std::uint64_t from = 0, to = 0;
  bool zeroes = false;
  bool keeps_size = false;
};

struct OpenFlags {
  bool read = false;
  bool write = false;
  bool truncate = false;
  bool exclusive = false;  // of create
  bool append = false;     // the same
  bool has_made = false;   // the call has just made the file
};

struct Opened {
  std::uint64_t handle = 0;
  bool keep_cache = false;  // the kernel's pages of this node belong to this version
  bool other_size = false;  // the kernel may know the size of another version, and would not read beyond it
};

struct Created {
  Found found;
  Opened opened;
};

struct RenameFlags {
  bool no_replace = false;
  bool exchange = false;
};

/// One name of a listing. `node` and `type` are always set. Listings with attributes also fill `found`, unless the
/// attributes cannot be had.
struct Listed {
  std::string name;
  std::uint64_t cookie = 0;  // where the listing continues after this name
  std::uint64_t node = 0;
  FileType type = FileType::kRegular;
  std::optional<Found> found;  // with a lookup counted
};

/// A name that leads to another file than the kernel knows; `parent` is the node id of its directory.
struct StaleName {
  std::uint64_t parent = 0;
  std::string name;
};

/// The kernel's memory of names and attributes. No call may wait for a request of the kernel.
class KernelCache {
 public:
  virtual ~KernelCache() = default;
  /// Returns false if the kernel does not know `node`: an answer that brings it may be on its way.
  virtual bool drop_attributes(std::uint64_t node) = 0;
  /// The kernel drops the name soon.
  virtual void drop_name(StaleName name) = 0;
};

}  // namespace kinfs::fs
