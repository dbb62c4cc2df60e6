// Refuses a write that the daemon could not store.
//
// A write only changes memory, and a put follows at the close. But shells and many programs ignore an error of
// close(2), so the bytes would seem saved until the mount ends. Therefore the mount asks its daemon for the room that
// is left, at most once a second, and only while programs write. A disk that fills within that second still fails the
// close.
//
// Threading: inside the strand.
#pragma once

#include <cstdint>

#include "fs/files/open_file.h"

namespace kinfs::fs {

class RoomCheck {
 public:
  explicit RoomCheck(Shared& shared) : shared_(shared) {}

  /// Call it before `bytes` are written to `file`, which then reaches up to `end` at least. Fails with kNoSpace. If the
  /// daemon does not answer, the write is allowed.
  Task<Result<Unit>> admit(FilePtr file, std::uint64_t end, std::size_t bytes);

 private:
  Shared& shared_;
  StoreUsage usage_;
  std::int64_t next_ask_ms_ = 0;
  std::uint64_t admitted_bytes_ = 0;  // that `usage_` does not count yet
};

}  // namespace kinfs::fs
