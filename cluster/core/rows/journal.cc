#include "cluster/core/rows/journal.h"

#include <algorithm>
#include <limits>
#include <utility>

#include "cluster/core/rows/replica.h"
#include "storage/record_codec.h"

namespace kinfs::cluster {
namespace {
constexpr std::size_t kMostRows = 4096;  // of a batch
constexpr std::size_t kMostRowBytes = 1 << 20;
constexpr std::int64_t kGatherMs = 300;
constexpr std::size_t kMostBlocks = 16;  // under way
constexpr std::size_t kMostBlockBytes = 4 << 20;
constexpr std::int64_t kMostPatienceMs = 10'000;
constexpr std::int64_t kPauseMs = 500;  // after a refusal
constexpr std::int64_t kMostHoldMs = 10'000;

bool has_blocks(const Row& row) {
  return std::any_of(row.versions.begin(), row.versions.end(), [](const Version& v) { return v.tree.has_value(); });
}

}  // namespace

bool Journal::idle() const {
  if (rows_ || !blocks_.empty()) return false;
  return !core_.roams() || core_.store.hint_count(kJournal) == 0 || !choose_gate();
}

/// Those that can be reached.
std::vector<NodeId> Journal::near_hosts() const {
  const auto& layout = core_.placement.head();
  std::vector<NodeId> out;
  for (const auto node : layout.preference(0)) {
    if (node != core_.config.self && !layout.roams(node) && core_.peers.healthy(node)) out.push_back(node);
  }
  return out;
}

std::optional<NodeId> Journal::choose_gate() const {
  const auto near = near_hosts();
  std::optional<NodeId> best;
  std::ptrdiff_t most = -1;
  for (const auto node : near) {
    if (refused_by_.contains(node)) continue;
    const auto reached = std::count_if(near.begin(), near.end(), [&](NodeId other) {
      return other != node && contains(core_.peers.reached_by(other), node);
    });
    if (reached > most || (reached == most && node == gate_)) best = node;
    most = std::max(most, reached);
  }
  return best;
}

void Journal::tick() {
  if (!core_.roams() || core_.store.hint_count(kJournal) == 0) {
    rows_.reset();
    blocks_.clear();
    bytes_under_way_ = 0;
    return core_.journal_moves();
  }
  expire();
  if (core_.now.mono_ms < next_ms_) return;
  if (!rows_ && blocks_.empty()) gate_ = choose_gate();
  if (!gate_) return;
  send_blocks();
  if (!rows_ && core_.now.mono_ms >= next_rows_ms_) send_rows();
}

/// Forgets what is not answered in time, or went to a gate that is away: it goes once more.
void Journal::expire() {
  const auto now_ms = core_.now.mono_ms;
  const bool is_gone = gate_ && !core_.peers.healthy(*gate_);
  const auto before = blocks_.size() + (rows_ ? 1 : 0);
  if (rows_ && (is_gone || rows_->deadline_ms <= now_ms)) rows_.reset();
  std::erase_if(blocks_, [&](const auto& entry) {
    const bool is_late = is_gone || entry.second.deadline_ms <= now_ms;
    if (is_late) bytes_under_way_ -= entry.second.bytes;
    return is_late;
  });
  if (blocks_.size() + (rows_ ? 1 : 0) == before) return;
  blocks_after_ = 0;
  if (!is_gone) patience_ms_ = std::min(2 * patience_ms_, kMostPatienceMs);
}

void Journal::send_blocks() {
  if (blocks_.empty()) blocks_after_ = 0;
  const auto page = core_.store.block_hints(kJournal, blocks_after_, kMostBlocks - blocks_.size());
  if (!page) return;
  Batch lost;
  for (const auto& hint : *page) {
    if (bytes_under_way_ >= kMostBlockBytes) break;
    const bool is_under_way = std::any_of(blocks_.begin(), blocks_.end(),
                                          [&](const auto& entry) { return entry.second.hint.key == hint.key; });
    blocks_after_ = hint.sequence;
    if (is_under_way) continue;
    const auto bytes = core_.store.get_block(hint.key);
    if (!bytes) {
      if (is_lost(bytes.error())) lost.drop_block_hints.push_back(hint);
      continue;
    }
    const auto id = core_.new_id();
    const auto partition = partition_of(hint.key.volume, block_partition_key(hint.key));
    auto others = core_.placement.keepers(ItemKind::kBlock, partition);
    std::erase_if(others, [&](NodeId node) {
      return node == core_.config.self || node == *gate_ || !core_.wants_all(node, ItemKind::kBlock, partition);
    });
    core_.send(id, *gate_, id, static_cast<std::uint32_t>(patience_ms_),
               WriteBlock{hint.key, *bytes, true, std::move(others), core_.age_of(hint.key)});
    blocks_.emplace(id, SentBlock{hint, (*bytes)->size(), core_.now.mono_ms + patience_ms_});
    bytes_under_way_ += (*bytes)->size();
  }
  core_.save(core_.new_id(), std::move(lost));
}

void Journal::send_rows() {
  const auto limit = most_rows_ == 0 ? kMostRows : most_rows_;
  const auto page = core_.store.hints(kJournal, rows_after_, limit);
  const auto first_block = core_.store.block_hints(kJournal, 0, 1);
  if (!page || !first_block) return;
  if (page->empty() && rows_after_ != 0) {  // those that were refused have their turn again
    rows_after_ = 0;
    next_ms_ = core_.now.mono_ms + kPauseMs;
  }
  HandOver out{{}, true, true};
  SentRows sent;
  const auto before = first_block->empty() ? std::numeric_limits<std::uint64_t>::max() : first_block->front().sequence;
  const bool is_full = fill(*page, before, out, sent.hints) > kMostRowBytes || sent.hints.size() == kMostRows;
  if (sent.hints.empty()) return;
  sent.id = core_.new_id();
  sent.deadline_ms = core_.now.mono_ms + patience_ms_;
  core_.send(sent.id, *gate_, sent.id, static_cast<std::uint32_t>(patience_ms_), std::move(out));
  next_rows_ms_ = core_.now.mono_ms + (is_full ? 0 : kGatherMs);
  rows_ = std::move(sent);
}

std::size_t Journal::fill(const std::vector<Hint>& page, std::uint64_t before, HandOver& out, std::vector<Hint>& sent) {
  const bool is_patient = held_since_ms_ == 0 || core_.now.mono_ms - held_since_ms_ < kMostHoldMs;
  std::size_t bytes = 0;
  std::uint64_t last = 0;
  bool holds = false;
  for (const auto& hint : page) {
    // Rows of one put have numbers without a gap (PutCoordinator::hint), and go as one write.
    const bool is_same_put = !out.writes.empty() && hint.sequence == last + 1;
    if (!is_same_put && bytes > kMostRowBytes) break;
    auto row = core_.store.get(hint.key);
    if (!row) continue;  // corrupt here: a read of it may yet repair it
    if (hint.sequence > before && (is_patient || has_blocks(*row))) {
      holds = true;
      if (is_patient) break;
      continue;
    }
    last = hint.sequence;
    bytes += scan_weight(hint.key.sort_key, *row);
    if (!is_same_put) out.writes.push_back({hint.key.volume, hint.key.partition_key, {}});
    out.writes.back().rows.emplace_back(hint.key.sort_key, std::move(*row));
    sent.push_back(hint);
  }
  if (!holds) held_since_ms_ = 0;
  if (holds && held_since_ms_ == 0) held_since_ms_ = core_.now.mono_ms;
  return bytes;
}

void Journal::confirmed(std::uint64_t id, NodeId from) {
  if (from != gate_) return;
  refused_by_.clear();
  patience_ms_ = core_.config.request_timeout_ms;
  core_.journal_moves();
  Batch batch;
  if (rows_ && rows_->id == id) {
    batch.drop_hints = std::move(rows_->hints);
    rows_.reset();
    most_rows_ = most_rows_ * 2 >= kMostRows ? 0 : most_rows_ * 2;
  } else if (const auto block = blocks_.extract(id)) {
    bytes_under_way_ -= block.mapped().bytes;
    batch.drop_block_hints.push_back(block.mapped().hint);
  }
  core_.counters.hints_delivered += batch.drop_hints.size() + batch.drop_block_hints.size();
  core_.save(core_.new_id(), std::move(batch));
}

void Journal::refused(std::uint64_t id, NodeId from, const Error& error) {
  if (from != gate_) return;
  std::size_t rows = 0;
  std::uint64_t last = 0;
  if (rows_ && rows_->id == id) {
    rows = rows_->hints.size();
    last = rows_->hints.back().sequence;
    rows_.reset();
  } else if (const auto block = blocks_.extract(id)) {
    bytes_under_way_ -= block.mapped().bytes;
  } else {
    return;
  }
  refused_by_.insert(from);
  if (choose_gate()) return;
  refused_by_.clear();
  next_ms_ = core_.now.mono_ms + kPauseMs;
  // Fewer rows next time, down to one. If that one can never go, others get their turn.
  if (rows > 0) most_rows_ = std::max<std::size_t>(1, rows / 8);
  const bool is_for_good =
      error.code == Errc::kCorrupt || error.code == Errc::kInvalid || error.code == Errc::kTooLarge;
  if (rows == 1 && is_for_good) rows_after_ = last;
}

}  // namespace kinfs::cluster
