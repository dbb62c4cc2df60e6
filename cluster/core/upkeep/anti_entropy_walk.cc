// The part of AntiEntropy that looks into one partition with one peer; see anti_entropy.h.
#include <algorithm>

#include "cluster/core/upkeep/anti_entropy.h"
#include "cluster/core/upkeep/reaper.h"
#include "cluster/core/upkeep/tree_refs.h"
#include "cluster/core/upkeep/tree_shape.h"
#include "storage/model/record_codec.h"

namespace kinfs::cluster {
namespace {

constexpr std::size_t kAnswerItems = 1024;
constexpr std::size_t kFetches = 32;  // under way with one peer
constexpr std::size_t kBlockFetches = 4;
constexpr std::size_t kRowsPerGift = 64;
constexpr std::size_t kBytesPerGift = 256 << 10;
constexpr std::int64_t kCheckAgainMs = 5000;
constexpr double kLeastRowGifts = 4;  // at once, however slow: they are small, and there are many

/// The part of the sum of a leaf that is sent, which is enough to see a difference.
std::uint64_t short_of(const ItemSum& sum) { return read_be64(bytes_view(sum.digest)); }

LeafSet set_of(const std::vector<std::uint32_t>& leaves) {
  LeafSet out;
  for (const auto leaf : leaves) out.set(leaf);
  return out;
}

/// Keeps the blocks that a present version of a file may need, or one that is still to come; `with_past`, also those of
/// this host's history. Returns whether there were others.
bool keep_live(const Run& run, const OwnDisk& disk, std::deque<Bytes>& blocks, bool with_past = false) {
  const auto young_ms = run.config.reclaim_after_ms;
  if (young_ms == 0 || disk.dots.lacks_any()) return false;
  std::optional<BlockKey> span;
  std::optional<std::set<Digest256>> live;
  const auto is_past = [&](const Bytes& name) {
    auto key = parse_block_key(name);
    if (!key || key->volume != kVolumeHome || disk.age_of(*key) < young_ms) return false;
    const auto hash = std::exchange(key->hash, {});
    if (std::exchange(span, *key) != *key) live = blocks_in_use(disk.store, *key, with_past);
    return live && !live->contains(hash);
  };
  return std::erase_if(blocks, is_past) != 0;
}

}  // namespace

/// Whether this node roams, its line lags, and blocks are being sent already. Comparing would send them once more for
/// each near host.
bool AntiEntropy::blocks_fill_line(NodeId node, bool with_own_pass) const {
  if (!ring_.roams() || ring_.placement.history().changing()) return false;
  const auto ids = ring_.peers.reached();
  if (!ring_.lags(node) && std::none_of(ids.begin(), ids.end(), [this](NodeId id) { return ring_.lags(id); }))
    return false;
  const auto journal = disk_.store.block_hints(kJournal, 0, 1);
  return (journal && !journal->empty()) || ring_.peers.owed() != 0 || (with_own_pass && pass_);
}

bool AntiEntropy::go_on(NodeId node, Walk& walk) {
  const bool is_equal_pass = !pass_->only_gives();
  if (is_equal_pass && walk.place.first == ItemKind::kBlock && blocks_fill_line(node, /*with_own_pass=*/false)) {
    leave_over(node);
    return false;
  }
  // A thin line shows only under load. So the walk begins anew whenever its gifts have doubled, and the peer refuses
  // that if others are sending it these blocks.
  const bool looks_again = walk.peer_roams && walk.given > 2 * walk.given_before && !walk.give.empty();
  if (is_equal_pass && looks_again && ring_.lags(node)) {
    walk = {.place = walk.place,
            .found = true,
            .exchanges = walk.exchanges,
            .given = walk.given,
            .given_before = walk.given};
  }
  exchange(node, walk);
  if (walk.exchanges != 0 || walk.has_backlog()) return true;
  if (walk.to_end) {
    // The sums said that something differs, here or there. Or it was changing just then.
    if (!walk.found) sums_.doubt(walk.place.first, walk.place.second);
    if (pass_->aim != Aim::kGiveAll && walk.place.first == ItemKind::kBlock)
      (is_equal_pass ? left_out_ : only_theirs_)[walk.place.second][node] = walk.left_out;
    return false;
  }
  if (!walk.theirs) {
    ask_for_items(node, walk);
    return true;
  }
  walk.peer_roams = ring_.placement.head().roams(node);
  const auto compared = compare_page(walk);
  if (compared) {
    leave_reclaimed(node, walk);
    put_off_past(walk);
    exchange(node, walk);
    return true;
  }
  cannot_list(run_.config.self, compared.error());
  leave_over(node);
  lacks(node, walk.place);
  if (pass_->aim == Aim::kGiveAll) obstacle_ = Obstacle{run_.config.self, compared.error()};
  return false;
}

void AntiEntropy::ask_for_items(NodeId node, Walk& walk) {
  const auto [kind, partition] = walk.place;
  CompareItems compare{kind, partition, walk.after, {}};
  const auto here = disk_.store.leaf_sums(kind, partition);
  for (const auto& leaf : here) compare.leaves.push_back(short_of(leaf));
  auto& peer = peers_.at(node);
  const auto bytes = ring_.is_far(node) ? peer.listing_bytes : 0;
  peer.row_window.sent(bytes);
  net_.calls.ask(walk.asked, node, std::move(compare), terms(),
                 std::bind_front(&AntiEntropy::listed, this, walk.place, bytes));
}

void AntiEntropy::listed(const Place& place, std::size_t bytes, const Response<CompareItemsReply>& got) {
  auto& peer = peers_.at(got.from);
  auto& walk = peer.walks.at(place);
  if (got && bytes != 0) {
    peer.row_window.answered(bytes, got.took_ms);
    auto used = kLeaves * sizeof(std::uint64_t);
    for (const auto& item : got->items) used += item.key.size() + 2 * sizeof(item.digest);
    peer.listing_bytes = std::max(used, peer.listing_bytes * 3 / 4);
  }
  if (got.is_silent) peer.row_window.lost();
  peer.row_window.ended(bytes);
  if (!got) cannot_list(got.from, *got.error);
  if (!got || (!got->all && got->last <= walk.after)) {  // such a walk would never end
    got ? leave_over(got.from) : leave_over(got);
    lacks(got.from, place);
    return void(peer.walks.erase(place));
  }
  walk.to_end = got->differing.empty();
  walk.found |= walk.to_end;
  if (!walk.to_end) walk.theirs = std::move(*got);
}

/// The next page of what is here of the leaves that differ, with what the peer has there.
Result<void> AntiEntropy::compare_page(Walk& walk) {
  const auto& theirs = *walk.theirs;
  auto page = disk_.store.items(walk.place.first, walk.place.second, walk.after, kPageItems, set_of(theirs.differing));
  if (!page) return pass(std::move(page));
  std::optional<Bytes> last;  // up to which both sides are known; nullopt: to the end
  if (!page->complete) last = std::move(page->last);
  if (!theirs.all && (!last || theirs.last < *last)) last = theirs.last;
  sort_out(walk, page->items, last);
  walk.to_end = !last;
  const bool all_compared = !last || (!theirs.all && *last == theirs.last);
  if (last) walk.after = std::move(*last);
  if (all_compared) walk.theirs.reset();
  return {};
}

/// Finds the items to fetch and to give, after Walk::after and up to `last`.
void AntiEntropy::sort_out(Walk& walk, const std::vector<Item>& here, const std::optional<Bytes>& last) {
  const bool skips_absent = run_.bug(PlantedBug::kCompareSkipsAbsent);
  const bool only_gives = !ring_.keeps(walk.place.first, walk.place.second) || (pass_->aim == Aim::kGiveAll && joins());
  const auto& items = walk.theirs->items;
  auto there = std::upper_bound(items.begin(), items.end(), walk.after,
                                [](const Bytes& after, const Item& item) { return after < item.key; });
  const bool forgets = !only_gives && !ring_.placement.owns(run_.config.self, walk.place.second) &&
                       !run_.bug(PlantedBug::kGiveGravesBack);
  Reap missed{walk.place.second, {}, forgets ? horizon_.believed(walk.theirs->reaped) : Hlc{}, {}};
  // One that is not here.
  const auto pass_by = [&] {
    walk.found = true;
    if (pass_->aim == Aim::kSurrender) walk.leave_out(*there, /*is_here=*/false);
    if (!only_gives && !skips_absent && !leave_shed(walk, *there, /*is_here=*/false)) walk.fetch.push_back(there->key);
    ++there;
  };
  for (const auto& item : here) {
    if (last && item.key > *last) break;
    while (there != items.end() && there->key < item.key) pass_by();
    const bool absent = there == items.end() || there->key != item.key;
    const bool differs = absent || there->digest != item.digest;
    if (!absent) ++there;
    if (!differs) continue;
    walk.found = true;
    if (absent && (skips_absent || leave_shed(walk, item, /*is_here=*/true))) continue;
    if (absent && item.grave != Hlc{} && item.grave <= missed.floor && may_reap(run_, disk_, item, missed.floor)) {
      missed.items.push_back(item);
      continue;
    }
    (absent || only_gives ? walk.give : walk.fetch).push_back(item.key);
  }
  while (there != items.end() && (!last || there->key <= *last)) pass_by();
  if (!missed.items.empty()) forget(missed);
}

/// Takes an item that only one side has. Returns whether the other one goes without it. A host that is about to give
/// up its copies gives all of them.
bool AntiEntropy::leave_shed(Walk& walk, const Item& item, bool is_here) {
  if (walk.place.first == ItemKind::kRow) return false;
  const bool gives_up = pass_->aim == Aim::kSurrender || leaves();
  const bool is_lean = is_here ? walk.theirs->is_lean && !gives_up : shedding_.is_lean(walk.place.second);
  const auto key = parse_block_key(item.key);
  if (!key) return false;
  if (!is_lean || (is_here ? shedding_.gives(*key) : shedding_.takes(*key))) {
    const auto& theirs = *walk.theirs;
    const bool is_superseded = is_here ? !gives_up && superseded_.has(*key, item.put_at, walk.peer_roams)
                                       : std::ranges::binary_search(theirs.superseded, &item - theirs.items.data()) &&
                                             !superseded_.wants(*key);
    if (!is_superseded) return false;
    superseded_.leave_out(*key);
  }
  walk.leave_out(item, is_here);
  return true;
}

/// Returns the sum that `node` has if nothing is to be exchanged.
PartitionSum AntiEntropy::expected_of(NodeId node, PartitionSum own) const {
  const auto& all = pass_->only_gives() ? only_theirs_ : left_out_;
  const auto known = all.find(own.partition);
  if (own.kind == ItemKind::kRow || pass_->aim == Aim::kGiveAll || known == all.end() || !known->second.contains(node))
    return own;
  const auto sum = ItemSum{own.items, own.digest} - known->second.at(node);
  return {own.kind, own.partition, sum.items, sum.digest};
}

void AntiEntropy::fetch_left_out() {
  left_out_.clear();
  for (auto& [node, peer] : peers_) {
    for (auto& [place, walk] : peer.walks) walk.left_out = {};
  }
  compare_all();
}

void AntiEntropy::fetch_left_out(const Bytes& file_id, std::uint64_t size) {
  for (const auto partition : partitions_of_file(file_id, size)) {
    if (!shedding_.is_lean(partition) && !superseded_.has_left_out(file_id)) continue;
    left_out_.erase(partition);
    // A walk may have passed these blocks by already, and would note at its end that they need not come.
    for (auto& [node, peer] : peers_) {
      const auto walk = peer.walks.find({ItemKind::kBlock, partition});
      if (walk != peer.walks.end()) walk->second.left_out = {};
    }
    if (!disk_.store.usage().full) compare_all();
  }
}

Hlc AntiEntropy::reaped(const Place& place) const {
  const auto [kind, shard] = place;
  if (kind != ItemKind::kRow) return {};
  return std::max(disk_.floor(shard), reaped_.contains(shard) ? reaped_.at(shard) : Hlc{});
}

/// Erases rows that the owners have reaped without this keeper.
void AntiEntropy::forget(const Reap& reap) {
  reaped_[reap.partition] = std::max(reaped_[reap.partition], reap.floor);
  Batch batch;
  batch.erase_rows = rows_to_reap(run_, disk_, reap);
  // A put that only discards an old version leaves a row with an old clock.
  std::erase_if(batch.erase_rows, [this](const RowKey& key) {
    return disk_.store.has_hint(kJournal, key) || disk_.store.has_hint(kWithheld, key);
  });
  run_.count(&Counters::rows_reaped, batch.erase_rows.size());
  effects_.save(run_.new_id(), std::move(batch));
}

/// Among many laptops, one always has a reclaimed block still, and it would go round for ever. Their new blocks come by
/// the journal. So a near host takes the others only if a reference leads to them. If it cannot tell, it takes them
/// once after it may have lost some.
void AntiEntropy::leave_reclaimed(NodeId node, Walk& walk) {
  const auto& layout = ring_.placement.head();
  if (walk.place.first == ItemKind::kRow || pass_->only_gives() || !layout.is_large() ||
      run_.config.reclaim_after_ms == 0 || ring_.roams() == layout.roams(node) || run_.bug(PlantedBug::kPassReclaimed))
    return;
  if (ring_.roams()) return walk.give.clear();
  if (run_.bug(PlantedBug::kSkipLaptopBlocks)) walk.fetch.clear();
  if (disk_.may_lack_blocks_of(node)) return;
  std::optional<BlockKey> span;
  std::optional<std::set<Digest256>> referenced;
  const auto left = std::erase_if(walk.fetch, [&](const Bytes& name) {
    auto key = parse_block_key(name);
    if (!key) return false;
    const auto hash = std::exchange(key->hash, {});
    if (std::exchange(span, *key) != *key) referenced = referenced_blocks(disk_.store, *key);
    return referenced ? !referenced->contains(hash) : taken_since_ms_.contains(node);
  });
  if (left == 0) return;
  // Their rows may come later in this pass, so the next one looks again, also at partitions that are empty here.
  pass_->not_taken.insert(node);
  started_ = true;
}

void AntiEntropy::put_off_past(Walk& walk) {
  if (pass_->aim != Aim::kGiveAll || walk.place.first == ItemKind::kRow || past_ == Past::kDue) return;
  if (leaves() && keep_live(run_, disk_, walk.give)) past_ = Past::kPutOff;
}

/// Gives nothing to a node without room, and notes if it lacks a block that must not go with this disk.
void AntiEntropy::spare(NodeId node, Walk& walk) {
  auto lacked = std::exchange(walk.give, {});
  if (lacked.empty() || walk.place.first == ItemKind::kRow || !pass_->only_gives()) return;
  if (run_.bug(PlantedBug::kAwaitFullHost)) return leave_over(node);
  // A host that leaves reclaims nothing any more, so it would wait for ever with blocks that nobody needs.
  const bool gives_up_disk = !ring_.placement.history().is_member(run_.config.self);
  if (leaves() && keep_live(run_, disk_, lacked, /*with_past=*/gives_up_disk) && lacked.empty()) return;
  pass_->spared[node].insert(walk.place.second);
  still_spared_[node][walk.place.second] = disk_.changes.count(ItemKind::kBlock, walk.place.second);
  walk.to_end = true;
}

/// Whether a change of members can end although that full host has refused rows. It is then like one that has missed
/// writes. So it must have had the same duty before, and each read must still meet an owner that has the rows.
bool AntiEntropy::spares_rows(NodeId node, Shard shard) {
  if (pass_->aim != Aim::kGiveAll || !ring_.is_full(node) || run_.bug(PlantedBug::kAwaitFullHost)) return false;
  const auto& placement = ring_.placement;
  const bool votes = placement.head().owns(node, shard);
  for (const auto& [id, layout] : placement.active()) {
    if (votes ? !layout->owns(node, shard) : !layout->keeps(node, ItemKind::kRow, shard)) return false;
  }
  const auto goes_without = [&](NodeId owner) { return owner == node || without_rows_.contains(owner); };
  if (votes && std::ranges::count_if(placement.head().owners(shard), goes_without) >= placement.head_read_quorum())
    return false;
  without_rows_.insert(node);
  return true;
}

void AntiEntropy::exchange(NodeId node, Walk& walk) {
  const bool rows = walk.place.first == ItemKind::kRow;
  if (!ring_.wants_all(run_.config.self, walk.place.first, walk.place.second)) walk.fetch.clear();
  if (!ring_.wants_all(node, walk.place.first, walk.place.second)) spare(node, walk);
  const auto most_blocks = ring_.lags(node) ? 1 : kBlockFetches;
  auto& peer = peers_.at(node);
  const auto may_send = [&](std::size_t most) {
    return peer.exchanges_of[walk.place.first] < most && peer.row_window.is_open();
  };
  while (!walk.fetch.empty() && may_send(rows ? kFetches : most_blocks)) {
    const Bytes key = std::move(walk.fetch.front());
    walk.fetch.pop_front();
    fetch(node, walk, key);
  }
  const auto& pacer = pacer_of(node, walk.place.first);
  while (!walk.give.empty() && may_send(ring_.is_far(node) ? pacer.far_window() : pacer.window())) {
    if (rows) {
      give_rows(node, walk);
      continue;
    }
    const Bytes key = std::move(walk.give.front());
    walk.give.pop_front();
    give_block(node, walk, key);
  }
}

void AntiEntropy::exchange_more(NodeId node) {
  for (auto& [place, walk] : peers_.at(node).walks) {
    if (walk.has_backlog()) exchange(node, walk);
  }
}

AntiEntropy::Exchange AntiEntropy::begin_exchange(NodeId node, Exchange exchange) {
  auto& peer = peers_.at(node);
  if (!ring_.is_far(node)) exchange.row_bytes = 0;
  peer.row_window.sent(exchange.row_bytes);
  ++peer.exchanges_of[exchange.place.first];
  if (const auto walk = peer.walks.find(exchange.place); walk != peer.walks.end()) ++walk->second.exchanges;
  return exchange;
}

bool AntiEntropy::end_exchange(const Exchange& exchange, const Outcome& got) {
  auto& peer = peers_.at(got.from);
  --peer.exchanges_of[exchange.place.first];
  // A pass walks through a place only once.
  if (const auto walk = peer.walks.find(exchange.place); walk != peer.walks.end()) --walk->second.exchanges;
  if (exchange.row_bytes != 0) {
    auto& window = peer.row_window;
    got ? window.answered(exchange.row_bytes, got.took_ms) : window.lost();
    window.ended(exchange.row_bytes);
  }
  if (got) return true;
  const auto [kind, shard] = exchange.place;
  if (kind == ItemKind::kRow && got.error->code == Errc::kNoSpace && spares_rows(got.from, shard)) return false;
  const bool is_held = pass_->aim == Aim::kEqual && !exchange.gift && got.error->code == Errc::kBusy;
  if (is_held && !peer.held) peer.held.emplace();
  if (is_held && peer.held && exchange.only_theirs) peer.held->insert(exchange.key);
  leave_over(got, !exchange.only_theirs, exchange.gift || is_held || got.error->code == Errc::kCorrupt);
  lacks(got.from, exchange.place);
  return false;
}

void AntiEntropy::fetch(NodeId node, Walk& walk, const Bytes& key) {
  auto& peer = peers_.at(node);
  // The peer named it: it is read like any byte from a socket.
  if (walk.place.first == ItemKind::kRow) {
    auto row_key = parse_row_key(key);
    if (!row_key) return;
    const auto here = disk_.row(*row_key);
    const auto exchange = begin_exchange(node, {.place = walk.place,
                                                .only_theirs = here && here->empty(),
                                                .row_bytes = peer.row_window.fetch_bytes(),
                                                .key = key});
    net_.calls.ask(peer.exchanges, node, ReadRow{*row_key}, terms(),
                   std::bind_front(&AntiEntropy::row_fetched, this, exchange, *row_key));
  } else {
    auto block_key = parse_block_key(key);
    if (!block_key || disk_.put_at(*block_key) != 0) return;  // it has come meanwhile
    const auto is_asked_for = [&](const auto& other) { return other.second.fetching.contains(*block_key); };
    if (ring_.lags(node) && std::ranges::any_of(peers_, is_asked_for)) return leave_over(node, false);
    peer.fetching.insert(*block_key);
    const auto exchange = begin_exchange(node, {.place = walk.place, .only_theirs = true, .key = key});
    net_.block_sender.fetch(peer.exchanges, node, {*block_key, /*with_age=*/true}, terms(),
                            std::bind_front(&AntiEntropy::block_fetched, this, exchange, *block_key));
  }
}

/// A run of rows of one partition key: what came together goes together.
void AntiEntropy::give_rows(NodeId node, Walk& walk) {
  WriteRows write;
  std::size_t bytes = 0;
  // Several gifts should fit into the window.
  const auto most_bytes =
      ring_.is_far(node) ? std::min(peers_.at(node).row_window.bytes() / 4, kBytesPerGift) : kBytesPerGift;
  while (!walk.give.empty() && write.rows.size() < kRowsPerGift && bytes < most_bytes) {
    auto key = parse_row_key(walk.give.front());
    const bool fits =
        key && (write.rows.empty() || (key->volume == write.volume && key->partition_key == write.partition_key));
    if (key && !fits) break;
    walk.give.pop_front();
    if (!key || backlog_.holds_back(*key, node)) {
      lacks(node, walk.place);
      if (key) leave_over(node, true, true);
      continue;
    }
    auto row = disk_.row(*key);
    if (!row) cannot_give(node, walk.place, row.error());
    if (!row || row->empty() || backlog_.withholding.covers(*key)) continue;
    bytes += scan_weight(key->sort_key, *row);
    write.volume = key->volume;
    write.partition_key = std::move(key->partition_key);
    write.rows.emplace_back(std::move(key->sort_key), std::move(*row));
  }
  if (!write.rows.empty()) give(node, walk.place, std::move(write), bytes);
}

void AntiEntropy::give(NodeId node, const Place& place, WriteRows rows, std::size_t bytes) {
  run_.count(&Counters::rows_exchanged, rows.rows.size());
  const auto gift = begin_exchange(node, {.place = place, .gift = true, .row_bytes = bytes});
  net_.calls.ask(peers_.at(node).exchanges, node, std::move(rows), terms(),
                 std::bind_front(&AntiEntropy::gift_answered, this, gift));
}

void AntiEntropy::give_block(NodeId node, Walk& walk, const Bytes& key) {
  auto block_key = parse_block_key(key);
  if (!block_key) return lacks(node, walk.place);
  if (net_.block_sender.is_left_to_hints(*block_key)) {
    lacks(node, walk.place);
    return leave_over(node);  // `kinfs sync` waits, since this may be the last copy
  }
  auto write = net_.block_sender.stored(*block_key, node, BlockSender::Order::kAny);
  if (!write) return cannot_give(node, walk.place, write.error());
  run_.count(&Counters::blocks_exchanged);
  ++walk.given;
  write->age_ms = disk_.age_of(*block_key);
  const auto gift = begin_exchange(node, {.place = walk.place, .gift = true, .row_bytes = write->payload()->size()});
  net_.block_sender.send(peers_.at(node).exchanges, node, std::move(*write), terms(),
                         std::bind_front(&AntiEntropy::gift_answered, this, gift));
}

void AntiEntropy::row_fetched(const Exchange& exchange, const RowKey& key, const Response<ReadRowReply>& got) {
  if (!end_exchange(exchange, got) || got->row.empty()) return;
  const auto from = got.from;
  const auto& reply = *got;
  peers_.at(from).row_window.fetched(scan_weight(key.sort_key, reply.row));
  auto stored = disk_.row_for_round(key);
  if (!stored) return leave_over(from, true, true);  // damaged here: an error, and not absent
  const bool was_reaped =
      stored->empty() && reply.row.is_grave() && disk_.dots.dates().date_of(reply.row) <= reaped(exchange.place);
  if (was_reaped && !ring_.placement.owns(from, exchange.place.second)) return;  // that keeper will forget it too
  disk_.observe(reply.row);
  const auto floor = disk_.floor(shard_of(key.volume, key.partition_key));
  Row merged = run_.bug(PlantedBug::kAdoptPeersRow)
                   ? reply.row
                   : merge(FlooredRow{*stored, floor}, FlooredRow{reply.row, horizon_.believed(reply.floor)},
                           disk_.dots.dates());
  if (merged != *stored) {
    run_.count(&Counters::rows_exchanged);
    if (has_dot_clash(merged)) run_.count(&Counters::dot_clashes);
    Batch batch;
    batch.rows.emplace_back(key, merged);
    const auto origin = run_.new_id();
    effects_.on_save_failure(origin, [this, from](const Error&) { leave_over(from, false); });
    effects_.save(origin, std::move(batch));
  }
  if (merged == reply.row || backlog_.withholding.covers(key)) return;
  if (backlog_.holds_back(key, from)) return leave_over(from, true, true);
  give(from, exchange.place, {key.volume, key.partition_key, {{key.sort_key, std::move(merged)}}}, 0);
}

void AntiEntropy::block_fetched(const Exchange& exchange, const BlockKey& key, const BlockSender::Fetched& got) {
  peers_.at(got.from).fetching.erase(key);
  const bool is_unreadable = got ? !got->bytes : got.error->code == Errc::kCorrupt;
  if (is_unreadable && ring_.roams() && (not_read_.size() < kMostMissed || not_read_.contains(key)))
    not_read_[key] = {got.from, run_.now.mono_ms};
  if (!end_exchange(exchange, got)) return;
  if (!got->bytes) return leave_over(got.from, false, true);  // it named the block, and has not got its bytes
  run_.count(&Counters::blocks_exchanged);
  const auto origin = run_.new_id();
  effects_.on_save_failure(origin, [this, from = got.from](const Error&) { leave_over(from, false); });
  effects_.save_block(origin, key, got->bytes, got->age_ms);
}

void AntiEntropy::gift_answered(const Exchange& gift, const Outcome& got) {
  auto& pacer = pacer_of(got.from, gift.place.first);
  if (got.is_silent) pacer.lost();
  if (!end_exchange(gift, got)) return;
  pacer.confirmed(got.took_ms, run_.now.mono_ms);
  exchange_more(got.from);
}

Pacer& AntiEntropy::pacer_of(NodeId node, ItemKind kind) {
  return pacers_.try_emplace({node, kind}, kind == ItemKind::kRow ? kLeastRowGifts : 1).first->second;
}

// --- The last step of a host that leaves ---

/// Takes the next page of items, which may span many partitions.
void AntiEntropy::begin_check() {
  const auto kind = checked_.kind();
  std::vector<Item> items;
  auto& at = checking_ = checked_;
  while (at.places < Checked::kPlaces && at.kind() == kind && items.size() < kPageItems) {
    auto page = disk_.store.items(kind, static_cast<Shard>(at.places % kPartitions), at.after, kPageItems);
    if (!page) {
      page.error().text += "; restart kinfsd there for a repair, or remove that host with `kinfs remove-host`";
      obstacle_ = Obstacle{run_.config.self, page.error()};
      give_from_ms_ = run_.now.mono_ms + kCheckAgainMs;
      return;
    }
    std::ranges::move(page->items, std::back_inserter(items));
    at = page->complete ? Checked{at.places + 1, {}} : Checked{at.places, page->last};
  }
  check_.emplace(CopyCheck::Uses(run_, ring_, disk_, backlog_, net_), kind, std::move(items));
}

/// Returns whether each item here has a sound copy on an owner.
bool AntiEntropy::check_copies() {
  if (checked_.places == Checked::kPlaces || run_.bug(PlantedBug::kLeaveLastCopies)) return true;
  if (run_.now.mono_ms < give_from_ms_) return false;
  if (!check_) begin_check();
  if (!check_ || !check_->step()) return false;
  std::vector<Item> again;
  obstacle_.reset();
  for (const auto& name : check_->unconfirmed()) {
    const bool is_row = checked_.kind() == ItemKind::kRow;
    const auto row = is_row ? parse_row_key(name).value() : RowKey();
    const auto block = is_row ? BlockKey() : parse_block_key(name).value();
    const auto owners = ring_.placement.head().owners(is_row ? shard_of(row.volume, row.partition_key)
                                                             : partition_of(block.volume, block_partition_key(block)));
    const bool lacks_room = !is_row && std::ranges::all_of(owners, std::bind_front(&Ring::is_full, &ring_));
    if (std::deque<Bytes> one{name}; lacks_room && keep_live(run_, disk_, one, /*with_past=*/true)) continue;
    again.push_back({.key = name});
    obstacle_ = Obstacle{owners.front(),
                         {lacks_room ? Errc::kNoSpace : Errc::kUnavailable,
                          "it has not confirmed a sound copy of some files; see that it runs and has room, and run "
                          "`kinfs scrub` there"}};
  }
  if (again.empty()) {
    check_.reset();
    checked_ = checking_;
  } else {
    check_.emplace(CopyCheck::Uses(run_, ring_, disk_, backlog_, net_), checked_.kind(), std::move(again));
    give_from_ms_ = run_.now.mono_ms + kCheckAgainMs;
  }
  return false;
}

// --- Asked by a peer ---

void AntiEntropy::compare_partitions(const Message& message, const ComparePartitions& theirs) {
  ComparePartitionsReply reply;
  for (std::uint32_t i = 0; i < theirs.sums.size(); ++i) {
    const auto& sum = theirs.sums[i];
    if (sums_.of(sum.kind, sum.partition) != sum) reply.differing.push_back(i);
    if (sum.kind == ItemKind::kRow && !disk_.has_rows(sum.partition)) reply.incomplete.push_back(i);
  }
  net_.send(run_.new_id(), message.from, message.id, ring_.patience_ms(message.from), std::move(reply));
}

void AntiEntropy::compare_items(const Message& message, const CompareItems& theirs) {
  if (theirs.kind == ItemKind::kBlock && blocks_fill_line(message.from, /*with_own_pass=*/true)) {
    return net_.send(run_.new_id(), message.from, message.id, ring_.patience_ms(message.from),
                     Refusal{Error{Errc::kBusy, "blocks are on their way over a thin line"}});
  }
  CompareItemsReply reply;
  reply.reaped = reaped({theirs.kind, theirs.partition});
  reply.is_lean = theirs.kind == ItemKind::kBlock && shedding_.is_lean(theirs.partition);
  const auto here = disk_.store.leaf_sums(theirs.kind, theirs.partition);
  for (std::uint32_t i = 0; i < std::min(kLeaves, theirs.leaves.size()); ++i) {
    if (short_of(here[i]) != theirs.leaves[i]) reply.differing.push_back(i);
  }
  if (!reply.differing.empty()) {
    auto page = disk_.store.items(theirs.kind, theirs.partition, theirs.after, kAnswerItems, set_of(reply.differing));
    if (!page) {
      run_.count(&Counters::refused);
      return net_.send(run_.new_id(), message.from, message.id, ring_.patience_ms(message.from), Refusal{page.error()});
    }
    reply.items = std::move(page->items);
    reply.all = page->complete;
    if (!reply.all) reply.last = std::move(page->last);
  }
  const bool peer_roams = ring_.placement.head().roams(message.from);
  for (std::uint32_t i = 0; theirs.kind == ItemKind::kBlock && i < reply.items.size(); ++i) {
    const auto key = parse_block_key(reply.items[i].key);
    if (key && superseded_.has(*key, reply.items[i].put_at, peer_roams)) reply.superseded.push_back(i);
  }
  net_.send(run_.new_id(), message.from, message.id, ring_.patience_ms(message.from), std::move(reply));
}

}  // namespace kinfs::cluster
