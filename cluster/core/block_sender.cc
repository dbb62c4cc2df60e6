#include "cluster/core/block_sender.h"

#include <algorithm>

#include "cluster/core/core.h"

namespace kinfs::cluster {
namespace {
constexpr std::uint64_t kLongQueueHints = 128;
constexpr std::int64_t kQueueMovesMs = 3000;  // after it has become shorter
constexpr std::int64_t kFarQueueMovesMs = 30'000;  // a roaming host hears of the queues at home only now and then
constexpr std::int64_t kMostLeftToHintsMs = 600'000;
constexpr std::uint64_t kDeltasOfRound = 8;
constexpr std::uint32_t kMissesBeforePause = 4, kBlocksOfPause = 16;
}  // namespace

bool BlockSender::uses_patches() const { return core_.dots.level() >= FormatLevel::kComplete; }

Result<WriteBlock> BlockSender::stored(const BlockKey& key, NodeId to) {
  WriteBlock out{key};
  if (unreadable_.erase(key) == 0) out.patch = core_.store.patch_of(key);
  if (out.patch) return out;
  auto bytes = core_.store.read_block(key, {});
  if (!bytes) return pass(std::move(bytes));
  if (tries_delta(to)) {
    out.patch = delta_of(key, **bytes, {core_.put_at(key), /*finds_shifted=*/core_.is_far(to), /*may_repeat=*/true});
  }
  out.is_delta = out.patch != nullptr;
  if (!out.is_delta) out.bytes = std::move(*bytes);
  return out;
}

SharedBytes BlockSender::delta_of_new(const BlockKey& key, ByteView bytes) {
  if (core_.dots.level() < FormatLevel::kWriters) return nullptr;
  return delta_of(key, bytes, {core_.age_ms() + 1, /*finds_shifted=*/false, /*may_repeat=*/true});
}

void BlockSender::shorten(WriteBlock& write, NodeId to) {
  if (!core_.is_far(to) || !tries_delta(to)) return;
  write.patch = delta_of(write.key, *write.bytes, {core_.put_at(write.key), /*finds_shifted=*/true});
  write.is_delta = write.patch != nullptr;
}

SharedBytes BlockSender::delta_of(const BlockKey& key, ByteView bytes, DeltaSearch search) {
  auto delta = make_delta(core_.store, key, bytes, search);
  if (std::exchange(round_, core_.round()) != core_.round()) deltas_of_round_ = 0;
  deltas_of_round_ += delta && !is_plain_reference(*delta);
  return delta;
}

bool BlockSender::is_busy() const { return round_ == core_.round() && deltas_of_round_ >= kDeltasOfRound; }

bool BlockSender::tries_delta(NodeId receiver) {
  const auto it = misses_.find(receiver);
  if (it == misses_.end() || it->second.pause == 0) return core_.dots.level() >= FormatLevel::kWriters;
  --it->second.pause;
  return false;
}

void BlockSender::missed(NodeId receiver) {
  auto& misses = misses_[receiver];
  if (++misses.count >= kMissesBeforePause) misses.pause = kBlocksOfPause;
}

ReadBlock BlockSender::request(BlockKey key, NodeId from, bool with_age) {
  return {std::move(key), with_age, core_.is_far(from) && tries_delta(core_.config.self)};
}

ReadBlockReply BlockSender::answer(const ReadBlock& read, SharedBytes bytes) {
  ReadBlockReply out{std::move(bytes), read.with_age ? core_.age_of(read.key) : 0};
  if (!read.takes_delta) return out;
  if (auto delta = delta_of(read.key, *out.bytes, {core_.put_at(read.key), /*finds_shifted=*/true})) {
    out.bytes = std::move(delta);
    out.delta_of = read.key;
  }
  return out;
}

bool BlockSender::unpack(ReadBlockReply& reply) {
  if (!reply.delta_of || !reply.bytes) return true;
  reply.bytes = apply_delta(core_.store, *reply.delta_of, *reply.bytes).value_or(nullptr);
  if (reply.bytes) {
    misses_.erase(core_.config.self);
  } else {
    missed(core_.config.self);
  }
  return reply.bytes || core_.bug(PlantedBug::kOnlyDelta);
}

void BlockSender::sends(std::uint64_t id, NodeId to, std::uint32_t ttl_ms, WriteBlock& write) {
  if (write.is_delta && write.bytes && !tries_delta(to)) {  // one delta may have been made for several hosts
    write.patch = nullptr;
    write.is_delta = false;
  }
  if (!write.patch) return;
  Sent sent{write, core_.now.mono_ms + ttl_ms, write.is_delta};
  sent.whole.patch = nullptr;
  sent.whole.is_delta = false;
  sent_.insert_or_assign({to, id}, std::move(sent));
  write.bytes = nullptr;
}

void BlockSender::confirmed(std::uint64_t id, NodeId from) {
  const auto sent = sent_.extract({from, id});
  if (!sent) return;
  if (sent.mapped().state == State::kWholeSent) send_refused(from);
  if (sent.mapped().state == State::kPatchSent && sent.mapped().is_delta) misses_.erase(from);
}

bool BlockSender::refused(std::uint64_t id, NodeId from, const Error& error) {
  const auto it = sent_.find({from, id});
  if (it == sent_.end() || core_.bug(PlantedBug::kOnlyPatch)) return false;
  auto& sent = it->second;
  const bool is_about_patch = error.code == Errc::kNotFound || error.code == Errc::kInvalid;
  const bool is_wanted = is_about_patch && sent.state != State::kWholeSent;
  if (is_wanted && sent.is_delta) missed(from);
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
         !core_.placement.history().changing() && (core_.roams() || core_.store.patch_of(key) != nullptr);
}

void BlockSender::tick() {
  auto queued = core_.peers.owed_to_near_hosts();
  for (const auto target : core_.store.hint_targets()) queued += core_.store.hint_count(target);
  if (queued < std::exchange(queued_, queued) && queued >= kLongQueueHints) {
    if (core_.now.mono_ms >= moves_until_ms_) moves_since_ms_ = core_.now.mono_ms;
    moves_until_ms_ = core_.now.mono_ms + (core_.roams() ? kFarQueueMovesMs : kQueueMovesMs);
  }
  std::erase_if(sent_, [this](const auto& entry) { return entry.second.deadline_ms <= core_.now.mono_ms; });
}

}  // namespace kinfs::cluster
