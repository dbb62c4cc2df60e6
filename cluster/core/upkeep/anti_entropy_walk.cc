// The part of AntiEntropy that looks into one partition with one peer; see anti_entropy.h.
#include <algorithm>

#include "cluster/core/upkeep/anti_entropy.h"
#include "cluster/core/upkeep/reaper.h"
#include "cluster/core/upkeep/tree_refs.h"
#include "storage/model/record_codec.h"

namespace kinfs::cluster {
namespace {

constexpr std::size_t kAnswerItems = 1024;
constexpr std::size_t kFetches = 32;  // under way with one peer
constexpr std::size_t kBlockFetches = 4;
constexpr std::size_t kRowsPerGift = 64;
constexpr std::size_t kBytesPerGift = 256 << 10;
constexpr double kLeastRowGifts = 4;  // at once, however slow: they are small, and there are many

/// The part of the sum of a leaf that is sent, which is enough to see a difference.
std::uint64_t short_of(const ItemSum& sum) { return read_be64(bytes_view(sum.digest)); }

LeafSet set_of(const std::vector<std::uint32_t>& leaves) {
  LeafSet out;
  for (const auto leaf : leaves) out.set(leaf);
  return out;
}

}  // namespace

/// Whether this node roams, its line lags, and blocks are being sent already. Comparing would send them once more for
/// each near host.
bool AntiEntropy::blocks_fill_line(NodeId node, bool with_own_pass) const {
  if (!core_.roams() || core_.placement.history().changing()) return false;
  const auto ids = core_.peers.reached();
  if (!core_.lags(node) && std::none_of(ids.begin(), ids.end(), [this](NodeId id) { return core_.lags(id); }))
    return false;
  const auto journal = core_.store.block_hints(kJournal, 0, 1);
  return (journal && !journal->empty()) || core_.peers.owed() != 0 || (with_own_pass && pass_);
}

/// When nothing is under way of what was found before.
void AntiEntropy::go_on(NodeId node, Peer& peer) {
  auto& walk = *peer.walk;
  const bool is_equal_pass = !pass_->only_gives();
  if (is_equal_pass && walk.place.first == ItemKind::kBlock && blocks_fill_line(node, /*with_own_pass=*/false)) {
    leave_over(node);
    return peer.walk.reset();
  }
  exchange(node, walk);
  if (!walk.under_way.empty() || !walk.fetch.empty() || !walk.give.empty()) return;
  if (walk.to_end) {
    // The sums said that something differs, here or there. Or it was changing just then.
    if (!walk.found) sums_.doubt(walk.place.first, walk.place.second);
    return peer.walk.reset();
  }
  if (!walk.theirs) return ask_for_items(node, walk);
  const auto compared = compare_page(walk);
  if (compared) {
    leave_reclaimed(node, walk);
    return exchange(node, walk);
  }
  cannot_list(core_.config.self, compared.error());
  leave_over(node);
  lacks(node, walk.place);
  if (pass_->aim == Aim::kGiveAll) obstacle_ = Obstacle{core_.config.self, compared.error()};
  peer.walk.reset();
}

void AntiEntropy::ask_for_items(NodeId node, Walk& walk) {
  const auto [kind, partition] = walk.place;
  CompareItems compare{kind, partition, walk.after, {}};
  const auto here = core_.store.leaf_sums(kind, partition);
  for (const auto& leaf : here) compare.leaves.push_back(short_of(leaf));
  walk.asked = core_.new_id();
  walk.deadline_ms = core_.now.mono_ms + core_.patience_ms(node);
  core_.send(walk.asked, node, walk.asked, core_.patience_ms(node), std::move(compare));
}

void AntiEntropy::replied(std::uint64_t id, NodeId from, CompareItemsReply reply) {
  auto* peer = peer_of(from);
  if (peer == nullptr || !peer->walk || peer->walk->asked != id) return;
  auto& walk = *peer->walk;
  walk.asked = 0;
  if (!reply.all && reply.last <= walk.after) {  // it would never end
    leave_over(from);
    lacks(from, walk.place);
    return peer->walk.reset();
  }
  walk.to_end = reply.differing.empty();
  walk.found |= walk.to_end;
  if (!walk.to_end) walk.theirs = std::move(reply);
}

/// The next page of what is here of the leaves that differ, with what the peer has there.
Result<void> AntiEntropy::compare_page(Walk& walk) {
  const auto& theirs = *walk.theirs;
  auto page = core_.store.items(walk.place.first, walk.place.second, walk.after, kPageItems, set_of(theirs.differing));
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
  const bool skips_absent = core_.bug(PlantedBug::kCompareSkipsAbsent);
  const bool only_gives = !core_.keeps(walk.place.first, walk.place.second) || (pass_->aim == Aim::kGiveAll && joins());
  const auto& items = walk.theirs->items;
  auto there = std::upper_bound(items.begin(), items.end(), walk.after,
                                [](const Bytes& after, const Item& item) { return after < item.key; });
  const bool forgets = !only_gives && !core_.placement.owns(core_.config.self, walk.place.second) &&
                       !core_.bug(PlantedBug::kGiveGravesBack);
  Reap missed{walk.place.second, {}, forgets ? horizon_.believed(walk.theirs->reaped) : Hlc{}, {}};
  // One that is not here.
  const auto pass_by = [&] {
    walk.found = true;
    if (!only_gives && !skips_absent) walk.fetch.push_back(there->key);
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
    if (absent && skips_absent) continue;
    if (absent && item.grave != Hlc{} && item.grave <= missed.floor && may_reap(core_, item, missed.floor)) {
      missed.items.push_back(item);
      continue;
    }
    (absent || only_gives ? walk.give : walk.fetch).push_back(item.key);
  }
  while (there != items.end() && (!last || there->key <= *last)) pass_by();
  if (!missed.items.empty()) forget(missed);
}

Hlc AntiEntropy::reaped(const Place& place) const {
  const auto [kind, shard] = place;
  if (kind != ItemKind::kRow || core_.dots.level() < FormatLevel::kWriters) return {};
  return std::max(core_.floor(shard), reaped_.contains(shard) ? reaped_.at(shard) : Hlc{});
}

/// Erases rows that the owners have reaped without this keeper.
void AntiEntropy::forget(const Reap& reap) {
  reaped_[reap.partition] = std::max(reaped_[reap.partition], reap.floor);
  Batch batch;
  batch.erase_rows = rows_to_reap(core_, reap);
  // A put that only discards an old version leaves a row with an old clock.
  std::erase_if(batch.erase_rows, [this](const RowKey& key) { return core_.store.has_hint(kJournal, key); });
  core_.count(&Counters::rows_reaped, batch.erase_rows.size());
  core_.save(core_.new_id(), std::move(batch));
}

/// Among many laptops, one always has a reclaimed block still, and it would go round for ever. Their new blocks come by
/// the journal. So a near host takes the others only if a reference leads to them. If it cannot tell, it takes them
/// once after it may have lost some.
void AntiEntropy::leave_reclaimed(NodeId node, Walk& walk) {
  const auto& layout = core_.placement.head();
  if (walk.place.first == ItemKind::kRow || pass_->only_gives() || !layout.splits_rows() ||
      core_.config.reclaim_after_ms == 0 || core_.roams() == layout.roams(node) ||
      core_.bug(PlantedBug::kPassReclaimed))
    return;
  if (core_.roams()) return walk.give.clear();
  if (core_.bug(PlantedBug::kSkipLaptopBlocks)) walk.fetch.clear();
  if (core_.lacks_blocks()) return;
  std::optional<BlockKey> span;
  std::optional<std::set<Digest256>> referenced;
  const auto left = std::erase_if(walk.fetch, [&](const Bytes& name) {
    auto key = parse_block_key(name);
    if (!key) return false;
    const auto hash = std::exchange(key->hash, {});
    if (std::exchange(span, *key) != *key) referenced = referenced_blocks(core_.store, *key);
    return referenced ? !referenced->contains(hash) : taken_since_ms_.contains(node);
  });
  if (left == 0) return;
  // Their rows may come later in this pass, so the next one looks again, also at partitions that are empty here.
  pass_->not_taken.insert(node);
  started_ = true;
}

void AntiEntropy::exchange(NodeId node, Walk& walk) {
  const bool rows = walk.place.first == ItemKind::kRow;
  if (!core_.wants_all(core_.config.self, walk.place.first, walk.place.second)) walk.fetch.clear();
  if (!core_.wants_all(node, walk.place.first, walk.place.second)) walk.give.clear();
  const auto most_blocks = core_.lags(node) ? 1 : kBlockFetches;
  const auto& window = peers_.at(node).row_window;
  const auto may_send = [&](std::size_t most) { return walk.under_way.size() < most && window.is_open(); };
  while (!walk.fetch.empty() && may_send(rows ? kFetches : most_blocks)) {
    const Bytes key = std::move(walk.fetch.front());
    walk.fetch.pop_front();
    fetch(node, walk, key);
  }
  while (!walk.give.empty() && may_send(pacer_of(node, walk.place.first).window())) {
    if (rows) {
      give_rows(node, walk);
      continue;
    }
    const Bytes key = std::move(walk.give.front());
    walk.give.pop_front();
    give_block(node, walk, key);
  }
}

std::uint64_t AntiEntropy::begin_exchange(NodeId node, Walk& walk, Exchange exchange) {
  const auto id = core_.new_id();
  exchange.peer = node;
  exchange.place = walk.place;
  exchange.sent_ms = core_.now.mono_ms;
  if (!core_.is_far(node)) exchange.row_bytes = 0;
  peers_.at(node).row_window.sent(exchange.row_bytes);
  exchanges_.emplace(id, std::move(exchange));
  walk.under_way.insert(id);
  return id;
}

std::optional<AntiEntropy::Exchange> AntiEntropy::end_exchange(std::uint64_t id, NodeId from, bool is_lost) {
  const auto it = exchanges_.find(id);
  if (it == exchanges_.end() || it->second.peer != from) return std::nullopt;
  auto out = std::move(it->second);
  exchanges_.erase(it);
  auto* peer = peer_of(from);
  if (peer == nullptr) return out;
  if (peer->walk) peer->walk->under_way.erase(id);
  if (out.row_bytes == 0) return out;
  if (is_lost) {
    peer->row_window.lost();
  } else {
    peer->row_window.answered(out.row_bytes, core_.now.mono_ms - out.sent_ms);
  }
  peer->row_window.ended(out.row_bytes);
  return out;
}

void AntiEntropy::fetch(NodeId node, Walk& walk, const Bytes& key) {
  // The peer named it: it is read like any byte from a socket.
  if (walk.place.first == ItemKind::kRow) {
    auto row_key = parse_row_key(key);
    if (!row_key) return;
    const auto here = core_.row(*row_key);
    const auto row_bytes = peers_.at(node).row_window.fetch_bytes();
    const auto id =
        begin_exchange(node, walk, {.key = key, .only_theirs = here && here->empty(), .row_bytes = row_bytes});
    core_.send(id, node, id, core_.patience_ms(node), ReadRow{std::move(*row_key)});
  } else {
    auto block_key = parse_block_key(key);
    if (!block_key || core_.put_at(*block_key) != 0) return;  // it has come meanwhile
    const auto is_asked_for = [&key](const auto& entry) { return !entry.second.gift && entry.second.key == key; };
    if (core_.lags(node) && std::any_of(exchanges_.begin(), exchanges_.end(), is_asked_for)) {
      return leave_over(node, false);
    }
    const auto id = begin_exchange(node, walk, {.key = key, .only_theirs = true});
    core_.send(id, node, id, core_.patience_ms(node),
               core_.block_sender.request(std::move(*block_key), node, /*with_age=*/true));
  }
}

/// A run of rows of one partition key: what came together goes together.
void AntiEntropy::give_rows(NodeId node, Walk& walk) {
  WriteRows write;
  std::size_t bytes = 0;
  // Several gifts should fit into the window.
  const auto most_bytes =
      core_.is_far(node) ? std::min(peers_.at(node).row_window.bytes() / 4, kBytesPerGift) : kBytesPerGift;
  while (!walk.give.empty() && write.rows.size() < kRowsPerGift && bytes < most_bytes) {
    auto key = parse_row_key(walk.give.front());
    const bool fits =
        key && (write.rows.empty() || (key->volume == write.volume && key->partition_key == write.partition_key));
    if (key && !fits) break;
    walk.give.pop_front();
    if (!key || core_.holds_back(*key, node)) {
      lacks(node, walk.place);
      if (key) leave_over(node, true, true);
      continue;
    }
    auto row = core_.row(*key);
    if (!row) cannot_give(node, walk.place, row.error());
    if (!row || row->empty() || core_.withholds(*key)) continue;
    bytes += scan_weight(key->sort_key, *row);
    write.volume = key->volume;
    write.partition_key = std::move(key->partition_key);
    write.rows.emplace_back(std::move(key->sort_key), std::move(*row));
  }
  if (write.rows.empty()) return;
  core_.count(&Counters::rows_exchanged, write.rows.size());
  const auto id = begin_exchange(node, walk, {.gift = true, .row_bytes = bytes});
  core_.send(id, node, id, core_.patience_ms(node), std::move(write));
}

void AntiEntropy::give_block(NodeId node, Walk& walk, const Bytes& key) {
  auto block_key = parse_block_key(key);
  if (!block_key) return lacks(node, walk.place);
  if (core_.block_sender.is_left_to_hints(*block_key)) {
    lacks(node, walk.place);
    return leave_over(node);  // `kinfs sync` waits, since this may be the last copy
  }
  auto bytes = core_.store.get_block(*block_key);
  if (!bytes) return cannot_give(node, walk.place, bytes.error());
  core_.count(&Counters::blocks_exchanged);
  const auto id = begin_exchange(node, walk, {.gift = true});
  const auto age_ms = core_.age_of(*block_key);
  WriteBlock write{std::move(*block_key), std::move(*bytes), false, {}, age_ms};
  core_.block_sender.shorten(write, node);
  core_.send(id, node, id, core_.patience_ms(node), std::move(write));
}

bool AntiEntropy::replied(std::uint64_t id, NodeId from, const ReadRowReply& reply) {
  const auto exchange = end_exchange(id, from);
  if (!exchange) return false;
  auto key = parse_row_key(exchange->key);
  if (!key || reply.row.empty()) return true;
  if (auto* peer = peer_of(from)) peer->row_window.fetched(scan_weight(key->sort_key, reply.row));
  auto stored = core_.row_for_round(*key);
  if (!stored) {
    leave_over(from, true, true);  // damaged here: an error, and not absent
    return true;
  }
  const bool was_reaped =
      stored->empty() && reply.row.is_grave() && core_.dots.dates().date_of(reply.row) <= reaped(exchange->place);
  if (was_reaped && !core_.placement.owns(from, exchange->place.second)) return true;  // that keeper will forget it too
  core_.observe(reply.row);
  const auto floor = core_.floor(exchange->place.second);
  Row merged = core_.bug(PlantedBug::kAdoptPeersRow)
                   ? reply.row
                   : merge(FlooredRow{*stored, floor}, FlooredRow{reply.row, horizon_.believed(reply.floor)},
                           core_.dots.dates());
  if (merged != *stored) {
    core_.count(&Counters::rows_exchanged);
    if (has_dot_clash(merged)) core_.count(&Counters::dot_clashes);
    Batch batch;
    batch.rows.emplace_back(*key, merged);
    const auto origin = core_.new_id();
    core_.on_save_failure(origin, [this, from](const Error&) { leave_over(from, false); });
    core_.save(origin, std::move(batch));
  }
  auto* peer = peer_of(from);
  if (merged == reply.row || peer == nullptr || !peer->walk || core_.withholds(*key)) return true;
  if (core_.holds_back(*key, from)) {
    leave_over(from, true, true);
    return true;
  }
  core_.count(&Counters::rows_exchanged);
  WriteRows write{key->volume, std::move(key->partition_key), {}, false, {}};
  write.rows.emplace_back(std::move(key->sort_key), std::move(merged));
  const auto gift = begin_exchange(from, *peer->walk, {.gift = true});
  core_.send(gift, from, gift, core_.patience_ms(from), std::move(write));
  return true;
}

void AntiEntropy::ask_for_whole(std::uint64_t id, NodeId from) {
  const auto it = exchanges_.find(id);
  if (it == exchanges_.end() || it->second.peer != from) return;
  auto key = parse_block_key(it->second.key);
  if (!key) return;
  it->second.sent_ms = core_.now.mono_ms;
  core_.send(id, from, id, core_.patience_ms(from), ReadBlock{std::move(*key), /*with_age=*/true});
}

bool AntiEntropy::replied(std::uint64_t id, NodeId from, const ReadBlockReply& reply) {
  const auto exchange = end_exchange(id, from);
  if (!exchange) return false;
  auto key = parse_block_key(exchange->key);
  if (!key || reply.bytes == nullptr || sha256(*reply.bytes) != key->hash) {
    leave_over(from, false, true);  // it named the block, and has not got its bytes
    return true;
  }
  core_.count(&Counters::blocks_exchanged);
  const auto origin = core_.new_id();
  core_.on_save_failure(origin, [this, from](const Error&) { leave_over(from, false); });
  core_.save_block(origin, *key, reply.bytes, reply.age_ms);
  return true;
}

void AntiEntropy::confirmed(std::uint64_t id, NodeId from) {
  const auto exchange = end_exchange(id, from);
  if (!exchange || !exchange->gift) return;
  pacer_of(from, exchange->place.first).confirmed(core_.now.mono_ms - exchange->sent_ms, core_.now.mono_ms);
  if (auto* peer = peer_of(from); peer != nullptr && peer->walk) this->exchange(from, *peer->walk);
}

Pacer& AntiEntropy::pacer_of(NodeId node, ItemKind kind) {
  return pacers_.try_emplace({node, kind}, kind == ItemKind::kRow ? kLeastRowGifts : 1).first->second;
}

// --- Asked by a peer ---

void AntiEntropy::compare_partitions(const Message& message, const ComparePartitions& theirs) {
  ComparePartitionsReply reply;
  for (std::uint32_t i = 0; i < theirs.sums.size(); ++i) {
    const auto& sum = theirs.sums[i];
    if (sums_.of(sum.kind, sum.partition) != sum) reply.differing.push_back(i);
  }
  core_.send(core_.new_id(), message.from, message.id, core_.patience_ms(message.from), std::move(reply));
}

void AntiEntropy::compare_items(const Message& message, const CompareItems& theirs) {
  if (theirs.kind == ItemKind::kBlock && blocks_fill_line(message.from, /*with_own_pass=*/true)) {
    return core_.send(core_.new_id(), message.from, message.id, core_.patience_ms(message.from),
                      Refusal{Error{Errc::kBusy, "blocks are on their way over a thin line"}});
  }
  CompareItemsReply reply;
  reply.reaped = reaped({theirs.kind, theirs.partition});
  const auto here = core_.store.leaf_sums(theirs.kind, theirs.partition);
  for (std::uint32_t i = 0; i < std::min(kLeaves, theirs.leaves.size()); ++i) {
    if (short_of(here[i]) != theirs.leaves[i]) reply.differing.push_back(i);
  }
  if (!reply.differing.empty()) {
    auto page = core_.store.items(theirs.kind, theirs.partition, theirs.after, kAnswerItems, set_of(reply.differing));
    if (!page) {
      core_.count(&Counters::refused);
      return core_.send(core_.new_id(), message.from, message.id, core_.patience_ms(message.from),
                        Refusal{page.error()});
    }
    reply.items = std::move(page->items);
    reply.all = page->complete;
    if (!reply.all) reply.last = std::move(page->last);
  }
  core_.send(core_.new_id(), message.from, message.id, core_.patience_ms(message.from), std::move(reply));
}

}  // namespace kinfs::cluster
