#include "daemon/host/past/peers.h"

#include <algorithm>

namespace kinfs::daemon {
namespace {

constexpr std::uint64_t kIdsOfOneStart = 1'000'000;  // ids that lie further apart are of different starts

bool is_much_the_same(const PastRoom& a, const PastRoom& b) {
  const auto is_close = [](std::uint64_t x, std::uint64_t y) { return std::max(x, y) - std::min(x, y) <= x / 16; };
  // On a tight disk, the other histories must follow each version that this one gives up.
  constexpr std::uint64_t kTightBytes = 64 << 20;
  const bool has_moved =
      a.block_bytes != b.block_bytes || std::max(a.bytes, b.bytes) - std::min(a.bytes, b.bytes) > kTightBytes;
  if (a.is_tight() != b.is_tight() || (a.is_tight() && has_moved)) return false;
  // The shortage of a large disk changes its room by less than that, and may decide which host has the most.
  return is_close(a.bytes, b.bytes) && is_close(a.full_bytes, b.full_bytes) && is_close(a.block_bytes, b.block_bytes) &&
         (a.bytes < a.block_bytes) == (b.bytes < b.block_bytes) && a.term == b.term;
}

}  // namespace

void PastPeers::set(const std::vector<PastPeer>& peers, bool is_near) {
  is_near_ = is_near;
  auto before = std::exchange(others_, {});
  for (const auto& peer : peers) {
    auto& other = others_[peer.id] = std::move(before[peer.id]);
    if (peer.is_up && !other.peer.is_up) {
      other.told.reset();
      other.silent_until_ms = 0;
    }
    if (peer.heard_ms != other.peer.heard_ms && is_near && peer.is_near) other.silent_until_ms = 0;
    other.has_answered &= !peer.is_up;
    other.peer = peer;
  }
}

std::vector<std::string> PastPeers::names() const {
  std::vector<std::string> out;
  for (const auto& [id, other] : others_) {
    if (!other.peer.name.empty()) out.push_back(other.peer.name);
  }
  return out;
}

void PastPeers::ask(const fs::PastQuestion& question, std::int64_t now_ms, Respond<fs::AnyPastCall> reply) {
  for (const auto& [id, other] : others_) {
    if (other.peer.name == question.host && (other.peer.is_up || other.has_answered) && now_ms >= other.silent_until_ms)
      return send<fs::AnyPastCall>(id, question, now_ms, std::move(reply));
  }
  reply(fail(Errc::kUnavailable, question.host + " does not answer"));
}

template <Endpoint E>
void PastPeers::send(NodeId to, const fs::PastQuestion& question, std::int64_t now_ms, Respond<E> reply) {
  auto done = [this, to, asked_ms = now_ms, reply = std::move(reply)](const auto& answer) {
    auto& other = others_[to];
    other.has_answered = answer.has_value();
    if (answer) return reply(*answer);
    const auto& peer = other.peer;
    if (is_near_ && peer.is_near && peer.is_up && peer.heard_ms >= asked_ms + kRepeatMs)
      return reply(
          fail(Errc::kTimeout, peer.name + " is too slow to tell its history; try again, or stop kinfsd there"));
    if (peer.is_up) other.silent_until_ms = asked_ms + kAnswerMs + kRepeatMs;
    reply(fail(Errc::kUnavailable, peer.name + " does not answer"));
  };
  calls_.call<E>(to, question, kAnswerMs, std::move(done));
}

void PastPeers::tell_room(const PastRoom& room, std::int64_t now_ms) {
  for (auto& [id, other] : others_) {
    if (!other.peer.is_up || now_ms < other.silent_until_ms || other.is_being_told) continue;
    if (other.told && is_much_the_same(room, *other.told)) continue;
    other.told = room;
    other.is_being_told = true;
    const auto take = [this, to = id, known_id = other.room_id](const Result<PastRoom>& answer) {
      auto& asked = others_[to];
      asked.is_being_told = false;
      if (answer && asked.room_id == known_id) asked.room = *answer;
      if (!answer && (answer.error().code == Errc::kUnavailable || answer.error().code == Errc::kTimeout))
        asked.told.reset();
    };
    send<fs::PastRoomCall>(id, {.room = room}, now_ms, take);
  }
}

PastRoom PastPeers::swap_rooms(NodeId from, std::uint64_t id, const PastRoom& told, const PastRoom& own) {
  auto& other = others_[from];
  if (id > other.room_id || other.room_id - id >= kIdsOfOneStart) {
    other.room_id = id;
    other.room = told;
  }
  if (other.told && !is_much_the_same(own, *other.told)) other.told.reset();  // the answer may arrive or not
  return own;
}

std::vector<PastOwner> PastPeers::near_hosts() const {
  std::vector<PastOwner> out;
  for (const auto& [id, other] : others_) {
    if (other.peer.is_near) out.push_back({id, other.room, other.peer.is_up, other.peer.is_full});
  }
  return out;
}

}  // namespace kinfs::daemon
