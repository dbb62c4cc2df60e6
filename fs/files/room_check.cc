#include "fs/files/room_check.h"

#include <algorithm>

#include "fs/format/keys.h"

namespace kinfs::fs {
namespace {

constexpr std::int64_t kAskForRoomMs = 1'000;
constexpr std::int64_t kAskForRoomAfterErrorMs = 30'000;  // a daemon that is away costs each time a wait

}  // namespace

Task<Result<Unit>> RoomCheck::admit(FilePtr file, std::uint64_t end, std::size_t bytes) {
  const auto size = std::max(end, file->size());
  const auto fits = [&] {
    if (!file->attached() || (usage_.others_have_room && !is_local(file->at().directory))) return true;
    // A full disk takes a row that shrinks.
    if (size <= kInlineBytes) return size < usage_.room_for_rows || (file->shown() && size < file->shown()->entry.size);
    return usage_.room_for_rows > 0 && admitted_bytes_ + bytes <= usage_.room_for_blocks;
  };
  // No write is refused by an old answer: a program may have made room just now.
  if (shared_.env.mono_ms() >= next_ask_ms_ || !fits()) {
    next_ask_ms_ = shared_.env.mono_ms() + kAskForRoomMs;
    const auto usage = co_await shared_.client.usage();
    if (!usage) next_ask_ms_ = shared_.env.mono_ms() + kAskForRoomAfterErrorMs;
    usage_ = usage.value_or(StoreUsage{});
    admitted_bytes_ = shared_.written_bytes;
  }
  if (!fits()) co_return fail(Errc::kNoSpace, "the disk of this host is full; free some space there");
  admitted_bytes_ += bytes;
  co_return Unit{};
}

}  // namespace kinfs::fs
