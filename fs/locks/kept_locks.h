// The part of a file's locks that outlives the process of a mount (fs/mount/guardian.h).
#pragma once

#include <cstdint>
#include <optional>

#include "fs/format/entry.h"
#include "fs/locks/lock_table.h"

namespace kinfs::fs {

struct KeptLocks {
  FileId file_id{};
  DirectoryId directory{};
  std::uint64_t holder = 0;  // see LockCall; 0: other hosts are never told of these locks
  LockTable table;
};

/// Returns no bytes if there are no locks. Only a process of the same program reads the result.
Bytes encode_locks(const KeptLocks& locks);
/// Returns nullopt if `bytes` have a length that no locks have.
std::optional<KeptLocks> decode_locks(ByteView bytes);

}  // namespace kinfs::fs
