#include "cluster/core/upkeep/scrub.h"

#include <algorithm>
#include <utility>

#include "storage/model/record_codec.h"

namespace kinfs::cluster {
namespace {

constexpr std::int64_t kFirstScrubMs = 60'000;
constexpr std::int64_t kRunsPerPass = 7;
constexpr std::size_t kPage = 64;
constexpr std::size_t kRowPage = 64;
constexpr std::size_t kEmptyPlacesPerTick = 128;  // where there is nothing
constexpr std::uint64_t kUsualBlockBytes = 256 << 10;
constexpr std::size_t kMostBeyondRepair = 1000;  // that are remembered

}  // namespace

void Scrub::count_blocks() {
  blocks_ = 0;
  for (std::uint16_t p = 0; p < kPartitions; ++p) blocks_ += disk_.store.sum(ItemKind::kBlock, p).items;
}

void Scrub::start() {
  count_blocks();
  const bool is_new = blocks_ == 0 && disk_.store.usage().rows_estimate == 0;
  const auto first_ms = std::min<std::int64_t>(kFirstScrubMs, run_.config.scrub_interval_ms);
  next_ms_ = run_.now.real_ms() + (is_new ? std::max(first_ms, lead_ms()) : first_ms);
  if (disk_.dots.lacks_any()) return hurry();  // that disk may have damaged more, anywhere
  at_ = run_.config.scrub_from;
}

double Scrub::done() const {
  const bool is_begun = at_.kind == ItemKind::kBlock || !at_.after.empty();
  return (at_.partition + (is_begun ? 0.5 : 0)) / kPartitions;
}

void Scrub::hurry() {
  disk_.store.forget_cached();
  hurries_ = true;
  next_ms_ = run_.now.real_ms();
}

std::int64_t Scrub::lead_ms() const { return run_.config.scrub_interval_ms / kRunsPerPass; }

bool Scrub::is_due() {
  if (!hurries_ && (run_.config.scrub_interval_ms == 0 || run_.machine.is_on_battery)) return false;
  const auto now_ms = run_.now.real_ms();
  next_ms_ = std::max(next_ms_, now_ms);
  is_in_run_ = next_ms_ == now_ms || (is_in_run_ && next_ms_ - now_ms < lead_ms());
  const bool is_now = next_ms_ == now_ms || (is_in_run_ && !run_.rest.works(run_.now.mono_ms));
  run_.rest.tick_by(run_.now.mono_ms + (is_now ? 0 : next_ms_ - now_ms));
  return is_now;
}

/// Between two blocks or pages of rows, so that a pass takes as long as it should.
std::int64_t Scrub::pause_ms() const {
  if (hurries_) return 0;
  const auto usage = disk_.store.usage();
  const auto row_pages = std::min<std::uint64_t>(usage.rows_estimate, usage.rows_estimate / kRowPage + kPartitions);
  const auto blocks = std::max(usage.block_bytes / kUsualBlockBytes, blocks_);
  return run_.config.scrub_interval_ms / static_cast<std::int64_t>(blocks + row_pages + 1);
}

void Scrub::next_place() {
  if (at_.kind == ItemKind::kBlock) ++at_.partition;
  at_.kind = at_.kind == ItemKind::kRow ? ItemKind::kBlock : ItemKind::kRow;
  at_.after.clear();
  last_page_ = false;
}

/// Reads a page of rows, or a block. False: the pass ended, or there is nothing where it looked.
bool Scrub::step() {
  for (std::size_t looks = 0; at_.partition < kPartitions && looks < kEmptyPlacesPerTick;) {
    if (!page_.empty()) {
      at_.after = std::move(page_.front().key);
      page_.pop_front();
      const auto key = parse_block_key(at_.after);
      if (!key) continue;
      look(*key);
      return true;
    }
    ++looks;
    const auto& [partition, kind, after] = at_;
    // Data that is not owned here is read too: it counts as a copy, and may be the last one.
    auto page =
        last_page_ ? ItemPage{} : disk_.store.items(kind, partition, after, kind == ItemKind::kRow ? kRowPage : kPage);
    if (!page || page->items.empty()) {
      next_place();
      continue;
    }
    last_page_ = page->complete;
    if (kind == ItemKind::kRow) {
      at_.after = page->items.back().key;
      look(page->items);
      return true;
    }
    page_.assign(std::make_move_iterator(page->items.begin()), std::make_move_iterator(page->items.end()));
  }
  return false;
}

void Scrub::tick() {
  rows_.tick();
  if (restoring_ || !is_due()) return;
  if (step()) {
    next_ms_ += pause_ms();
    return;
  }
  if (at_.partition < kPartitions || !rows_.idle()) return;
  run_.count(&Counters::scrub_passes);
  // Blocks of removed files have gone meanwhile.
  std::erase_if(beyond_repair_, [this](const BlockKey& key) {
    const auto block = disk_.store.get_block(key);
    return block || block.error().code == Errc::kNotFound;
  });
  count_blocks();
  at_ = {};
  is_in_run_ &= !hurries_;
  next_ms_ += std::exchange(hurries_, false) ? lead_ms() : std::min(pause_ms(), lead_ms());
}

void Scrub::look(const std::vector<Item>& rows) {
  run_.count(&Counters::rows_scrubbed, rows.size());
  for (const auto& item : rows) {
    if (item.oldest != Hlc{}) continue;
    auto key = parse_row_key(item.key);
    // A key in the format of another version of kinfs is not damaged.
    if (!key) continue;
    const auto row = disk_.store.get(*key);
    if (row || row.error().code != Errc::kCorrupt) continue;
    run_.count(&Counters::rows_damaged);
    if (!run_.bug(PlantedBug::kScrubLooksAway)) rows_.found(std::move(*key));
  }
}

void Scrub::look(const BlockKey& key) {
  run_.count(&Counters::blocks_scrubbed);
  const auto block = disk_.store.get_block(key);
  if (block || block.error().code != Errc::kCorrupt) {
    if (block) beyond_repair_.erase(key);
    return;
  }
  run_.count(&Counters::blocks_damaged);
  if (run_.bug(PlantedBug::kScrubLooksAway)) return;
  if (const auto twin = read_any_twin(disk_.store, key); twin && sha256(*twin) == key.hash) return restore(key, twin);
  restoring_.emplace();
  restoring_->key = key;
  const auto partition = partition_of(key.volume, block_partition_key(key));
  for (const auto keeper : ring_.placement.keepers(ItemKind::kBlock, partition)) {
    if (keeper != run_.config.self && ring_.peers.healthy(keeper)) restoring_->left.push_back(keeper);
  }
  ask_next();
}

void Scrub::ask_next() {
  if (restoring_->left.empty()) {
    if (beyond_repair_.size() < kMostBeyondRepair) beyond_repair_.insert(restoring_->key);
    return restoring_.reset();
  }
  const auto then = [this, key = restoring_->key](const BlockSender::Fetched& got) {
    if (!got || !got->bytes) return ask_next();
    restoring_.reset();
    restore(key, got->bytes);
  };
  net_.block_sender.fetch(restoring_->asked, restoring_->left.back(), {restoring_->key}, {}, then);
  restoring_->left.pop_back();
}

void Scrub::restore(const BlockKey& key, const SharedBytes& bytes) {
  beyond_repair_.erase(key);
  run_.count(&Counters::blocks_restored);
  const auto origin = run_.new_id();
  effects_.on_save_failure(origin, [this](const Error&) { run_.uncount(&Counters::blocks_restored); });
  // Over what is there: the store compares that with the hash first.
  effects_.save_block(origin, key, bytes);
}

}  // namespace kinfs::cluster
