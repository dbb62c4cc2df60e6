// A piece is a letter, a length of 8 bytes, and so many bytes.
#include "fs/control/channel.h"

#include <sys/ioctl.h>

#include <cerrno>
#include <cstring>

#include "fs/control/write_proof.h"
#include "fs/past/control.h"
#include "storage/model/format.h"

namespace kinfs::fs {
namespace {

constexpr std::size_t kPieceBytes = 16'000;  // the number of an ioctl has 14 bits for the size
constexpr std::size_t kHeadBytes = 9;
constexpr std::size_t kLoadBytes = kPieceBytes - kHeadBytes;
constexpr std::size_t kMostBytesOfUser = 2 * kMostTextBytes;
constexpr unsigned kControlCommand = _IOC(_IOC_READ | _IOC_WRITE, 'k', 0xD0 + kFormatNumber, kPieceBytes);
constexpr char kMorePieces = '+', kLastPiece = '.', kAskForPiece = '?';

Bytes first_piece(ByteView message) {
  Bytes out(1, message.size() > kLoadBytes ? kMorePieces : kLastPiece);
  const auto load = message.substr(0, kLoadBytes);
  append_be64(out, load.size());
  return out.append(load);
}

ByteView load_of(ByteView piece) { return piece.substr(kHeadBytes, read_be64(piece, 1)); }

Result<Bytes> send_piece(int directory, Bytes piece) {
  piece.resize(kPieceBytes);
  if (::ioctl(directory, kControlCommand, piece.data()) == 0) return piece;
  if (errno != ENOTTY && errno != ENOSYS) return fail(Errc::kRefused, std::strerror(errno));
  const std::string words = "this folder is in no mount of kinfs, or in one of another release; in that case, ";
  return fail(Errc::kRefused, words + kFinishUpgrade);
}

constexpr std::pair<Errc, settle::Answer::Failure> kFailures[] = {{Errc::kUnavailable, settle::Answer::UNAVAILABLE},
                                                                  {Errc::kTimeout, settle::Answer::UNAVAILABLE},
                                                                  {Errc::kNotFound, settle::Answer::CHANGED},
                                                                  {Errc::kUnsupported, settle::Answer::UNSUPPORTED}};

settle::Answer answer_of(const Error& error) {
  settle::Answer out;
  out.set_text(error.text);
  out.set_failure(settle::Answer::REFUSED);
  for (const auto& [code, failure] : kFailures) {
    if (code == error.code) out.set_failure(failure);
  }
  return out;
}

}  // namespace

bool changes_anything(const settle::Request& request) {
  const auto& history = request.history();
  return request.has_decision() || request.has_rule() || request.has_patterns() || request.has_beside() ||
         request.has_file_rules() || request.has_ends_own_files() || !request.line().words().empty() ||
         history.forgets() || limits_of(history).changes() || history.has_create_snapshot() ||
         history.has_remove_snapshot() || history.dismisses_mass_changes() ||
         (request.has_restore() && (!request.restore().only_plans() || request.restore().plan() != 0));
}

Result<settle::Answer> call_mount(int directory, const settle::Request& request) {
  if (changes_anything(request)) {
    if (auto proven = prove_writable(directory); !proven) return pass(std::move(proven));
  }
  const auto asked = request.SerializeAsString();
  auto piece = send_piece(directory, first_piece(asked));
  for (auto at = kLoadBytes; piece && at < asked.size(); at += kLoadBytes) {
    piece = send_piece(directory, first_piece(ByteView(asked).substr(at)));
  }
  Bytes answered;
  for (; piece && piece->front() == kMorePieces; piece = send_piece(directory, Bytes(1, kAskForPiece))) {
    answered += load_of(*piece);
  }
  if (!piece) return pass(std::move(piece));
  settle::Answer answer;
  if (!answer.ParseFromString(answered.append(load_of(*piece)))) return corrupt("the mount's answer cannot be read");
  if (answer.failure() == settle::Answer::NONE) return answer;
  for (const auto& [code, failure] : kFailures) {
    if (failure == answer.failure()) return fail(code, answer.text());
  }
  return fail(Errc::kRefused, answer.text());
}

bool is_control_call(unsigned command, std::size_t bytes) { return command == kControlCommand && bytes == kPieceBytes; }

Bytes ControlChannel::next_piece(std::uint64_t handle) {
  auto& transfer = transfers_[handle];
  auto piece = first_piece(ByteView(transfer.answer).substr(transfer.sent));
  transfer.sent += kLoadBytes;
  if (piece.front() == kLastPiece) close(handle);
  return piece;
}

Task<Result<Bytes>> ControlChannel::exchange(std::uint64_t handle, std::uint32_t uid, Bytes piece, Serve serve) {
  // A descriptor may have been passed on to another user.
  if (transfers_[handle].uid != uid) transfers_[handle] = Transfer{uid};
  if (piece.front() == kAskForPiece) co_return next_piece(handle);
  std::size_t held = 0;
  for (const auto& [number, other] : transfers_)
    held += other.uid == uid ? other.request.size() + other.answer.size() : 0;
  if (held > kMostBytesOfUser) {
    close(handle);
    co_return fail(Errc::kTooLarge, "the mount is busy; try again in a moment");
  }
  transfers_[handle].request += load_of(piece);
  if (piece.front() == kMorePieces) co_return Bytes();
  settle::Request request;
  const bool is_request = piece.front() == kLastPiece && request.ParseFromString(transfers_[handle].request);
  Bytes().swap(transfers_[handle].request);
  if (!is_request) co_return fail(Errc::kInvalid, "a malformed request");
  const auto answer = co_await serve(std::move(request));
  if (!transfers_.contains(handle)) co_return fail(Errc::kCancelled, "the command has ended");
  transfers_[handle] =
      Transfer{uid, {}, answer ? answer->SerializeAsString() : answer_of(answer.error()).SerializeAsString()};
  co_return next_piece(handle);
}

}  // namespace kinfs::fs
