#include "cluster/core/network/block_sender.h"

#include <algorithm>

#include "storage/model/block_patch.h"

namespace kinfs::cluster {
namespace {
constexpr std::uint64_t kLongQueueHints = 128;
constexpr std::uint64_t kQueuedMs = 1000;
constexpr std::int64_t kQueueMovesMs = 3000;  // after it has become shorter
constexpr std::int64_t kFarQueueMovesMs = 30'000;  // a roaming host hears of the queues at home only now and then
constexpr std::int64_t kMostLeftToHintsMs = 600'000;
constexpr std::uint64_t kDeltasOfRound = 8;
constexpr std::uint32_t kMissesBeforePause = 4, kBlocksOfPause = 16;
}  // namespace

Result<WriteBlock> BlockSender::stored(const BlockKey& key, NodeId to, Order order, const BlockFilter& is_unsent) {
  WriteBlock out{key};
  const bool is_in_order = order == Order::kAsPut;
  if (unreadable_.erase(key) == 0 && is_in_order) out.patch = disk_.store.patch_of(key);
  if (out.patch && is_unsent) {
    if (const auto patch = BlockPatch::parse(*out.patch); patch && is_unsent(patch->base_of(key))) out.patch = nullptr;
  }
  if (out.patch) return out;
  auto bytes = is_in_order ? disk_.store.read_block(key, {}) : disk_.store.get_block(key);
  if (!bytes) return pass(std::move(bytes));
  if ((is_in_order || ring_.is_far(to)) && tries_delta(to)) {
    out.patch = delta_of(
        key, **bytes, {disk_.put_at(key), /*finds_shifted=*/ring_.is_far(to), /*may_repeat=*/is_in_order, is_unsent});
  }
  out.is_delta = out.patch != nullptr;
  if (!out.is_delta) out.bytes = std::move(*bytes);
  return out;
}

SharedBytes BlockSender::delta_of_new(const BlockKey& key, ByteView bytes) {
  return delta_of(key, bytes, {disk_.age_ms() + 1, /*finds_shifted=*/false, /*may_repeat=*/true});
}

SharedBytes BlockSender::delta_of(const BlockKey& key, ByteView bytes, const DeltaSearch& search) {
  auto delta = make_delta(disk_.store, key, bytes, search);
  if (std::exchange(round_, run_.round()) != run_.round()) deltas_of_round_ = 0;
  deltas_of_round_ += delta && !is_plain_reference(*delta);
  return delta;
}

bool BlockSender::is_busy() const { return round_ == run_.round() && deltas_of_round_ >= kDeltasOfRound; }

bool BlockSender::tries_delta(NodeId receiver) {
  const auto it = misses_.find(receiver);
  if (it == misses_.end() || it->second.pause == 0) return true;
  --it->second.pause;
  return false;
}

void BlockSender::missed(NodeId receiver) {
  auto& misses = misses_[receiver];
  if (++misses.count >= kMissesBeforePause) misses.pause = kBlocksOfPause;
}

void BlockSender::fetch(OpenCalls& open, NodeId from, ReadBlock read, const CallTerms& terms,
                        const std::function<void(const Fetched&)>& receiver) {
  read.takes_delta = ring_.is_far(from) && tries_delta(run_.config.self);
  ask_for(open, from, read, terms, receiver);
}

void BlockSender::ask_for(OpenCalls& open, NodeId from, const ReadBlock& read, const CallTerms& terms,
                          const std::function<void(const Fetched&)>& receiver) {
  calls_.ask(open, from, read, terms, [this, &open, read, terms, receiver](const Fetched& got) {
    if (!got || !got->bytes) return receiver(got);
    auto& bytes = got->bytes;
    if (got->delta_of) bytes = apply_delta(disk_.store, read.key, *bytes).value_or(nullptr);
    if (bytes && sha256(*bytes) != read.key.hash) bytes = nullptr;
    if (!got->delta_of) return receiver(got);
    bytes ? void(misses_.erase(run_.config.self)) : missed(run_.config.self);
    if (bytes || got.is_late || !read.takes_delta || run_.bug(PlantedBug::kOnlyDelta)) return receiver(got);
    ask_for(open, got.from, {read.key, read.with_age}, terms, receiver);
  });
}

ReadBlockReply BlockSender::answer(const ReadBlock& read, SharedBytes bytes) {
  ReadBlockReply out{std::move(bytes), read.with_age ? disk_.age_of(read.key) : 0};
  if (!read.takes_delta) return out;
  if (auto delta = delta_of(read.key, *out.bytes, {disk_.put_at(read.key), /*finds_shifted=*/true})) {
    out.bytes = std::move(delta);
    out.delta_of = read.key;
  }
  return out;
}

void BlockSender::send(OpenCalls& open, NodeId to, WriteBlock write, CallTerms terms, Calls::Receiver receiver) {
  if (write.is_delta && write.bytes && !tries_delta(to)) {  // one delta may have been made for several hosts
    write.patch = nullptr;
    write.is_delta = false;
  }
  if (write.patch) {
    if (!run_.bug(PlantedBug::kOnlyPatch)) terms.whole = [this, write, to] { return whole_of(write, to); };
    write.bytes = nullptr;
  }
  auto then = [this, is_delta = write.is_delta, receiver = std::move(receiver)](const Outcome& got) {
    if (got && is_delta && !got.went_whole) misses_.erase(got.from);
    receiver(got);
  };
  calls_.ask(open, to, std::move(write), std::move(terms), std::move(then));
}

std::optional<Body> BlockSender::whole_of(WriteBlock write, NodeId to) {
  if (std::exchange(write.is_delta, false)) missed(to);
  write.patch = nullptr;
  if (!write.bytes) write.bytes = disk_.store.read_block(write.key, {}).value_or(nullptr);
  if (write.bytes) return write;
  unreadable_.insert(write.key);
  return std::nullopt;
}

bool BlockSender::is_left_to_hints(const BlockKey& key) const {
  // The youngest blocks do not count, or no comparison would end beside a busy file.
  if (backlog_.has_news() && !backlog_.journal_waits() && !ring_.placement.history().changing() &&
      disk_.store.has_hint(kJournal, key) && disk_.age_of(key) >= kQueuedMs)
    return true;
  const auto now_ms = run_.now.mono_ms;
  return now_ms < moves_until_ms_ && now_ms - moves_since_ms_ < kMostLeftToHintsMs &&
         !ring_.placement.history().changing() && (ring_.roams() || disk_.store.patch_of(key) != nullptr);
}

void BlockSender::tick() {
  auto queued = ring_.peers.owed_to_near_hosts();
  for (const auto target : disk_.store.hint_targets())
    queued += target == kSpared || target == kShrunk ? 0 : disk_.store.hint_count(target);
  if (queued < std::exchange(queued_, queued) && queued >= kLongQueueHints) {
    if (run_.now.mono_ms >= moves_until_ms_) moves_since_ms_ = run_.now.mono_ms;
    moves_until_ms_ = run_.now.mono_ms + (ring_.roams() ? kFarQueueMovesMs : kQueueMovesMs);
  }
}

}  // namespace kinfs::cluster
