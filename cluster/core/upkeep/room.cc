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
constexpr std::int64_t kMeasureMs = 100;
constexpr std::int64_t kSurveyAgainMs = 1000;
constexpr std::int64_t kSurveyRestPerSpanMs = 5;
constexpr std::int64_t kOwnersSyncMs = 5000;
constexpr std::int64_t kCountAgainMs = 1000;
constexpr std::int64_t kReadLatelyMs = 2000;
constexpr std::size_t kRefsCountedAtOnce = 64;
constexpr std::size_t kMostQuestions = 64;
constexpr std::size_t kBlocksOfQuestion = 64;
constexpr std::size_t kMostEvictedAtOnce = 256;  // an owner may read each block that it is asked about
constexpr std::size_t kMostJournalBlocks = 100'000;

std::uint64_t left_free(const StoreUsage& usage) {
  return std::clamp(usage.total_bytes / 10, kLeastLeftFree, kMostLeftFree);
}

/// Returns none if they cannot be read.
std::vector<TreeRef> refs_of_file(const Reader& store, const BlockKey& block) {
  return store.tree_refs(tree_ref_prefix(block.volume, block.file_id), {}, SIZE_MAX).value_or(TreeRefPage{}).refs;
}

bool is_same_span(const BlockKey& a, const BlockKey& b) {
  return a.volume == b.volume && a.span == b.span && a.file_id == b.file_id;
}

}  // namespace

void Room::tick() {
  if (syncs_) return;
  if (core_.now.mono_ms >= measure_ms_) {
    measure_ms_ = core_.now.mono_ms + kMeasureMs;
    measure();
    if (core_.is_short_of_room() && core_.roams()) count_missing();
  }
  if (!may_evict()) {
    survey_.reset();
    spans_.clear();
    return questions_.clear();
  }
  if (!pinned_) return;
  if (questions_.empty()) return spans_.empty() ? survey() : ask_owners();
  if (std::ranges::all_of(questions_, &OpenCalls::empty, &Question::pending)) evict();
}

void Room::defer(std::int64_t for_ms) {
  deferred_until_ms_ = core_.now.mono_ms + for_ms;
  measure();
}

void Room::seed(const Asker& asker, const PutBlockRequest& request) {
  const auto origin = core_.new_id();
  if (!may_keep(request.key)) return core_.answer(origin, asker, Error{Errc::kNoSpace, "the disk is nearly full"});
  core_.on_save_failure(origin, [this, asker](const Error& error) { core_.answer(core_.new_id(), asker, error); });
  core_.save_block(origin, request.key, request.bytes);
  core_.answer(origin, asker, BlockStored{});
}

void Room::measure() {
  const bool roams = core_.roams();
  const auto usage = core_.store.usage();
  const auto used = usage.block_bytes;
  room_bytes_ = roams ? core_.config.room_bytes : UINT64_MAX;
  if (usage.total_bytes != 0) {
    const auto all = used + usage.free_bytes;
    const auto stays_free = roams ? left_free(usage) : kBlockReserves * reserve_of(usage.total_bytes);
    room_bytes_ = std::min(room_bytes_, all - std::min(all, stays_free));
  }
  const auto margin = std::min(room_bytes_ / 10, kMostMargin);
  const auto goal = room_bytes_ - margin / 2;
  to_evict_bytes_ = roams && used > (to_evict_bytes_ != 0 ? goal : room_bytes_) ? used - goal : 0;
  const bool was_short = core_.is_short_of_room(), was_full = core_.is_full(core_.config.self);
  core_.set_full(this, usage.full);
  core_.set_short_of_room(this, is_deferred() || usage.full || used >= room_bytes_ - (was_short ? 3 : 1) * margin);
  if (roams ? was_short && !core_.is_short_of_room() : was_full && !usage.full) anti_entropy_.compare_all();
}

bool Room::may_keep(const BlockKey& key) const {
  return !core_.roams() || !pinned_ || pinned_->contains(key.file_id) || !is_disk_tight();
}

