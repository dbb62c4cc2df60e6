#include "fs/files/room_check.h"

#include <algorithm>

#include "fs/format/keys.h"
#include "fs/format/space_call.h"
#include "storage/disk/disk_room.h"

namespace kinfs::fs {
namespace {

constexpr std::int64_t kAskForRoomMs = 1'000;
constexpr std::int64_t kAskForRoomAfterErrorMs = 30'000;  // a daemon that is away costs each time a wait
constexpr int kMostTakenSpaces = 100;                     // that a daemon has made, and other writers have taken

}  // namespace

struct RoomCheck::Daemon {
  AskForSpace ask;
  std::uint64_t overwrite_bytes = UINT64_MAX;  // see SpaceResponse
  std::uint64_t overwritten_bytes = 0;         // ever
  std::int64_t next_overwrite_ask_ms = 0;

  Task<Result<SpaceResponse>> call(SpaceRequest request) const {
    auto arguments = SpaceCall::encode_request(request);
    const auto answer = co_await ask(std::move(arguments));
    co_return answer.and_then(SpaceCall::decode_response);
  }
  /// Returns whether the overwrite is allowed.
  static Task<bool> ask_for_overwrite(std::shared_ptr<Daemon> self, SpaceRequest request) {
    const auto before = self->overwritten_bytes;
    const auto answer = co_await self->call(std::move(request));
    const auto response = answer.value_or(SpaceResponse());
    const auto meanwhile = self->overwritten_bytes - before;
    self->overwrite_bytes = response.overwrite_bytes - std::min(response.overwrite_bytes, meanwhile);
    co_return response.space != SpaceResponse::Space::kNone;
  }
};

void RoomCheck::ask_by(AskForSpace ask) { daemon_ = std::make_shared<Daemon>(Daemon{std::move(ask)}); }

Task<Unit> RoomCheck::measure() {
  next_ask_ms_ = shared_.env.mono_ms() + kAskForRoomMs;
  const auto answer = co_await shared_.client.usage();
  if (!answer) next_ask_ms_ = shared_.env.mono_ms() + kAskForRoomAfterErrorMs;
  const auto usage = answer.value_or(StoreUsage{});
  room_for_rows_ = usage.room_for_rows;
  room_for_blocks_ = usage.room_for_blocks;
  others_have_room_ = usage.others_have_room;
  slack_bytes_ = slack_of(usage.total_bytes);
  admitted_bytes_ = shared_.written_bytes;
  co_return Unit{};
}

bool RoomCheck::fits(const OpenFile& file, std::uint64_t size, std::size_t bytes, std::uint64_t slack_bytes) const {
  if (!file.attached() || (others_have_room_ && !is_local(file.at().directory))) return true;
  // A full disk takes a row that shrinks.
  if (size <= kInlineBytes)
    return size + slack_bytes < room_for_rows_ || (file.shown() && size < file.shown()->entry.size);
  return room_for_rows_ > 0 && admitted_bytes_ + bytes + slack_bytes <= room_for_blocks_;
}

Task<Result<Unit>> RoomCheck::admit(FilePtr file, std::uint64_t end, std::size_t bytes) {
  const auto size = std::max(end, file->size());
  const auto wants_space = [&] {
    const bool keeps_slack = daemon_ && shared_.env.mono_ms() >= next_wait_ms_;
    return !fits(*file, size, bytes, keeps_slack ? slack_bytes_ : 0);
  };
  // No write is refused by an old answer: a program may have made room just now.
  if (shared_.env.mono_ms() >= next_ask_ms_ || wants_space()) co_await measure();
  for (int taken = 0; daemon_ && wants_space() && taken < kMostTakenSpaces;) {
    const SpaceRequest request{.bytes = admitted_bytes_ + bytes, .file_bytes = size};
    const auto answer = co_await daemon_->call(request);
    co_await measure();
    if (!answer || answer->space == SpaceResponse::Space::kNone) {
      next_wait_ms_ = shared_.env.mono_ms() + (answer ? kAskForRoomMs : kAskForRoomAfterErrorMs);
      break;
    }
    taken += answer->space == SpaceResponse::Space::kThere ? 1 : 0;
  }
  if (!fits(*file, size, bytes, 0))
    co_return fail(Errc::kNoSpace, "the disk of this host is full; free some space there");
  admitted_bytes_ += bytes;
  co_return Unit{};
}

bool RoomCheck::checks_overwrite_of(const RowId& at, const Entry& old) const {
  return daemon_ && old.type == FileType::kRegular && old.root && !is_local(at.directory);
}

Task<Result<Unit>> RoomCheck::admit_overwrite_of(RowId at, std::uint64_t bytes) {
  const SpaceRequest request{SpaceRequest::Verb::kOverwrite, 0, bytes, {at.directory, at.name}};
  if (bytes > daemon_->overwrite_bytes) {
    const bool is_allowed = co_await Daemon::ask_for_overwrite(daemon_, request);
    if (!is_allowed) co_return fail(Errc::kNoSpace, "the history protects many overwritten files; see `kinfs status`");
  } else if (shared_.env.mono_ms() >= daemon_->next_overwrite_ask_ms) {
    daemon_->next_overwrite_ask_ms = shared_.env.mono_ms() + kAskForRoomMs;
    spawn(Daemon::ask_for_overwrite(daemon_, request), [](bool /*is_allowed*/) {});
  }
  daemon_->overwritten_bytes += bytes;
  daemon_->overwrite_bytes -= std::min(daemon_->overwrite_bytes, bytes);
  co_return Unit{};
}

}  // namespace kinfs::fs
