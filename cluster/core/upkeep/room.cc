#include "cluster/core/upkeep/room.h"

#include <algorithm>
#include <tuple>

#include "cluster/core/upkeep/partition_sums.h"
#include "cluster/core/upkeep/tree_refs.h"
#include "cluster/core/upkeep/tree_shape.h"
#include "storage/disk/disk_room.h"
#include "storage/model/record_codec.h"

namespace kinfs::cluster {
namespace {

constexpr std::uint64_t kLeastLeftFree = 192 << 20;  // the store refuses blocks below 128 MiB
constexpr std::uint64_t kMostLeftFree = 4ull << 30;  // of the disk; a tenth of a small one
constexpr std::uint64_t kMostMargin = 1ull << 30;    // a tenth of a small room
constexpr std::uint32_t kMostLateKib = 128 << 10;    // so much may be evicted in vain
constexpr std::int64_t kMakesSpaceMs = 10'000;       // after an eviction
constexpr std::int64_t kMeasureMs = 100;
constexpr std::int64_t kSurveyAgainMs = 1000;
constexpr std::int64_t kSurveyRestPerSpanMs = 5;
constexpr std::int64_t kOwnersSyncMs = 5000;
constexpr std::int64_t kCountAgainMs = 1000;
constexpr std::int64_t kReadLatelyMs = 2000;
constexpr std::int64_t kWriteWaitsMs = 30'000;  // for the next space; mounts try for longer
constexpr std::uint64_t kNearlyShortBytes = 1ULL << 30;
constexpr std::int64_t kForgetUnnamedMs = 10'000;
constexpr std::uint16_t kSampledPartitions = 32;
constexpr std::size_t kRefsCountedAtOnce = 64;
constexpr std::size_t kMostQuestions = 64;
constexpr std::size_t kBlocksOfQuestion = 64;
constexpr std::size_t kMostEvictedAtOnce = 256;  // an owner may read each block that it is asked about
constexpr std::size_t kMostJournalBlocks = 100'000;

std::uint64_t left_free(const StoreUsage& usage) {
  return std::clamp(usage.total_bytes / 10, kLeastLeftFree, kMostLeftFree);
}

bool is_unwanted_part(EvictedSpan::Part part) { return part <= EvictedSpan::Part::kUnwanted; }
bool is_past_part(EvictedSpan::Part part) {
  return part == EvictedSpan::Part::kUnwantedPast || part == EvictedSpan::Part::kPast;
}

/// Whether the store is about to refuse blocks. The slack is for those that come with a row.
bool is_nearly_full(const StoreUsage& usage) {
  return usage.total_bytes != 0 && room_for_write(usage, kBlockReserves) < slack_of(usage.total_bytes);
}

}  // namespace

void Room::tick() {
  if (syncs_) return;
  if (!ring_.roams()) recall_ = {};
  if (ring_.roams() && !recall_.noted_from) begin_recall();
  if (run_.now.mono_ms >= measure_ms_) {
    measure_ms_ = run_.now.mono_ms + kMeasureMs;
    measure();
    if (ring_.is_short_of_room() && ring_.roams()) count_missing();
  }
  if (run_.now.mono_ms >= forget_unnamed_ms_) {
    forget_unnamed_ms_ = run_.now.mono_ms + kForgetUnnamedMs;
    std::erase_if(unnamed_,
                  [this](const auto& one) { return one.second + run_.config.reclaim_after_ms <= disk_.age_ms(); });
  }
  if (writes_wait_ && run_.now.mono_ms - writes_wait_->last_ms > kWriteWaitsMs) writes_wait_.reset();
  if (to_evict_bytes_ == 0 && unwanted_.empty() && questions_.empty() && !survey_ && spans_.empty()) return;
  const bool can_ask = may_evict();
  if (!can_ask || to_evict_bytes_ == 0) {
    survey_.reset();
    spans_.clear();
  }
  if (!can_ask) {
    unwanted_.clear();
    return questions_.clear();
  }
  if (!pinned_ || !in_use_ || !recall_unnamed()) return;
  if (!questions_.empty()) {
    if (std::ranges::all_of(questions_, &OpenCalls::empty, &Question::pending)) evict();
  } else if (!unwanted_.empty()) {
    ask_owners(unwanted_, kMostEvictedAtOnce);
  } else if (to_evict_bytes_ != 0 && !awaits_late_space_) {
    spans_.empty() ? survey() : ask_for_room();
  }
}

RoomView Room::view() const {
  const bool is_short = ring_.is_short_of_room();
  return {.bytes = room_bytes_,
          .is_short = is_short,
          .files_not_here = is_short ? not_here_ : 0,
          .is_deferred = is_deferred(),
          .is_only_selective = is_short && !lacks_room_,
          .is_metered = ring_.roams() && run_.machine.is_metered,
          .spare_bytes = spare_bytes_,
          .pinned_bytes = pinned_bytes_,
          .is_disk_tight = was_disk_tight_,
          .is_evicting = !unwanted_.empty() || (!questions_.empty() && is_unwanted_part(questions_.front().part)),
          .keeps_pinned = keeps_pinned_,
          .is_making_space = evicted_ms_ && run_.now.mono_ms - *evicted_ms_ < kMakesSpaceMs,
          .has_waiting_put = puts_wait_ && run_.now.mono_ms - puts_wait_->last_ms < kSurveyAgainMs};
}

void Room::pin(std::optional<std::set<Bytes>> files, std::uint64_t bytes) {
  pinned_ = std::move(files);
  pinned_bytes_ = bytes;
}

void Room::set_selective(bool is_selective) {
  if (std::exchange(is_selective_, is_selective) != is_selective) measure();
}

void Room::set_unwanted(const std::vector<BlockKey>& spans) {
  if (!questions_.empty() && is_unwanted_part(questions_.front().part)) questions_.clear();
  unwanted_.clear();
  // An owner that has shed the past would deny a set that mixes it with present blocks.
  for (const auto part : {Part::kUnwantedPast, Part::kUnwanted}) {
    for (const auto& span : spans)
      unwanted_.push_back({span, partition_of(span.volume, block_partition_key(span)), part});
  }
  if (!spans.empty()) run_.tick_soon();
}

std::optional<Error> Room::wait_for_space() {
  if (!disk_.store.usage().full || others_have_room()) {
    puts_wait_.reset();
    return std::nullopt;
  }
  const auto now_ms = run_.now.mono_ms;
  const bool goes_on = puts_wait_ && now_ms - puts_wait_->last_ms < kWriteWaitsMs;
  puts_wait_ = Wait{goes_on ? puts_wait_->since_ms : now_ms, now_ms};
  if (now_ms - puts_wait_->since_ms > kWriteWaitsMs) return std::nullopt;
  return Error{Errc::kBusy, "the disk is full, and this host is making space; try again in a moment"};
}

bool Room::others_have_room() const { return !ring_.roams() && ring_.reaches_host_with_room(); }

std::optional<Error> Room::admit(const BlockKey& key, bool may_get_space) {
  if (ring_.roams() && run_.config.reclaim_after_ms != 0) unnamed_[key] = disk_.age_ms();
  const bool may_wait = is_nearly_short_ && (may_get_space || has_late_space(disk_.store.usage()));
  if (auto busy = may_wait ? wait_for_space() : std::nullopt) return busy;
  if (!ring_.roams()) return std::nullopt;
  const auto usage = disk_.store.usage();
  if (!is_nearly_full(usage)) return std::nullopt;
  const auto now_ms = run_.now.mono_ms;
  // A new wait lets the files in use go too, and the blocks of the journal can go once they have arrived.
  // Once nothing else can go, writes first use up the slack: else each block would wait for the one before.
  const bool is_sending = disk_.store.hint_count(kJournal) != 0 && !backlog_.journal_waits();
  if (!writes_wait_ || (is_sending && (!is_exhausted_ || usage.full))) {
    is_exhausted_ = false;
    needs_survey_ = true;
  }
  if (!writes_wait_ && !syncs_) measure();
  writes_wait_ = Wait{writes_wait_ ? writes_wait_->since_ms : now_ms, now_ms};
  const bool gets_space = (may_evict() && to_evict_bytes_ != 0 && !is_exhausted_) || has_late_space(usage);
  if (!gets_space || now_ms - writes_wait_->since_ms > kWriteWaitsMs) return std::nullopt;
  survey_ms_ = std::min(survey_ms_, now_ms + kSurveyAgainMs);
  return Error{Errc::kBusy, "the disk is nearly full, and this host is evicting files; try again in a moment"};
}

StoreUsage Room::usage_for_programs(std::uint64_t ready_bytes) const {
  auto usage = disk_.store.usage();
  usage.others_have_room = others_have_room();
  if (usage.total_bytes == 0) return usage;
  // The blocks of the journal can go once they have arrived, so a file may be larger than this disk.
  const auto reached = may_evict() && !usage.frees_in_vain ? partitions_in_reach() : 0;
  const bool is_sending = reached != 0 && !backlog_.journal_waits();
  const auto staying = pinned_bytes_ + disk_.store.hint_count(kJournal) * BlockTree::kLeafBytes;
  const auto evictable_beside = [&](std::uint64_t bytes) {
    return (usage.block_bytes - std::min(usage.block_bytes, bytes)) / kSampledPartitions * reached;
  };
  // A young block stays if its file is removed, and only a survey could tell which are.
  std::uint64_t young = 0;
  for (const auto& [until, bytes] : new_bytes_) young += bytes;
  const auto evictable = evictable_beside(staying);
  const auto free_bytes = free_for_programs(usage, std::max(ready_bytes, evictable_beside(staying + young)));
  usage.free_bytes += evictable;
  const auto room = room_for_write(usage, kBlockReserves);
  if (evictable != 0) usage.room_for_rows = std::max(usage.room_for_rows, room);
  usage.room_for_blocks = is_sending && usage.room_for_rows != 0 ? UINT64_MAX : room;
  usage.free_bytes = free_bytes;
  return usage;
}

/// Returns how many of kSampledPartitions have enough owners in reach to confirm an eviction.
std::uint64_t Room::partitions_in_reach() const {
  std::uint64_t out = 0;
  for (std::uint16_t partition = 0; partition < kPartitions; partition += kPartitions / kSampledPartitions)
    out += are_enough(partition, owners_in_reach(partition)) ? 1 : 0;
  return out;
}

void Room::defer(std::int64_t for_ms) {
  deferred_until_ms_ = run_.now.mono_ms + for_ms;
  measure();
}

void Room::seed(const Asker& asker, const PutBlockRequest& request) {
  const auto origin = run_.new_id();
  if (!may_keep(request.key)) return net_.answer(origin, asker, Error{Errc::kNoSpace, "the disk is nearly full"});
  effects_.on_save_failure(origin, [this, asker](const Error& error) { net_.answer(run_.new_id(), asker, error); });
  effects_.save_block(origin, request.key, request.bytes);
  net_.answer(origin, asker, BlockStored{});
}

void Room::measure() {
  const bool roams = ring_.roams();
  const auto usage = disk_.store.usage();
  const auto used = usage.block_bytes;
  if (roams) note_new_bytes(used);
  room_bytes_ = roams ? run_.config.room_bytes : 0;
  if (usage.total_bytes != 0) {
    const auto all = used + free_soon(usage);
    room_bytes_ = std::min(room_bytes_, all - std::min(all, left_free(usage)));
  }
  const auto margin = std::min(room_bytes_ / 10, kMostMargin);
  const auto limit = usage.frees_in_vain ? run_.config.room_bytes : room_bytes_;
  const auto goal = limit - margin / 2;
  to_evict_bytes_ = roams && used > (to_evict_bytes_ != 0 ? goal : limit) ? used - goal : 0;
  awaits_late_space_ = usage.late_kib >= kMostLateKib && used <= run_.config.room_bytes;
  keeps_pinned_ = keeps_pinned();
  is_nearly_short_ = usage.free_bytes < kNearlyShortBytes;
  const bool was_short = ring_.is_short_of_room(), was_full = ring_.is_full(run_.config.self);
  const bool is_full = usage.full || (was_full && usage.free_bytes < free_when_not_full(usage.total_bytes));
  ring_.set_full(this, is_full);
  lacks_room_ = is_deferred() || is_full || (roams && used >= room_bytes_ - (lacks_room_ ? 3 : 1) * margin);
  spare_bytes_ = room_bytes_ - margin - std::min(used, room_bytes_ - margin);
  was_disk_tight_ = roams && lacks_room_ && is_disk_tight();
  const bool evicts = lacks_room_ || (roams && is_selective_);
  ring_.set_short_of_room(this, evicts || (roams && run_.machine.is_metered), evicts);
  if (roams ? was_short && !ring_.is_short_of_room() : was_full && !is_full) anti_entropy_.compare_all();
}

void Room::note_new_bytes(std::uint64_t used) {
  const std::uint64_t young_ms = run_.config.reclaim_after_ms, step_ms = young_ms / 8 + 1;
  const auto known = std::exchange(known_bytes_, used);
  if (used > known) new_bytes_[((disk_.age_ms() + young_ms) / step_ms + 1) * step_ms] += used - known;
  new_bytes_.erase(new_bytes_.begin(), new_bytes_.upper_bound(disk_.age_ms()));
}

bool Room::may_keep(const BlockKey& key) const {
  if (!ring_.roams()) return true;
  return !pinned_ || pinned_->contains(key.file_id) ? keeps_pinned() : !is_disk_tight();
}

/// Saves keep half of the space that this host leaves free for them, or an eighth of a small disk.
bool Room::keeps_pinned() const {
  const auto usage = disk_.store.usage();
  const auto for_saves = (left_free(usage) - kBlockReserves * reserve_of(usage.total_bytes)) / 2;
  return room_for_write(usage, kBlockReserves) >= std::min(for_saves, usage.total_bytes / 8);
}

void Room::was_read(const BlockKey& key) {
  if (!ring_.roams()) return;
  if (run_.now.mono_ms - read_lately_since_ms_ > kReadLatelyMs) {
    read_lately_.clear();
    read_lately_since_ms_ = run_.now.mono_ms;
  }
  if (!read_lately_.insert(key.file_id).second) return;
  if (const auto bytes = disk_.store.read_block(key, {}))
    effects_.save_block(run_.new_id(), key, *bytes);  // renews its time
  if (survey_ || !spans_.empty() || !questions_.empty()) read_since_survey_.insert(key.file_id);
}

bool Room::is_disk_tight() const {
  const auto usage = disk_.store.usage();
  return usage.total_bytes != 0 && usage.free_bytes < left_free(usage) / 8 * 7;
}

/// Looks at the roots alone, so a file of which a part is here does not count.
void Room::count_missing() {
  if (run_.now.mono_ms < count_.next_ms) return;
  const auto page = disk_.store.tree_refs({}, count_.after, kRefsCountedAtOnce);
  if (!page) return;
  for (const auto& ref : page->refs) {
    const auto& tree = ref.tree;
    count_.missing +=
        tree.root != kHole && !disk_.has_block({ref.row.volume, tree.file_id, 0, tree.root}) && refs_.in_use(ref);
  }
  not_here_ = page->complete ? count_.missing : std::max(not_here_, count_.missing);
  if (page->complete) {
    count_ = {{}, 0, run_.now.mono_ms + kCountAgainMs};
  } else {
    count_.after = tree_ref_key(page->refs.back());
  }
}

/// While the members change, this host may be about to own blocks, and their owners may not have them yet.
bool Room::may_evict() const {
  return ring_.roams() && !ring_.placement.history().changing() && !ring_.peers.reached().empty();
}

std::vector<NodeId> Room::owners_in_reach(std::uint16_t partition) const {
  auto owners = ring_.placement.owners(partition);
  std::erase_if(owners, [this](NodeId owner) { return !ring_.peers.healthy(owner); });
  return owners;
}

/// Fewer than W copies are enough only if all owners have answered, since an absent one may have room by now.
bool Room::are_enough(std::uint16_t partition, const std::vector<NodeId>& have, std::size_t lacking) const {
  return met_by(ring_.placement.write_quorums(partition), have) ||
         (have.size() + lacking == ring_.placement.owners(partition).size() && ring_.is_held(partition, have));
}

/// Much may have changed since the order was found.
bool Room::stays(const Bytes& file_id, Part part) const {
  if (is_unwanted_part(part)) return is_pinned(file_id);
  if (to_evict_bytes_ == 0) return true;
  if (is_past_part(part)) return false;
  if (is_pinned(file_id)) return true;
  if (in_use_->contains(file_id) && part != Part::kReplaced) return part == Part::kSpare || !writes_wait_;
  return read_since_survey_.contains(file_id) && !writes_wait_;
}

void Room::survey() {
  is_exhausted_ |= !survey_ && !needs_survey_;
  if (run_.now.mono_ms < survey_ms_) return;
  run_.tick_soon();
  if (!survey_) {
    survey_.emplace();
    read_since_survey_.clear();
    needs_survey_ = false;
  }
  if (!survey_->survey_some(run_, disk_)) return;
  spans_ = survey_->take(*in_use_, room_bytes_);
  survey_.reset();
  waiting_bytes_ = 0;
  survey_ms_ = run_.now.mono_ms + kSurveyAgainMs + kSurveyRestPerSpanMs * std::ssize(spans_);
}

/// Returns nullopt if all blocks of the span stay, or if it is unknown which.
std::optional<std::set<Digest256>> Room::blocks_that_stay(const EvictedSpan& span) const {
  if (stays(span.first.file_id, span.part)) return std::nullopt;
  if (!is_past_part(span.part) && span.part != Part::kReplaced) return std::set<Digest256>();
  const auto refs = refs_of_file(disk_.store, span.first);
  if (!refs) return std::nullopt;
  std::set<BlockTree> trees;
  for (const auto& ref : *refs) {
    const bool is_held_open = !ref.holder.empty() && ref.holder != kMemberHolder;
    if (!is_of_past(ref) && (is_past_part(span.part) || is_held_open || refs_.in_use(ref))) trees.insert(ref.tree);
  }
  return blocks_of_trees(disk_.store, trees, span.first);
}

/// Takes at most `most` blocks of the first span.
BlockSet Room::take_blocks(std::deque<EvictedSpan>& spans, std::size_t most) {
  auto& span = spans.front();
  const auto staying = blocks_that_stay(span);
  BlockSet out{span.first.volume, span.first.file_id, span.first.span, {}};
  auto before = block_key_bytes(span.first);
  before.pop_back();
  const auto page =
      staying ? disk_.store.items(ItemKind::kBlock, span.partition, before, most + 1).value_or(ItemPage{}) : ItemPage{};
  for (const auto& item : page.items) {
    const auto key = parse_block_key(item.key);
    if (!key || !span.has(*key)) break;
    span.first.hash = key->hash;
    if (most-- == 0) return out;
    const bool is_young = item.put_at + run_.config.reclaim_after_ms > disk_.age_ms();  // its version may yet come
    if (!staying->contains(key->hash) && !(is_young && is_past_part(span.part))) out.hashes.push_back(key->hash);
  }
  spans.pop_front();
  return out;
}

/// Whether other files can go soon, so that those in use need not.
bool Room::awaits_journal() const {
  return waiting_bytes_ != 0 && disk_.store.hint_count(kJournal) != 0 && !backlog_.journal_waits() && writes_wait_ &&
         run_.now.mono_ms - writes_wait_->since_ms < kWriteWaitsMs / 3;
}

void Room::ask_for_room() {
  const auto goes_later = is_disk_tight() ? 0 : waiting_bytes_;
  if (goes_later >= to_evict_bytes_) return spans_.clear();
  ask_owners(spans_,
             std::min<std::size_t>((to_evict_bytes_ - goes_later) / BlockTree::kLeafBytes + 1, kMostEvictedAtOnce));
}

void Room::ask_owners(std::deque<EvictedSpan>& spans, std::size_t most) {
  run_.tick_soon();
  for (auto looks = kPageItems; looks > 0 && most > 0 && !spans.empty() && questions_.size() < kMostQuestions;
       --looks) {
    Question question;
    question.partition = spans.front().partition;
    question.part = spans.front().part;
    // The answers for the earlier part may end the wait, or take blocks out of this one.
    if (!questions_.empty() && questions_.front().part != question.part) return;
    if (question.part == Part::kInUse && awaits_journal()) return spans.clear();
    const auto owners = owners_in_reach(question.partition);
    if (!are_enough(question.partition, owners)) {
      spans.pop_front();
      continue;
    }
    question.blocks = take_blocks(spans, std::min(most, kBlocksOfQuestion));
    if (question.blocks.hashes.empty()) continue;
    most -= question.blocks.hashes.size();
    auto& asked = questions_.emplace_back(std::move(question));
    for (const auto owner : owners) {
      const CallTerms terms{.least_wait_ms = kOwnersSyncMs, .ttl_ms = ring_.patience_ms(owner)};
      net_.calls.ask(asked.pending, owner, SyncBlocks{.blocks = asked.blocks, .checks = true}, terms,
                     [&asked](const auto& got) {
                       if (got) (got->all ? asked.have : asked.lack).push_back(got.from);
                     });
    }
  }
}

void Room::begin_recall() {
  recall_.noted_from = disk_.age_ms();
  for (std::uint16_t partition = 0; partition < kPartitions; ++partition) {
    if (disk_.store.sum(ItemKind::kBlock, partition).items != 0) recall_.partitions.push_back(partition);
  }
}

/// The disk does not say which blocks clients have put, so this enters all young ones into unnamed_, a page at a time.
/// Returns whether unnamed_ is complete.
bool Room::recall_unnamed() {
  const auto is_young = [this](std::uint64_t at) { return at + run_.config.reclaim_after_ms > disk_.age_ms(); };
  if (!is_young(recall_.noted_from.value_or(0))) return true;
  for (std::size_t items = 0; !recall_.partitions.empty() && items < kPageItems;) {
    const auto page = disk_.store.items(ItemKind::kBlock, recall_.partitions.back(), recall_.after, kPageItems);
    if (!page) return false;
    run_.tick_soon();
    items += page->items.size();
    for (const auto& item : page->items) {
      const auto key = parse_block_key(item.key);
      if (key && is_young(item.put_at)) unnamed_.try_emplace(*key, item.put_at);
    }
    recall_.after = page->complete ? Bytes() : page->last;
    if (page->complete) recall_.partitions.pop_back();
  }
  return recall_.partitions.empty();
}

/// Whether the near hosts have all versions of the block's file. They count copies from the names down, so they would
/// not notice that any other block is a last copy. Takes the blocks of these versions out of unnamed_.
bool Room::has_sent_rows(const BlockKey& block) {
  const auto& store = disk_.store;
  auto refs = refs_of_file(store, block);
  if (!refs) return false;
  // A long copy, or an open file without a name, may get its first version when its blocks are old.
  const auto is_of_client = [](const TreeRef& ref) {
    return !ref.holder.empty() && ref.holder != kMemberHolder && !is_of_past(ref);
  };
  const auto is_of_version = [](const TreeRef& ref) { return ref.holder.empty() || is_of_past(ref); };
  if (std::ranges::any_of(*refs, is_of_client) && std::ranges::none_of(*refs, is_of_version)) return false;
  std::erase_if(*refs, [](const TreeRef& ref) { return !ref.holder.empty(); });
  const auto is_unsent = [&](const TreeRef& ref) {
    return store.has_hint(kJournal, ref.row) || store.has_hint(kWithheld, ref.row);
  };
  if (std::ranges::any_of(*refs, is_unsent)) return false;
  // All spans at once, since the root may go next.
  for (BlockKey span{block.volume, block.file_id, 0, {}};; ++span.span) {
    const auto next = unnamed_.lower_bound(span);
    if (next == unnamed_.end() || next->first.volume != span.volume || next->first.file_id != span.file_id) return true;
    span.span = next->first.span;
    for (const auto& ref : *refs) {
      for (const auto& hash : blocks_of_trees(store, {ref.tree}, span).value_or(std::set<Digest256>()))
        unnamed_.erase({span.volume, span.file_id, span.span, hash});
    }
    if (span.span == UINT64_MAX) return true;
  }
}

void Room::evict() {
  const auto questions = std::exchange(questions_, {});
  // The owners may have such a block from an older version, and be about to reclaim it.
  const auto journal = disk_.store.block_hints(kJournal, 0, kMostJournalBlocks);
  if (!journal || journal->size() == kMostJournalBlocks) return spans_.clear();
  std::set<ByteView> on_their_way;
  for (const auto& hint : *journal) on_their_way.insert(hint.key.file_id);
  Batch batch;
  for (const auto& question : questions) {
    const auto& blocks = question.blocks;
    if (stays(blocks.file_id, question.part)) continue;
    const bool is_on_its_way = on_their_way.contains(blocks.file_id) || !has_sent_rows(blocks.key({}));
    // Owners that are short of room leave the blocks of the history to one of them.
    const bool is_shed = is_past_part(question.part) && !question.lack.empty() && !question.have.empty();
    const bool is_safe = are_enough(question.partition, question.have, question.lack.size()) || is_shed ||
                         run_.bug(PlantedBug::kEvictUnconfirmed);
    if (!is_unwanted_part(question.part) && (is_on_its_way || !is_safe))
      waiting_bytes_ += blocks.hashes.size() * BlockTree::kLeafBytes;
    if (is_on_its_way) continue;
    const bool is_only_here = !question.lack.empty() && question.have.empty();  // else they give it to each other
    // An entry that no owner takes would hold up the removals that make room there.
    const bool can_send = !std::ranges::all_of(ring_.placement.owners(question.partition),
                                               [this](NodeId owner) { return ring_.is_full(owner); });
    for (const auto& hash : blocks.hashes) {
      if (is_safe && !unnamed_.contains(blocks.key(hash))) batch.erase_blocks.push_back(blocks.key(hash));
      if (!is_safe && is_only_here && can_send) backlog_.keep_hint(batch, kJournal, blocks.key(hash));
    }
  }
  const auto freed_bytes = batch.erase_blocks.size() * BlockTree::kLeafBytes;
  if (batch.empty()) return;
  effects_.save(run_.new_id(), std::move(batch));
  syncs_ = true;
  effects_.after_sync(run_.new_id(), [this, freed_bytes] {
    syncs_ = false;
    known_bytes_ -= std::min(known_bytes_, freed_bytes);
    if (freed_bytes != 0) writes_wait_.reset(), evicted_ms_ = run_.now.mono_ms;
    measure();
    if (to_evict_bytes_ == 0) survey_ms_ = 0;  // only a survey that was not enough needs a rest
  });
}

}  // namespace kinfs::cluster