void Room::was_read(const BlockKey& key) {
  if (!core_.roams()) return;
  if (core_.now.mono_ms - read_lately_since_ms_ > kReadLatelyMs) {
    read_lately_.clear();
    read_lately_since_ms_ = core_.now.mono_ms;
  }
  if (!read_lately_.insert(key.file_id).second) return;
  if (const auto bytes = core_.store.read_block(key, {}))
    core_.save_block(core_.new_id(), key, *bytes);  // renews its time
  if (may_evict()) read_since_survey_.insert(key.file_id);
}

bool Room::is_disk_tight() const {
  const auto usage = core_.store.usage();
  return usage.total_bytes != 0 && usage.free_bytes < left_free(usage) / 8 * 7;
}

/// Looks at the roots alone, so a file of which a part is here does not count.
void Room::count_missing() {
  if (core_.now.mono_ms < count_.next_ms) return;
  const auto page = core_.store.tree_refs({}, count_.after, kRefsCountedAtOnce);
  if (!page) return;
  for (const auto& ref : page->refs) {
    const auto& tree = ref.tree;
    count_.missing +=
        tree.root != kHole && !core_.has_block({ref.row.volume, tree.file_id, 0, tree.root}) && refs_.in_use(ref);
  }
  not_here_ = page->complete ? count_.missing : std::max(not_here_, count_.missing);
  if (page->complete) {
    count_ = {{}, 0, core_.now.mono_ms + kCountAgainMs};
  } else {
    count_.after = tree_ref_key(page->refs.back());
  }
}

/// While the members change, this host may be about to own blocks, and their owners may not have them yet.
bool Room::may_evict() const {
  return to_evict_bytes_ != 0 && core_.roams() && !core_.placement.history().changing() &&
         !core_.peers.reached().empty();
}

void Room::survey() {
  if (core_.now.mono_ms < survey_ms_) return;
  core_.tick_soon();
  if (!survey_) {
    survey_.emplace();
    read_since_survey_.clear();
  }
  auto& [partition, after, spans, used, with_past] = *survey_;
  for (std::size_t items = 0; partition < kPartitions && items < kPageItems;) {
    const bool is_empty = core_.store.sum(ItemKind::kBlock, partition).items == 0;
    const auto page =
        is_empty ? ItemPage{} : core_.store.items(ItemKind::kBlock, partition, after, kPageItems).value_or(ItemPage{});
    items += page.items.size();
    for (const auto& item : page.items) {
      auto key = parse_block_key(item.key);
      if (!key) continue;
      if (!used.contains(key->file_id) && std::ranges::any_of(refs_of_file(core_.store, *key), is_of_past)) {
        with_past.insert(key->file_id);
      }
      auto& last = used[key->file_id];
      last = std::max(last, item.put_at);
      if (spans.empty() || !is_same_span(spans.back().first, *key)) spans.push_back({std::move(*key), partition});
    }
    after = page.complete ? Bytes() : page.last;
    if (page.complete) ++partition;
  }
  if (partition < kPartitions) return;
  spans_ = std::move(spans);
  std::sort(spans_.begin(), spans_.end(), [this](const Span& a, const Span& b) {
    return std::tie(survey_->used.at(a.first.file_id), a.first) < std::tie(survey_->used.at(b.first.file_id), b.first);
  });
  auto past = spans_;
  std::erase_if(past, [this](const Span& span) { return !survey_->with_past.contains(span.first.file_id); });
  for (auto& span : past) span.is_past = true;
  spans_.insert(spans_.begin(), past.begin(), past.end());
  survey_.reset();
  waiting_bytes_ = 0;
  survey_ms_ = core_.now.mono_ms + kSurveyAgainMs + kSurveyRestPerSpanMs * std::ssize(spans_);
}

/// Returns the blocks of the span to which other references than those of the history lead; nullopt: that is unknown.
std::optional<std::set<Digest256>> Room::needed_without_past(const BlockKey& span) const {
  const auto refs = refs_of_file(core_.store, span);
  if (refs.empty()) return std::nullopt;
  std::set<BlockTree> trees;
  for (const auto& ref : refs) {
    if (!is_of_past(ref)) trees.insert(ref.tree);
  }
  return blocks_of_trees(core_.store, trees, span);
}

