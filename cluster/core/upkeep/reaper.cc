#include "cluster/core/upkeep/reaper.h"

#include <algorithm>

#include "cluster/core/upkeep/clones.h"
#include "storage/model/record_codec.h"

namespace kinfs::cluster {
namespace {
constexpr std::size_t kChosenAtMost = 256;    // partitions in one pass
constexpr std::int64_t kReapSyncMs = 30'000;  // a disk that has much to write
}  // namespace

bool Reaper::may_begin() const {
  if (run_.config.reap_after_ms == 0 || run_.config.compare_interval_ms == 0) return false;
  const auto& history = ring_.placement.history();
  return run_.now.mono_ms >= next_ms_ && !history.changing() && history.is_member(run_.config.self);
}

bool Reaper::still_holds() const {
  const auto& history = ring_.placement.history();
  return !history.changing() && history.head().id == pass_->head;
}

bool Reaper::is_first(std::uint16_t partition) const {
  const auto owners = ring_.placement.head().owners(partition);
  return !owners.empty() && owners.front() == run_.config.self;
}

/// Rows that this disk has lost may go from laptop to laptop.
bool Reaper::may_be_absent(NodeId keeper, Shard shard) const {
  if ((disk_.lacks(shard) || !disk_.has_compared_with_all()) && !run_.bug(PlantedBug::kReapWithoutAbsent)) return false;
  return !ring_.placement.owns(keeper, shard) && !run_.bug(PlantedBug::kReapOnlyTogether);
}

/// A member that has gone, or has lost its rows, may have given a last copy to a keeper that had agreed before.
void Reaper::follow_members() {
  const auto& hosts = ring_.placement.hosts();
  has_loss_ |= std::erase_if(agreed_, [&](const auto& entry) { return !hosts.contains(entry.first); }) != 0;
  for (const auto node : hosts) {
    for (auto& [shard, agreement] : agreed_[node]) agreement.until = has_loss_ ? Hlc{} : agreement.until;
  }
  if (std::exchange(has_loss_, false)) horizon_.forget_rises();
}

/// A stand-in may take a version that its horizon has passed, when a put is sent again. After a loss, that may be the
/// last copy. Its horizon rises no further until it has handed the version over.
bool Reaper::waits_for_stand_in(Shard shard) const {
  if (run_.bug(PlantedBug::kAgreeAcrossDisks) || run_.bug(PlantedBug::kReapWithoutHorizon)) return false;
  const auto& head = ring_.placement.head();
  const auto stand_ins = head.preference(shard).subspan(head.keepers(ItemKind::kRow, shard).size());
  return !std::ranges::all_of(stand_ins, [this](NodeId node) { return horizon_.has_risen(node); });
}

Reaper::Agreement Reaper::agreed(NodeId keeper, Shard shard) const {
  if (run_.bug(PlantedBug::kReapWithoutAbsent)) return {pass_->floor};
  const auto it = agreed_.find(keeper);
  return it != agreed_.end() && it->second.contains(shard) ? it->second.at(shard) : Agreement{};
}

/// Whether a pass could reap the oldest removed row, whose clock is `grave`, get a new agreement, or give a floor.
bool Reaper::can_get_on(Shard shard, Hlc grave) const {
  const bool is_due = grave <= pass_->floor;
  if (!is_due && disk_.floor(shard) == Hlc{}) return false;
  bool waits = false;
  for (const auto keeper : ring_.placement.head().keepers(ItemKind::kRow, shard)) {
    if (!may_be_absent(keeper, shard)) continue;
    const auto [until, lacks_floor] = agreed(keeper, shard);
    const bool is_present = ring_.peers.healthy(keeper);
    if (is_present && (lacks_floor || (is_due && until < pass_->floor))) return true;
    waits |= !is_present && until < grave;
  }
  return is_due && !waits;
}

void Reaper::note_agreements() {
  for (const auto& [node, peer] : pass_->peers) {
    for (const auto i : peer.of) {
      const auto shard = pass_->chosen[i].sum.partition;
      if (!may_be_absent(node, shard) || pass_->chosen[i].left_out.contains(node)) continue;
      const auto before = std::exchange(agreed_[node][shard], {pass_->floor});
      if (before.lacks_floor) tell(node, {shard, {}, disk_.floor(shard), {}});
    }
  }
}

void Reaper::tick() {
  if (!pass_) {
    if (!may_begin()) return;
    next_ms_ = run_.now.mono_ms + std::max<std::int64_t>(1, run_.config.reap_after_ms / 2);
    const auto floor = run_.bug(PlantedBug::kReapWithoutHorizon) ? run_.clock.last() : horizon_.least();
    if (floor == Hlc{}) return;
    follow_members();
    pass_.emplace();
    pass_->head = ring_.placement.head().id();
    pass_->floor = floor;
  }
  if (!still_holds() || has_clone(run_, ring_, disk_)) return pass_.reset();
  run_.tick_soon();
  switch (pass_->step) {
    case Step::kLook:
      return look();
    case Step::kReap:
      return reap_page();
    case Step::kRuns:
    case Step::kCompare:
    case Step::kSync:
      if (pass_->asked.empty()) next_step();
  }
}

/// For partitions with something that may go.
void Reaper::look() {
  auto& pass = *pass_;
  const auto shards = ring_.placement.shards();
  for (std::size_t looks = 0; pass.next < shards.size() && looks < kLooksPerTick; ++pass.next) {
    if (pass.chosen.size() == kChosenAtMost) break;
    const auto partition = shards[(first_ + pass.next) % shards.size()];
    if (!is_first(partition)) continue;
    const auto sum = sums_.of(ItemKind::kRow, partition);
    if (sum.items == 0 && can_get_on(partition, Hlc{UINT64_MAX})) pass.chosen.push_back({sum});
    if (sum.items == 0) continue;
    const auto* clocks = sums_.clocks(partition);
    if (clocks == nullptr || (clocks->grave <= pass.floor && !sums_.are_exact(partition))) {
      const auto looked = sums_.look(ItemKind::kRow, partition);
      if (!looked) continue;  // it cannot be read
      if (!*looked) return;   // more pages of it, in the next tick
      looks += 1 + sum.items / kItemsPerLook;
      clocks = sums_.clocks(partition);
    }
    const bool is_held_up = clocks->grave > pass.floor || waits_for_stand_in(partition);
    if (is_held_up && clocks->grave <= Hlc::from_ms(run_.now.wall_ms)) horizon_.await_rise();
    if (can_get_on(partition, clocks->grave)) pass.chosen.push_back({sum});
  }
  if (pass.next < shards.size() && pass.chosen.size() < kChosenAtMost) return;
  first_ = (first_ + pass.next) % shards.size();  // what always differs must not keep the rest from its turn
  if (pass.chosen.empty()) return pass_.reset();
  number_chosen();
  ask_all(Step::kRuns);
}

void Reaper::number_chosen() {
  auto& pass = *pass_;
  for (auto& [node, peer] : pass.peers) peer.of.clear();
  for (std::size_t i = 0; i < pass.chosen.size(); ++i) {
    for (const auto keeper : ring_.placement.head().keepers(ItemKind::kRow, pass.chosen[i].sum.partition)) {
      if (keeper != run_.config.self) pass.peers[keeper].of.push_back(i);
    }
  }
}

void Reaper::ask_all(Step step) {
  auto& pass = *pass_;
  pass.step = step;
  for (auto& [node, peer] : pass.peers) {
    peer.failed |= !ring_.peers.healthy(node);
    if (peer.failed) continue;
    if (step == Step::kCompare) {
      ComparePartitions compare;
      for (const auto i : peer.of) compare.sums.push_back(pass.chosen[i].sum);
      net_.calls.ask(pass.asked, node, std::move(compare), {}, std::bind_front(&Reaper::compared, this));
    } else {
      net_.calls.ask(pass.asked, node, SyncStore{}, {.least_wait_ms = kReapSyncMs},
                     std::bind_front(&Reaper::synced, this));
    }
  }
  if (step != Step::kSync) return;
  net_.calls.sync_here(pass.asked, kReapSyncMs, [this](const Outcome& got) {
    if (!got) pass_.reset();
  });
}

void Reaper::compared(const Response<ComparePartitionsReply>& got) {
  auto& peer = pass_->peers.at(got.from);
  peer.failed = !got;
  if (!got) return;
  for (const auto index : got->differing) {
    if (index < peer.of.size()) pass_->chosen[peer.of[index]].left_out.insert(got.from);
  }
}

void Reaper::synced(const Response<SyncStoreReply>& got) {
  auto& peer = pass_->peers.at(got.from);
  if (got && pass_->step == Step::kRuns) peer.run = got->run;
  peer.failed = !got || peer.run != got->run;
}

void Reaper::next_step() {
  auto& pass = *pass_;
  if (pass.step == Step::kRuns) return ask_all(Step::kCompare);
  for (const auto& [node, peer] : pass.peers) {
    if (!peer.failed) continue;
    for (const auto i : peer.of) pass.chosen[i].left_out.insert(node);
  }
  std::erase_if(pass.chosen, [this](const Chosen& chosen) {
    return !std::ranges::all_of(chosen.left_out,
                                [&](NodeId node) { return may_be_absent(node, chosen.sum.partition); });
  });
  if (pass.chosen.empty()) return pass_.reset();
  number_chosen();
  std::erase_if(pass.peers, [](const auto& entry) { return entry.second.of.empty(); });
  if (pass.step == Step::kCompare) return ask_all(Step::kSync);
  note_agreements();
  pass.step = Step::kReap;
  pass.next = 0;
}

void Reaper::reap_page() {
  auto& pass = *pass_;
  if (pass.next == pass.chosen.size()) return pass_.reset();
  const auto& chosen = pass.chosen[pass.next];
  const auto partition = chosen.sum.partition;
  if (has_loss_) follow_members();
  auto floor = waits_for_stand_in(partition) ? Hlc{} : pass.floor;
  for (const auto keeper : chosen.left_out) floor = std::min(floor, agreed(keeper, partition).until);
  if (const auto* clocks = sums_.clocks(partition); clocks != nullptr && clocks->grave > floor && pass.after.empty()) {
    ++pass.next;
    return;
  }
  auto page = disk_.store.items(ItemKind::kRow, partition, pass.after, kPageItems);
  const bool more = page && !page->complete && !page->items.empty();
  if (more) {
    pass.after = page->items.back().key;
  } else {
    pass.after.clear();
    ++pass.next;
  }
  if (!page) return;
  std::erase_if(page->items, [&](const Item& item) {
    return item.grave == Hlc{} || item.grave > floor || !may_reap(run_, disk_, item, floor);
  });
  if (!page->items.empty()) tell(chosen, {partition, {}, floor, std::move(page->items)});
}

void Reaper::tell(const Chosen& chosen, const Reap& reap) {
  for (const auto keeper : ring_.placement.head().keepers(ItemKind::kRow, reap.partition)) {
    if (chosen.left_out.contains(keeper)) {
      agreed_[keeper][reap.partition].lacks_floor = true;
    } else if (keeper != run_.config.self) {
      tell(keeper, reap);
    }
  }
  apply(reap);
}

void Reaper::tell(NodeId keeper, Reap reap) {
  reap.run = pass_->peers.at(keeper).run;
  const auto id = run_.new_id();
  net_.send(id, keeper, id, run_.config.request_timeout_ms, std::move(reap));
}

// --- As an owner ---

void Reaper::reap(const Message& message, const Reap& reap) {
  if (has_clone(run_, ring_, disk_)) return;  // the first owner has not heard of it yet
  const auto& history = ring_.placement.history();
  const auto owners = ring_.placement.head().owners(reap.partition);
  const bool knows = !history.changing() && history.head().id == message.layout &&
                     ring_.keeps(ItemKind::kRow, reap.partition) && owners.front() == message.from;
  // It is not above the horizon of any member, this one among them.
  if (knows && reap.run == run_.config.run && horizon_.believed(reap.floor) == reap.floor) apply(reap);
}

void Reaper::given(const Message& message, const SyncStore& sync) {
  if (sync.run != run_.config.run || message.layout != ring_.placement.head().id()) return;
  if (run_.bug(PlantedBug::kFloorsStay)) return;
  Batch batch;
  for (const auto& [partition, floor] : sync.floors) {
    const auto believed = horizon_.believed(floor);
    if (ring_.keeps(ItemKind::kRow, partition) && believed > disk_.dots.floor(partition))
      batch.meta = disk_.dots.with_floor(this, partition, believed);
  }
  if (batch.meta) effects_.save(run_.new_id(), std::move(batch));
}

bool may_reap(const Run& run, OwnDisk& disk, const Item& item, Hlc floor) {
  const auto key = parse_row_key(item.key);
  if (!key) return false;
  const auto row = disk.row_for_round(*key);
  if (!row || !row->is_grave() || item_digest(item.key, *row) != item.digest) return false;
  return (run.bug(PlantedBug::kReapUndated) ? row->latest() : disk.dots.dates().date_of(*row)) <= floor;
}

std::vector<RowKey> rows_to_reap(const Run& run, OwnDisk& disk, const Reap& reap) {
  std::vector<RowKey> out;
  const ShardRange range(reap.partition);
  for (const auto& item : reap.items) {
    auto key = parse_row_key(item.key);
    if (!key || item.key < range.begin || item.key >= range.end) continue;
    if (may_reap(run, disk, item, reap.floor)) out.push_back(std::move(*key));
  }
  return out;
}

void Reaper::apply(const Reap& reap) {
  Batch batch;
  batch.erase_rows = rows_to_reap(run_, disk_, reap);
  // Later dots go on vouching for those that are forgotten here: they are dead, and a row that is written for years
  // must not tell each of the times at which others were reaped.
  batch.meta = disk_.dots.with_floor(this, reap.partition, std::max(disk_.dots.floor(reap.partition), reap.floor));
  run_.count(&Counters::rows_reaped, batch.erase_rows.size());
  effects_.save(run_.new_id(), std::move(batch));
}

}  // namespace kinfs::cluster
