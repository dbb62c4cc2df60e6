#include "cluster/core/block_sender.h"

#include <algorithm>

#include "cluster/core/core.h"

namespace kinfs::cluster {
namespace {
constexpr std::uint64_t kLongQueueHints = 128;
constexpr std::int64_t kQueueMovesMs = 3000;  // after it has become shorter
constexpr std::int64_t kMostLeftToHintsMs = 600'000;
}  // namespace

bool BlockSender::uses_patches() const { return core_.dots.level() >= FormatLevel::kComplete; }

Result<WriteBlock> BlockSender::stored(const BlockKey& key) {
  WriteBlock out{key};
  if (unreadable_.erase(key) == 0) out.patch = core_.store.patch_of(key);
  if (out.patch) return out;
  auto bytes = core_.store.read_block(key, {});
  if (!bytes) return pass(std::move(bytes));
  out.bytes = std::move(*bytes);
  return out;
}

void BlockSender::sends(std::uint64_t id, NodeId to, std::uint32_t ttl_ms, WriteBlock& write) {
  if (!write.patch) return;
  Sent sent{write, core_.now.mono_ms + ttl_ms};
  sent.whole.patch = nullptr;
  sent_.insert_or_assign({to, id}, std::move(sent));
  write.bytes = nullptr;
}

void BlockSender::confirmed(std::uint64_t id, NodeId from) {
  const auto sent = sent_.extract({from, id});
  if (sent && sent.mapped().state == State::kWholeSent) send_refused(from);
}

bool BlockSender::refused(std::uint64_t id, NodeId from, const Error& error) {
  const auto it = sent_.find({from, id});
  if (it == sent_.end() || core_.bug(PlantedBug::kOnlyPatch)) return false;
  auto& sent = it->second;
  const bool is_about_patch = error.code == Errc::kNotFound || error.code == Errc::kInvalid;
  const bool is_wanted = is_about_patch && sent.state != State::kWholeSent;
  if (is_wanted && !sent.whole.bytes) {
    sent.whole.bytes = core_.store.read_block(sent.whole.key, {}).value_or(nullptr);
    if (!sent.whole.bytes) unreadable_.insert(sent.whole.key);
  }
  const bool goes_again = is_wanted && sent.whole.bytes;
  sent.state = State::kRefused;
  if (!goes_again) sent_.erase(it);
  send_refused(from);
  return goes_again;
}

void BlockSender::send_refused(NodeId to) {
  const auto first = sent_.lower_bound({to, 0}), end = sent_.upper_bound({to, ~0ull});
  const auto is_whole = [](const auto& entry) { return entry.second.state == State::kWholeSent; };
  if (core_.is_far(to) && std::any_of(first, end, is_whole)) return;
  for (auto it = first; it != end; ++it) {
    auto& sent = it->second;
    if (sent.state != State::kRefused) continue;
    sent.state = State::kWholeSent;
    core_.send(core_.new_id(), to, it->first.second, core_.patience_ms(to), sent.whole);
    sent.deadline_ms = core_.now.mono_ms + core_.patience_ms(to);
    if (core_.is_far(to)) return;
  }
}

bool BlockSender::is_left_to_hints(const BlockKey& key) const {
  const auto now_ms = core_.now.mono_ms;
  return now_ms < moves_until_ms_ && now_ms - moves_since_ms_ < kMostLeftToHintsMs &&
         !core_.placement.history().changing() && core_.store.patch_of(key) != nullptr;
}

void BlockSender::tick() {
  auto queued = core_.peers.owed_to_near_hosts();
  for (const auto target : core_.store.hint_targets()) queued += core_.store.hint_count(target);
  if (queued < std::exchange(queued_, queued) && queued >= kLongQueueHints) {
    if (core_.now.mono_ms >= moves_until_ms_) moves_since_ms_ = core_.now.mono_ms;
    moves_until_ms_ = core_.now.mono_ms + kQueueMovesMs;
  }
  std::erase_if(sent_, [this](const auto& entry) { return entry.second.deadline_ms <= core_.now.mono_ms; });
}

}  // namespace kinfs::cluster
