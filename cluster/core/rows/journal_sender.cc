#include "cluster/core/rows/journal_sender.h"

#include <algorithm>
#include <functional>
#include <utility>

#include "storage/model/record_codec.h"

namespace kinfs::cluster {
namespace {
constexpr std::size_t kMostRows = 4096;            // of a batch
constexpr std::size_t kLeastRowBytes = 256 << 10;  // that a batch may have; twice the last one if the line is fast
constexpr std::size_t kMostRowBytes = 1 << 20;
constexpr std::size_t kSmallPatchBytes = 32 << 10;
constexpr std::size_t kLargestNodeBytes = BlockTree::kFanOut * sizeof(Digest256);
constexpr std::int64_t kGatherMs = 300;
constexpr std::size_t kMostBlocks = 64;  // under way, if they are small
constexpr std::int64_t kLeadMs = 200;    // more than the round trip of a phone's line
constexpr std::int64_t kPauseMs = 500;   // after a refusal
constexpr std::int64_t kOfferAgainMs = 10'000;
constexpr std::int64_t kMostHoldMs = 10'000;
constexpr std::int64_t kMostRememberMs = 60'000;
constexpr std::size_t kMostAwaited = 512;       // blocks
constexpr std::int64_t kEntriesPerRestMs = 16;  // after a look at entries that all wait
constexpr std::size_t kManyBlocks = 32;         // that wait
constexpr std::uint64_t kSlowBlockMs = 2000;    // since it was put
constexpr std::size_t kSlowBytes = 128 << 10;   // under way
constexpr std::uint64_t kAhead = 0;             // the number of a row that goes without its entry
constexpr std::uint64_t kNoMoreBlocks = UINT64_MAX;  // until none is under way
}  // namespace

bool JournalSender::idle() const {
  if (!rows_.empty() || !blocks_.empty() || !drops_.empty()) return false;
  if (!ring_.roams() || disk_.store.hint_count(kJournal) == 0) return true;
  const auto gate = choose_gate();
  if (!gate || (carrier_ && has_sent_all())) return true;
  return lacks_room(*gate) && !unsent_blocks(0, 1).value_or(std::vector<BlockHint>()).empty();
}

/// A carrier may have the blocks already, so it is asked now and then.
bool JournalSender::lacks_room(NodeId gate) const {
  return carrier_ ? ring_.is_short_of_room(gate) && run_.now.mono_ms < next_offer_ms_ : ring_.is_full(gate);
}

/// Small deltas do not wait for the line, and a neighbour would lack the bases that the gate has confirmed.
std::optional<NodeId> JournalSender::slow_gate() const {
  if (blocks_.empty() || window_.bytes_under_way() < kSlowBytes) return std::nullopt;
  if (disk_.age_of(blocks_.begin()->second.hint.key) < kSlowBlockMs / 2) return std::nullopt;
  return gate_;
}

void JournalSender::rewind() {
  row_cursor_ = {};
  openings_.clear();
  remembered_.reset();
  passing_.clear();
  rows_after_ = passing_after_ = 0;
}

bool JournalSender::has_sent_all() const {
  const auto rows = unsent_rows(0, 1);
  const auto blocks = unsent_blocks(0, 1);
  return rows && rows->empty() && blocks && blocks->empty() && openings_.empty();
}

Result<std::vector<Hint>> JournalSender::unsent_rows(std::uint64_t after, std::size_t limit) const {
  return row_cursor_.next<Hint>(after, limit, std::bind_front(&Reader::hints, &disk_.store, kJournal),
                                std::bind_front(&LeftEntries::has, &notes_.left));
}

Result<std::vector<BlockHint>> JournalSender::unsent_blocks(std::uint64_t after, std::size_t limit) const {
  const auto is_done = [this](std::uint64_t sequence) { return notes_.left.has(sequence) || is_confirmed(sequence); };
  return block_cursor_.next<BlockHint>(after, limit, std::bind_front(&Reader::block_hints, &disk_.store, kJournal),
                                       is_done);
}

/// The entry of such a block may still be in the store.
bool JournalSender::is_confirmed(std::uint64_t block) const {
  return block_cursor_.is_done(block) || std::ranges::count(drops_.drop_block_hints, block, &BlockHint::sequence) != 0;
}

bool JournalSender::is_under_way(const BlockHint& block) const {
  return std::ranges::any_of(blocks_, [&](const auto& entry) { return entry.second.hint.key == block.key; });
}

/// Those that can be reached.
std::vector<NodeId> JournalSender::receivers() const {
  const auto& layout = ring_.placement.head();
  std::vector<NodeId> out;
  for (const auto node : layout.preference(0)) {
    const bool is_meant = carrier_ ? node == *carrier_ : !layout.roams(node);
    if (node != run_.config.self && is_meant && ring_.peers.healthy(node)) out.push_back(node);
  }
  const auto is_full = std::bind_front(&Ring::is_full, &ring_);
  if (!std::ranges::all_of(out, is_full)) std::erase_if(out, is_full);
  return out;
}

/// A host that has refused is the last choice, but it is one: the others may be away for weeks.
std::optional<NodeId> JournalSender::choose_gate() const {
  const auto near = receivers();
  const bool all_refuse = std::ranges::all_of(near, [this](NodeId node) { return refused_by_.contains(node); });
  std::optional<NodeId> best;
  std::ptrdiff_t most = -1;
  for (const auto node : near) {
    if (refused_by_.contains(node) && !all_refuse) continue;
    const auto reached = std::count_if(near.begin(), near.end(), [&](NodeId other) {
      return other != node && contains(ring_.peers.reached_by(other), node);
    });
    if (reached > most || (reached == most && node == gate_)) best = node;
    most = std::max(most, reached);
  }
  return best;
}

CallTerms JournalSender::terms() const { return {.least_wait_ms = patience_ms_}; }

void JournalSender::hurry(const std::vector<RowKey>& rows) {
  next_rows_ms_ = 0;
  // The data of a removed file may live on in another one.
  if (rows.empty() || !disk_.row(rows.front()).value_or(Row()).is_live()) return;
  for (const auto& row : rows) {
    if (disk_.store.has_hint(kJournal, row)) hurried_[row] = {rows.front()};
  }
}

void JournalSender::take_hurried(Part& part) {
  constexpr std::size_t kMostLooks = 1 << 16;
  const auto blocks = unsent_blocks(0, kMostLooks);
  if (!blocks) return;
  next_rows_ms_ = run_.now.mono_ms + std::ssize(*blocks) / kEntriesPerRestMs / 4;
  std::map<RowKey, std::vector<Put>> puts;
  std::set<RowKey> unready;
  for (const auto& [key, one] : hurried_) {
    std::size_t at = 0;
    const auto& put = puts[one.file].emplace_back(read_put({Hint{kJournal, kAhead, key}}, at));
    std::vector<BlockHint> unsent;
    std::ranges::copy_if(*blocks, std::back_inserter(unsent), [&](const BlockHint& block) {
      return !put.hints.empty() && std::ranges::any_of(put.write.rows.front().second.versions, [&](const auto& v) {
        return v.tree && v.tree->file_id == block.key.file_id;
      });
    });
    if (!unsent.empty()) passing_.add({unsent.front().sequence, unsent.front().sequence}, unsent);
    if (!unsent.empty() || put.hints.empty() || blocks->size() == kMostLooks || lacks_blocks(put, true))
      unready.insert(one.file);
  }
  for (auto& [file, of_file] : puts) {
    if (unready.contains(file)) continue;
    for (auto& put : of_file) take(std::move(put), part);
  }
}

void JournalSender::tick() {
  std::erase_if(hurried_, [this](const auto& one) { return !disk_.store.has_hint(kJournal, one.first); });
  // The store shows these entries until the next tick, which the save asks for.
  if (!drops_.empty() && run_.now.mono_ms >= drop_by_ms_) return save_drops();
  if (!ring_.roams() || disk_.store.hint_count(kJournal) == 0) {
    rows_.cancel();
    rewind();
    sent_guards_.clear();
    blocks_.clear();
    window_ = Window(Window::kForBlocks);
    last_row_bytes_ = 0;
    return backlog_.journal_moves();
  }
  if (gate_ && !ring_.peers.healthy(*gate_))
    std::erase_if(blocks_, [](const auto& entry) { return entry.second.call.empty(); });
  if (run_.now.mono_ms < next_ms_) return;
  if (rows_.empty() && blocks_.empty()) gate_ = choose_gate();
  if (!gate_) remembered_.reset();
  // The next gate gets its turn only when nothing is under way.
  if (!gate_ || (refused_by_.contains(*gate_) && choose_gate() != gate_)) return;
  lacks_room(*gate_) ? set_blocks_aside() : send_blocks();
  if (!rows_.empty() || run_.now.mono_ms < next_rows_ms_ || backlog_.withholding.is_returning()) return;
  if (was_full_ || !saves_.holds_back(waits_since_ms_, run_.now.mono_ms)) send_rows();
}

/// On a thin line the window holds one block. The next one goes a little before that one's receipt is due, or the line
/// would be idle for a round trip.
bool JournalSender::has_free_line() {
  if (!ring_.is_far(gate_.value()) || window_.is_open()) return true;
  const bool is_thin = !window_.has_grown() && block_took_ms_ >= Window::kForBlocks.quick_ms;
  if (!is_thin || window_.bytes_under_way() >= 2 * window_.bytes()) return false;
  const auto due_ms = block_sent_ms_ + block_took_ms_ - kLeadMs;
  if (run_.now.mono_ms < due_ms) run_.rest.tick_by(due_ms);
  return run_.now.mono_ms >= due_ms;
}

void JournalSender::send_blocks() {
  const auto is_open = [this] { return has_free_line() && !net_.block_sender.is_busy(); };
  for (auto it = blocks_.begin(); it != blocks_.end() && is_open();) {
    const auto block = it++;
    if (block->second.call.empty()) send_block(blocks_.extract(block).mapped().hint);
  }
  if (blocks_.empty()) blocks_after_ = 0;
  if (blocks_after_ == kNoMoreBlocks) return;
  const auto page = unsent_blocks(blocks_after_, kMostBlocks - blocks_.size());
  if (!page) return;
  if (page->empty() && blocks_.empty()) window_.restart();
  for (auto next = page->begin(); blocks_.size() < kMostBlocks && (carrier_ || is_open());) {
    auto hint = passing_.take_block();
    if (hint && (disk_.store.hint_sequence(kJournal, hint->key) != hint->sequence || is_confirmed(hint->sequence)))
      continue;
    if (!hint && next == page->end()) break;
    if (!hint) {
      hint = *next++;
      blocks_after_ = hint->sequence;
    }
    if (!is_under_way(*hint)) carrier_ ? offer_block(*hint) : send_block(*hint);
  }
}

/// Stops at the first block that a version needs, since removals wait for that one anyway.
void JournalSender::set_blocks_aside() {
  if (carrier_ || !blocks_.empty() || notes_.spared.has_just_spared()) return;
  for (const auto& hint : unsent_blocks(0, kMostBlocks).value_or(std::vector<BlockHint>())) {
    if (!notes_.spared.set_aside(hint)) return;
    remembered_.reset();  // it may await the block
  }
}

void JournalSender::offer_block(const BlockHint& hint) {
  const auto& key = hint.key;
  auto& sent = blocks_[hint.sequence] = {hint};
  const auto then = [this, hint](const Response<SyncBlocksReply>& got) {
    if (!got || got->all) block_answered(hint, 0, got);
  };
  net_.calls.ask(sent.call, *gate_, SyncBlocks{{key.volume, key.file_id, key.span, {key.hash}}, true}, terms(), then);
}

void JournalSender::send_block(const BlockHint& hint) {
  auto& spared = notes_.spared;
  const bool may_spare = !carrier_ && !(remembered_ && remembered_->awaited.contains(hint.key));
  if (may_spare && spared.has_base_of(hint.key) && spared.spare(hint)) return;
  auto block = net_.block_sender.stored(hint.key, gate_.value(), BlockSender::Order::kAsPut,
                                        std::bind_front(&SparedBlocks::has, &spared));
  // The next patch may build on a small one. And a host reclaims no block of a file while it lacks a node of a tree.
  const bool is_large = block && block->payload()->size() > (block->patch ? kSmallPatchBytes : kLargestNodeBytes);
  if (may_spare && is_large && spared.spare(hint)) return;
  if (!block) {
    if (!is_lost(block.error())) return;
    remembered_.reset();
    Batch batch{.drop_block_hints = {hint}};
    spared.delivered(hint, batch);  // or it would be recalled for ever
    return effects_.save(run_.new_id(), std::move(batch));
  }
  const auto partition = partition_of(hint.key.volume, block_partition_key(hint.key));
  if (!carrier_) block->hint_for = ring_.placement.keepers(ItemKind::kBlock, partition);
  std::erase_if(block->hint_for, [&](NodeId node) {
    return node == run_.config.self || node == *gate_ || !ring_.wants_all(node, ItemKind::kBlock, partition) ||
           notes_.has_carried(node, hint.sequence);
  });
  block->sync = true;
  block->age_ms = disk_.age_of(hint.key);
  block->carry = carrier_.has_value();
  const auto bytes = block->payload()->size();
  auto& sent = blocks_[hint.sequence] = {.hint = hint, .bytes_on_line = bytes};
  auto with_receipt = terms();
  with_receipt.on_receipt = std::bind_front(&JournalSender::leave_line, this, hint.sequence);
  net_.block_sender.send(sent.call, *gate_, std::move(*block), std::move(with_receipt),
                         std::bind_front(&JournalSender::block_answered, this, hint, bytes));
  window_.sent(bytes);
  block_sent_ms_ = run_.now.mono_ms;
}

void JournalSender::send_rows() {
  const auto limit = most_rows_ == 0 ? kMostRows : most_rows_;
  const auto page = unsent_rows(rows_after_, limit);
  const auto blocks = unsent_blocks(0, kManyBlocks);
  if (!page || !blocks) return;
  Part part;
  unopened_.clear();
  if (blocks->empty()) remembered_.reset();  // the newest states can go
  const bool is_remembered = take_remembered(part);
  const auto held = is_remembered ? 0 : take_in_order(*page, *blocks, part);
  if (!is_remembered) take_openings(limit, part);
  if (page->empty() && rows_after_ != 0) {  // those that were refused have their turn again
    rows_after_ = 0;
    next_ms_ = run_.now.mono_ms + kPauseMs;
  }
  // The disk may have refused to drop the entry of an opening, which the cursor has passed.
  if (page->empty() && openings_.empty() && !keeps_entries() && notes_.left.empty()) row_cursor_ = {};
  if (held == 0) held_since_ms_ = 0;
  if (held != 0 && held_since_ms_ == 0) held_since_ms_ = run_.now.mono_ms;
  if (held != 0 && part.hints.empty() && !hurried_.empty()) take_hurried(part);
  if (held != 0 && part.hints.empty() && held_for_ms() >= kMostHoldMs) take_passing(held, limit, part);
  if (held != 0 && !remembered_ && rows_after_ == 0 && page->size() < limit &&
      page->back().sequence < notes_.left.first())
    remember(*page, held);
  hand_entries_to(part);
  if (!part.waiting.empty()) {
    Batch moved;
    for (const auto& hint : part.waiting) {
      withhold(moved, hint);
      openings_.remove(hint.key);
    }
    effects_.save(run_.new_id(), std::move(moved));
  }
  if (part.hints.empty()) {
    next_rows_ms_ = std::max(next_rows_ms_, run_.now.mono_ms + std::ssize(*page) / kEntriesPerRestMs);
    return;
  }
  std::vector<std::uint32_t> writes;
  for (std::uint32_t i = 0; i < part.writes.size(); ++i) {
    const auto& write = part.writes[i];
    writes.insert(writes.end(), write.rows.size(), i);
    for (const auto& [sort_key, row] : write.rows) {
      if (!carrier_) notes_.shrunk.note_sent({write.volume, write.partition_key, sort_key}, row);
    }
  }
  for (auto& [key, one] : hurried_)
    one.is_sent = !is_remembered && std::ranges::count(part.hints, key, &Hint::key) != 0;
  was_full_ = is_full(part);
  next_rows_ms_ = run_.now.mono_ms + (was_full_ || !hurried_.empty() ? 0 : kGatherMs);
  last_row_bytes_ = part.bytes;
  HandOver rows{.writes = std::move(part.writes), .sync = true, .relay = !carrier_, .carry = carrier_.has_value()};
  net_.calls.ask(rows_, gate_.value(), std::move(rows), terms(),
                 std::bind_front(&JournalSender::rows_answered, this, std::move(part.hints), std::move(writes)));
}

bool JournalSender::lacks_blocks(const Put& put, bool awaits_journal) {
  const auto least = awaits_journal ? SparedBlocks::Lack::kInJournal : SparedBlocks::Lack::kRecalled;
  return put.has_blocks && std::ranges::any_of(put.write.rows, [&](const auto& row) {
           return notes_.spared.recall(row.second) >= least || notes_.left.has_blocks_of(row.second);
         });
}

bool JournalSender::is_full(const Part& part) const {
  const auto most_bytes = ring_.lags(gate_.value()) ? 0 : std::min(2 * last_row_bytes_, kMostRowBytes);
  return part.is_cut || part.bytes > std::max(most_bytes, kLeastRowBytes) || part.hints.size() >= kMostRows;
}

void JournalSender::Part::add(Put put) {
  waiting.insert(waiting.end(), put.waiting.begin(), put.waiting.end());
  if (put.hints.empty() || is_cut) return;
  // A message has each row once.
  const bool went_ahead = std::ranges::any_of(put.hints, [this](const Hint& hint) { return ahead.contains(hint.key); });
  const auto& first = put.hints.front();
  if (went_ahead && put.hints.size() == 1) {
    hints[ahead.at(first.key)] = first;
    return;
  }
  is_cut = went_ahead;
  if (is_cut) return;
  if (first.sequence == kAhead) ahead.emplace(first.key, hints.size());
  for (const auto& [sort_key, row] : put.write.rows) bytes += scan_weight(sort_key, row);
  writes.push_back(std::move(put.write));
  hints.insert(hints.end(), put.hints.begin(), put.hints.end());
}

void JournalSender::take(Put put, Part& part) {
  for (std::size_t i = 0; i < put.hints.size(); ++i) {
    for (const auto& key : backlog_.withholding.guards_of(put.hints[i].key, put.write.rows[i].second)) {
      const auto is_among = [&](const auto& hints) { return std::ranges::count(hints, key, &Hint::key) != 0; };
      if (is_among(put.hints) || !disk_.store.has_hint(kJournal, key)) continue;
      std::size_t at = 0;
      auto guard = read_put({Hint{kJournal, kAhead, key}}, at);
      if (guard.hints.empty()) continue;
      auto state = guard.write.rows.front().second;
      if (sent_guards_[key] == state) continue;
      // The old name of a folder may be that of a large file now.
      part.is_cut |= guard.has_blocks && (!unsent_blocks(0, 1).value_or(std::vector<BlockHint>(1)).empty() ||
                                          lacks_blocks(guard, /*awaits_journal=*/false));
      if (!is_among(part.hints)) add_to(part, std::move(guard));
      if (!part.is_cut) sent_guards_[key] = std::move(state);
    }
  }
  add_to(part, std::move(put));
}

void JournalSender::add_to(Part& part, Put put) {
  for (std::size_t i = 0; i < put.hints.size(); ++i) {
    const auto& key = put.hints[i].key;
    if (openings_.hold_back(key, put.write.rows[i].second, part.front)) unopened_.insert(key);
  }
  part.add(std::move(put));
}

void JournalSender::take_openings(std::size_t limit, Part& part) {
  for (const auto& entry : openings_.due(part.front)) {
    if (is_full(part) || part.hints.size() >= limit) return;
    std::size_t at = 0;
    if (std::ranges::count(part.hints, entry.key, &Hint::key) == 0) part.add(read_put({entry}, at));
  }
}

/// Rows of one put have numbers without a gap (PutCoordinator::hint). So have all withheld rows of old data.
JournalSender::Put JournalSender::read_put(const std::vector<Hint>& page, std::size_t& at) const {
  Put put{{page[at].key.volume, page[at].key.partition_key, {}}};
  bool leaves_a_version = false;
  do {
    const auto& hint = page[at++];
    auto row = disk_.store.get(hint.key);
    if (!row) continue;  // corrupt here: a read of it may yet repair it
    if (backlog_.withholding.waits(hint.key, *row)) {
      put.waiting.push_back(hint);
      continue;
    }
    put.has_blocks |= row->has_blocks();
    put.is_removal |= notes_.shrunk.has(hint.key, *row);
    leaves_a_version |= row->is_live();
    put.write.rows.emplace_back(hint.key.sort_key, std::move(*row));
    put.hints.push_back(hint);
  } while (at < page.size() && page[at].sequence == page[at - 1].sequence + 1 &&
           page[at].key.volume == put.write.volume && page[at].key.partition_key == put.write.partition_key);
  put.is_removal = (put.is_removal || !leaves_a_version) && !put.hints.empty() && !run_.bug(PlantedBug::kRemoveFirst);
  return put;
}

std::uint64_t JournalSender::take_in_order(const std::vector<Hint>& page, const std::vector<BlockHint>& blocks,
                                           Part& part) {
  const bool blocks_are_slow =
      !blocks.empty() && (blocks.size() == kManyBlocks || !window_.has_grown() || ring_.lags(gate_.value()) ||
                          disk_.age_of(blocks.front().key) > kSlowBlockMs);
  const auto reach = [&](std::uint64_t sequence) {
    // Otherwise refused entries lie before the page.
    if (rows_after_ == 0) part.front = std::min(sequence, notes_.left.first());
  };
  for (std::size_t at = 0; at < page.size() && !is_full(part);) {
    const auto sequence = page[at].sequence;
    reach(sequence);
    if (!blocks.empty() && sequence > blocks.front().sequence) return sequence;
    if (!carrier_ && sequence > notes_.left.first()) return sequence;
    auto put = read_put(page, at);
    if ((put.is_removal && blocks_are_slow) || lacks_blocks(put, !blocks.empty())) return sequence;
    take(std::move(put), part);
  }
  if (!is_full(part)) reach(page.empty() ? UINT64_MAX : page.back().sequence + 1);
  return 0;
}

void JournalSender::remember(const std::vector<Hint>& page, std::uint64_t held) {
  if (run_.now.mono_ms - remembered_ms_ < kGatherMs || notes_.spared.has_just_spared()) return;
  remembered_ms_ = run_.now.mono_ms;
  const auto blocks = unsent_blocks(0, kMostAwaited);
  if (!blocks || blocks->size() == kMostAwaited) return;
  Remembered now;
  for (const auto& hint : *blocks) now.awaited.insert(hint.key);
  if (run_.bug(PlantedBug::kRememberRowsAlone)) now.awaited.clear();
  // Nothing is sent yet, so take() must leave no notes.
  auto sent_guards = std::exchange(sent_guards_, {});
  unopened_.swap(now.unopened);
  auto at = static_cast<std::size_t>(std::ranges::find(page, held, &Hint::sequence) - page.begin());
  now.part.front = held;
  while (at < page.size() && !is_full(now.part)) {
    auto put = read_put(page, at);
    now.part.is_cut = lacks_blocks(put, /*awaits_journal=*/false);
    take(std::move(put), now.part);
  }
  unopened_.swap(now.unopened);
  sent_guards_ = std::move(sent_guards);
  if (!is_full(now.part) && now.part.waiting.empty() && !now.part.hints.empty()) remembered_ = std::move(now);
}

bool JournalSender::take_remembered(Part& part) {
  // The blocks of a replaced version are kept only for some time.
  const std::int64_t kept_ms = run_.config.reclaim_after_ms;
  if (run_.now.mono_ms - remembered_ms_ > (kept_ms == 0 ? kMostRememberMs : std::min(kept_ms / 4, kMostRememberMs)))
    remembered_.reset();
  if (!remembered_ || !remembered_->awaited.empty()) return false;
  auto then = std::move(*remembered_);
  remembered_.reset();
  const auto is_entry = [](const Hint& hint) { return hint.sequence != kAhead; };
  if (backlog_.withholding.is_active() || std::ranges::none_of(then.part.hints, is_entry)) return false;
  part = std::move(then.part);
  unopened_ = std::move(then.unopened);
  return true;
}

void JournalSender::hand_entries_to(const Part& sent) {
  if (!remembered_) return;
  std::set<RowKey> keys;
  for (const auto& hint : sent.hints) {
    if (hint.sequence != kAhead) keys.insert(hint.key);
  }
  for (auto& hint : remembered_->part.hints) {
    if (keys.contains(hint.key)) hint.sequence = kAhead;
  }
}

void JournalSender::take_passing(std::uint64_t held, std::size_t limit, Part& part) {
  constexpr std::size_t kMostLooks = 8192;
  const auto* rule = backlog_.withholding.rule();
  const auto waiting = unsent_blocks(0, PassingFiles::kWaitingBlocks);
  if (!waiting || (rule != nullptr && rule->stamp() == 0)) return;  // the repositories are not known yet
  const auto most_blocks = most_passing_blocks(*waiting);
  std::size_t looks = 0;
  while (!is_full(part) && looks < kMostLooks) {
    const auto put = passing_.take_put(std::bind_front(&JournalSender::is_under_way, this));
    if (!put) break;
    auto entries = unsent_rows(put->first - 1, put->last + 1 - put->first).value_or(std::vector<Hint>());
    std::erase_if(entries, [&](const Hint& entry) { return entry.sequence > put->last; });  // rows have changed since
    for (std::size_t at = 0; at < entries.size();) let_pass(read_put(entries, at), most_blocks, part, looks);
  }
  if (!part.hints.empty()) return;  // the page may have these rows too
  passing_after_ = std::max(passing_after_, held - 1);
  const auto page = unsent_rows(passing_after_, limit).value_or(std::vector<Hint>());
  for (std::size_t at = 0; at < page.size() && !is_full(part) && looks < kMostLooks;) {
    auto put = read_put(page, at);
    const auto is_guard = [&](const auto& row) {
      return backlog_.withholding.guards({put.write.volume, put.write.partition_key, row.first}, row.second);
    };
    if (put.is_removal && std::ranges::any_of(put.write.rows, is_guard)) return;
    let_pass(std::move(put), most_blocks, part, looks);
    if (part.hints.empty()) passing_after_ = page[at - 1].sequence;
  }
}

void JournalSender::let_pass(Put put, std::size_t most_blocks, Part& part, std::size_t& looks) {
  auto* rule = run_.bug(PlantedBug::kPassInUnits) ? nullptr : backlog_.withholding.rule();
  const auto is_in_unit = [&](const auto& row) {
    return rule != nullptr && rule->is_in_unit({put.write.volume, put.write.partition_key, row.first}, row.second);
  };
  if (put.is_removal || std::ranges::any_of(put.write.rows, is_in_unit)) return;
  std::vector<BlockHint> unsent;
  const bool has_sent_blocks = !notes_.left.empty() && unsent_blocks(0, 1).value_or(std::vector<BlockHint>(1)).empty();
  for (const auto& [sort_key, row] : put.write.rows) {
    if (has_sent_blocks || run_.bug(PlantedBug::kPassBeforeBlocks)) break;
    const auto entries = journal_entries_of(disk_.store, put.write.volume, row, looks);
    if (!entries) return;
    std::ranges::copy_if(*entries, std::back_inserter(unsent),
                         [this](const BlockHint& one) { return !is_confirmed(one.sequence); });
  }
  if (unsent.size() > most_blocks || lacks_blocks(put, /*awaits_journal=*/unsent.empty())) return;
  if (unsent.empty()) return take(std::move(put), part);
  passing_.add({put.hints.front().sequence, put.hints.back().sequence}, std::move(unsent));
}

void JournalSender::rows_answered(const std::vector<Hint>& hints, const std::vector<std::uint32_t>& writes,
                                  const Response<WriteRowsReply>& got) {
  if (!got) {
    sent_guards_.clear();
    remembered_.reset();
    passing_after_ = 0;
    if (!not_delivered(got)) return;
    // Fewer rows next time, down to one. If that one can never go, others get their turn.
    most_rows_ = std::max<std::size_t>(1, hints.size() / 8);
    const auto code = got.error->code;
    const bool is_for_good = code == Errc::kCorrupt || code == Errc::kInvalid || code == Errc::kTooLarge;
    const bool is_alone = std::ssize(hints) - std::ranges::count(hints, kAhead, &Hint::sequence) == 1;
    if (is_alone && is_for_good) rows_after_ = hints.back().sequence;
    return;
  }
  for (std::size_t i = 0; i < hints.size(); ++i) {
    if (hints[i].sequence == kAhead) continue;
    const bool is_unopened = unopened_.contains(hints[i].key);
    const bool stays = keeps_entries() || is_unopened;
    if (!stays) sent_guards_.erase(hints[i].key);
    openings_.remove(hints[i].key);
    if (std::ranges::binary_search(got->withheld, writes[i])) {
      withhold(drops_, hints[i]);
      continue;
    }
    if (is_unopened) openings_.add(hints[i]);
    stays ? row_cursor_.done(hints[i].sequence) : drops_.drop_hints.push_back(hints[i]);
  }
  std::erase_if(hurried_, [](const auto& one) { return one.second.is_sent; });
  most_rows_ = most_rows_ * 2 >= kMostRows ? 0 : most_rows_ * 2;
  delivered();
  save_drops();
}

void JournalSender::leave_line(std::uint64_t block, std::optional<std::int64_t> took_ms) {
  const auto bytes = std::exchange(blocks_.at(block).bytes_on_line, 0);
  if (took_ms) window_.answered(bytes, *took_ms);
  if (bytes != 0) block_took_ms_ = took_ms.value_or(0);
  window_.ended(bytes);
}

void JournalSender::block_answered(const BlockHint& hint, std::size_t bytes, const Outcome& got) {
  leave_line(hint.sequence, got ? std::optional(got.took_ms) : std::nullopt);
  blocks_.erase(hint.sequence);
  if (got) {
    if (remembered_) remembered_->awaited.erase(hint.key);
    if (!notes_.left.empty()) passing_after_ = 0;  // its file may pass now
    if (drops_.empty()) drop_by_ms_ = run_.now.mono_ms + kGatherMs;
    keeps_entries() ? block_cursor_.done(hint.sequence) : drops_.drop_block_hints.push_back(hint);
    if (!carrier_) notes_.spared.delivered(hint, drops_);
    delivered();
    // A write may wait for the room of a large block. On a line that lags, comparisons wait for all entries of blocks.
    const bool is_awaited =
        bytes > kSmallPatchBytes || std::ranges::any_of(ring_.peers.reached(), std::bind_front(&Ring::lags, &ring_));
    is_awaited || drops_.drop_block_hints.size() >= kMostBlocks ? save_drops() : run_.tick_soon();
  } else {
    passing_.rewind();
    if (got.error->code == Errc::kNoSpace) next_offer_ms_ = run_.now.mono_ms + kOfferAgainMs;
    not_delivered(got);
  }
}

void JournalSender::delivered() {
  refused_by_.clear();
  obstacle_.reset();
  patience_ms_ = run_.config.request_timeout_ms;
  if (!carrier_) backlog_.journal_moves();
}

void JournalSender::save_drops() {
  run_.count(&Counters::hints_delivered, drops_.drop_hints.size() + drops_.drop_block_hints.size());
  const auto origin = run_.new_id();
  if (!drops_.drop_block_hints.empty()) effects_.on_save_failure(origin, [this](const Error&) { rewind_blocks(); });
  effects_.save(origin, std::exchange(drops_, {}));
}

bool JournalSender::not_delivered(const Outcome& got) {
  if (got.is_silent) {
    // The blocks under way may be lost too, and a patch that passes its base has to go whole.
    blocks_after_ = kNoMoreBlocks;
    window_.restart();
    last_row_bytes_ = 0;
    if (ring_.peers.healthy(got.from) && std::exchange(doubled_in_, run_.round()) != run_.round())
      patience_ms_ = std::min(2 * patience_ms_, LineLag::kMostMs);
    return false;
  }
  refused_by_.insert(got.from);
  obstacle_ = Obstacle{got.from, *got.error};
  if (!refused_by_.contains(choose_gate().value_or(got.from))) return false;
  refused_by_.clear();
  next_ms_ = run_.now.mono_ms + kPauseMs;
  return true;
}

}  // namespace kinfs::cluster
