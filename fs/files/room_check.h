// Lets a write wait for disk space, and refuses one that the daemon could not store.
//
// A write only changes memory, and a put follows at the close. But shells and many programs ignore an error of
// close(2), so the bytes would seem saved until the mount ends. Therefore the mount asks its daemon for the room that
// is left, at most once a second, and only while programs write. A disk that fills within that second still fails the
// close.
//
// Shortly before the room ends, the write waits while the daemon makes more. It waits here, and not at the put of a
// block, because all later calls of the mount would queue behind a put that is refused for now.
//
// Threading: inside the strand.
#pragma once

#include <cstdint>
#include <functional>
#include <memory>

#include "fs/files/open_file.h"

namespace kinfs::fs {

class RoomCheck {
 public:
  /// Sends a SpaceCall with these arguments to the own daemon.
  using AskForSpace = std::function<Task<Result<Bytes>>(std::vector<Bytes> arguments)>;
  explicit RoomCheck(Shared& shared) : shared_(shared) {}
  /// Without this, no write waits and each overwrite is allowed.
  void ask_by(AskForSpace ask);

  /// Call it before `bytes` are written to `file`, which then reaches up to `end` at least. May wait for minutes. Fails
  /// with kNoSpace. If the daemon does not answer, the write is allowed.
  Task<Result<Unit>> admit(FilePtr file, std::uint64_t end, std::size_t bytes);
  /// Whether a change that replaces most of this version must call admit_overwrite() first.
  bool checks_overwrite_of(const RowId& at, const Entry& old) const;
  /// Fails with kNoSpace if the history protects many overwritten files, and has no space for `old` too.
  /// Waits for the daemon only near that limit.
  Task<Result<Unit>> admit_overwrite(RowId at, const Entry& old) {
    return admit_overwrite_of(std::move(at), used_bytes(old.size, old.holes));
  }

 private:
  struct Daemon;
  Task<Unit> measure();
  Task<Result<Unit>> admit_overwrite_of(RowId at, std::uint64_t bytes);
  /// Whether the write leaves `slack_bytes` of the room.
  bool fits(const OpenFile& file, std::uint64_t size, std::size_t bytes, std::uint64_t slack_bytes) const;

  Shared& shared_;
  std::shared_ptr<Daemon> daemon_;
  std::uint64_t room_for_rows_ = UINT64_MAX, room_for_blocks_ = UINT64_MAX, slack_bytes_ = 0;
  bool others_have_room_ = false;
  std::int64_t next_ask_ms_ = 0;
  std::int64_t next_wait_ms_ = 0;     // until then, a write that fits without the slack asks for no space
  std::uint64_t admitted_bytes_ = 0;  // that the room does not count yet
};

}  // namespace kinfs::fs
