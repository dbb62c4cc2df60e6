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
  const auto& history = core_.placement.history();
  return !history.changing() && history.head().id == head_ && history.is_member(core_.config.self);
}

void Surrender::tick() {
  if (!queue_.empty()) core_.tick_soon();
  if (queue_.empty() || syncs_) return;
  if (!still_holds()) {
    check_.reset();
    return queue_.clear();
  }
  auto& first = queue_.front();
  if (core_.changes(first.kind, first.partition) != first.changes || core_.keeps(first.kind, first.partition)) {
    check_.reset();
  } else if (!check_) {
    auto page = core_.store.items(first.kind, first.partition, after_, kPageItems).value_or(ItemPage{});
    after_ = page.complete ? Bytes() : page.last;
    check_.emplace(core_, first.kind, std::move(page.items));
  }
  if (check_) {
    if (!core_.bug(PlantedBug::kSurrenderUnconfirmed) && !check_->step()) return;
    if (!check_->items().empty()) erase(*check_);
    check_.reset();
    first.changes = core_.changes(first.kind, first.partition);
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
      if (!core_.withholding.covers(*row)) batch.erase_rows.push_back(std::move(*row));
    } else if (auto block = parse_block_key(item.key); block && queue_.front().kind == ItemKind::kBlock) {
      batch.erase_blocks.push_back(std::move(*block));
    }
  }
  if (!batch.erase_rows.empty()) {
    const auto partition = queue_.front().partition;
    (void)core_.dots.with_floor(this, partition, {});  // what is not here now may live
    batch.meta = core_.dots.erases(partition);
  }
  core_.count(&Counters::rows_surrendered, batch.erase_rows.size());
  core_.count(&Counters::blocks_surrendered, batch.erase_blocks.size());
  const auto origin = core_.new_id();
  core_.on_save_failure(origin, [this](const Error&) {
    queue_.clear();
    syncs_ = false;
  });
  core_.save(origin, std::move(batch));
  syncs_ = true;
  core_.after_sync(origin, [this] { syncs_ = false; });
}

}  // namespace kinfs::cluster