/// Takes at most `most` blocks of the first span.
BlockSet Room::take_blocks(std::size_t most) {
  auto& [first, partition, is_past] = spans_.front();
  const auto needed = is_past ? needed_without_past(first) : std::nullopt;
  BlockSet out{first.volume, first.file_id, first.span, {}};
  auto before = block_key_bytes(first);
  before.pop_back();
  const auto page = (is_past ? !needed : stays(first.file_id))
                        ? ItemPage{}
                        : core_.store.items(ItemKind::kBlock, partition, before, most + 1).value_or(ItemPage{});
  for (const auto& item : page.items) {
    const auto key = parse_block_key(item.key);
    if (!key || !is_same_span(*key, first)) break;
    first.hash = key->hash;
    if (most-- == 0) return out;
    const bool is_young = item.put_at + core_.config.reclaim_after_ms > core_.age_ms();  // its version may yet come
    if (is_past && (is_young || needed->contains(key->hash))) continue;
    out.hashes.push_back(key->hash);
  }
  spans_.pop_front();
  return out;
}

void Room::ask_owners() {
  const auto goes_later = is_disk_tight() ? 0 : waiting_bytes_;
  if (goes_later >= to_evict_bytes_) return spans_.clear();
  auto left = std::min<std::size_t>((to_evict_bytes_ - goes_later) / BlockTree::kLeafBytes + 1, kMostEvictedAtOnce);
  while (left > 0 && !spans_.empty() && questions_.size() < kMostQuestions) {
    Question question;
    question.partition = spans_.front().partition;
    question.is_past = spans_.front().is_past;
    auto owners = core_.placement.owners(question.partition);
    std::erase_if(owners, [this](NodeId owner) { return !core_.peers.healthy(owner); });
    if (!met_by(core_.placement.write_quorums(question.partition), owners)) {
      spans_.pop_front();
      continue;
    }
    question.blocks = take_blocks(std::min(left, kBlocksOfQuestion));
    if (question.blocks.hashes.empty()) continue;
    left -= question.blocks.hashes.size();
    auto& asked = questions_.emplace_back(std::move(question));
    for (const auto owner : owners) {
      const CallTerms terms{.wait_ms = kOwnersSyncMs, .ttl_ms = core_.patience_ms(owner)};
      core_.calls.ask(asked.pending, owner, SyncBlocks{asked.blocks}, terms, [&asked](const auto& got) {
        if (got && got->all) asked.have.push_back(got.from);
        asked.is_lacked |= got && !got->all;
      });
    }
  }
}

void Room::evict() {
  const auto questions = std::exchange(questions_, {});
  // The owners may have such a block from an older version, and be about to reclaim it.
  const auto journal = core_.store.block_hints(kJournal, 0, kMostJournalBlocks);
  if (!journal || journal->size() == kMostJournalBlocks) return spans_.clear();
  std::set<ByteView> on_their_way;
  for (const auto& hint : *journal) on_their_way.insert(hint.key.file_id);
  Batch batch;
  for (const auto& question : questions) {
    const auto& blocks = question.blocks;
    if (!question.is_past && stays(blocks.file_id)) continue;
    const bool is_on_its_way = on_their_way.contains(blocks.file_id);
    const bool is_safe = met_by(core_.placement.write_quorums(question.partition), question.have) ||
                         core_.bug(PlantedBug::kEvictUnconfirmed);
    if (is_on_its_way || !is_safe) waiting_bytes_ += blocks.hashes.size() * BlockTree::kLeafBytes;
    if (is_on_its_way) continue;
    const bool is_only_here = question.is_lacked && question.have.empty();  // else they give it to each other
    for (const auto& hash : blocks.hashes) {
      if (is_safe) batch.erase_blocks.push_back(blocks.key(hash));
      if (!is_safe && is_only_here) core_.keep_hint(batch, kJournal, blocks.key(hash));
    }
  }
  if (batch.empty()) return;
  core_.save(core_.new_id(), std::move(batch));
  syncs_ = true;
  core_.after_sync(core_.new_id(), [this] {
    syncs_ = false;
    measure();
    if (to_evict_bytes_ == 0) survey_ms_ = 0;  // only a survey that was not enough needs a rest
  });
}

}  // namespace kinfs::cluster
