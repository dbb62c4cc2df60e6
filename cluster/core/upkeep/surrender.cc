#include "cluster/core/upkeep/surrender.h"

#include "cluster/core/upkeep/partition_sums.h"
#include "storage/model/record_codec.h"

namespace kinfs::cluster {

void Surrender::begin(const LayoutId& head, const std::vector<Confirmed>& all) {
  head_ = head;
  queue_.assign(all.begin(), all.end());
  after_.clear();
}

bool Surrender::still_holds() const {
  const auto& history = ring_.placement.history();
  return !history.changing() && history.head().id == head_ && history.is_member(run_.config.self);
}

void Surrender::tick() {
  if (!queue_.empty()) run_.tick_soon();
  if (queue_.empty() || syncs_) return;
  if (!still_holds()) {
    check_.reset();
    return queue_.clear();
  }
  auto& first = queue_.front();
  if (disk_.changes.count(first.kind, first.partition) != first.changes || ring_.keeps(first.kind, first.partition)) {
    check_.reset();
  } else if (!check_) {
    auto page = disk_.store.items(first.kind, first.partition, after_, kPageItems).value_or(ItemPage{});
    after_ = page.complete ? Bytes() : page.last;
    check_.emplace(CopyCheck::Uses(run_, ring_, disk_, backlog_, net_), first.kind, std::move(page.items));
  }
  if (check_) {
    if (!run_.bug(PlantedBug::kSurrenderUnconfirmed) && !check_->step()) return;
    if (!check_->items().empty()) erase(*check_);
    check_.reset();
    first.changes = disk_.changes.count(first.kind, first.partition);
    if (!after_.empty()) return;
  }
  queue_.pop_front();
  after_.clear();
}

void Surrender::erase(const CopyCheck& check) {
  Batch batch;
  for (const auto& item : check.items()) {
    if (std::ranges::count(check.unconfirmed(), item.key) != 0) continue;
    if (auto row = parse_row_key(item.key); row && queue_.front().kind == ItemKind::kRow) {
      if (!backlog_.withholding.covers(*row)) batch.erase_rows.push_back(std::move(*row));
    } else if (auto block = parse_block_key(item.key); block && queue_.front().kind == ItemKind::kBlock) {
      batch.erase_blocks.push_back(std::move(*block));
    }
  }
  if (!batch.erase_rows.empty()) {
    const auto partition = queue_.front().partition;
    (void)disk_.dots.with_floor(this, partition, {});  // what is not here now may live
    batch.meta = disk_.dots.erases(partition);
  }
  run_.count(&Counters::rows_surrendered, batch.erase_rows.size());
  run_.count(&Counters::blocks_surrendered, batch.erase_blocks.size());
  const auto origin = run_.new_id();
  effects_.on_save_failure(origin, [this](const Error&) {
    queue_.clear();
    syncs_ = false;
  });
  effects_.save(origin, std::move(batch));
  syncs_ = true;
  effects_.after_sync(origin, [this] { syncs_ = false; });
}

}  // namespace kinfs::cluster
