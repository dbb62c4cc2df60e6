#include "sim/history.h"

#include <fmt/format.h>

#include <algorithm>
#include <utility>

#include "storage/disk/sum_trees.h"
#include "storage/model/record_codec.h"

namespace kinfs::sim {
namespace {

std::string name_of(const RowKey& key) { return key.partition_key + "/" + key.sort_key; }

std::set<WriteId> ids_in(const Row& row) {
  std::set<WriteId> out;
  for (const auto& v : row.versions) out.insert(id_of(v));
  return out;
}

/// Whether some host has ended the change by which `host` left. Its process may still run.
bool has_left(const World& world, std::size_t host) {
  for (std::size_t by = 0; by < world.hosts(); ++by) {
    if (!world.up(by) || !world.node(by).knows_members()) continue;
    const auto& base = world.node(by).layouts().base();
    if (base.roles.contains(world.id_of(host)) && !cluster::is_member(base, world.id_of(host))) return true;
  }
  return false;
}

}  // namespace

Bytes value_of(WriteId id) { return fmt::format("w{}", id); }

WriteId History::begin(const RowKey& key, std::set<WriteId> superseded, bool discard_only, bool tombstone) {
  Write w;
  w.tombstone = tombstone;
  w.key = key;
  w.superseded = std::move(superseded);
  w.begun_us = world_.now_us();
  w.discard_only = discard_only;
  writes_.push_back(std::move(w));
  const WriteId id = writes_.size();
  by_key_[key].push_back(id);
  for (const auto s : writes_.back().superseded) superseded_by_[s].push_back(id);
  return id;
}

bool History::owns(std::size_t host, const Write& w) const {
  const auto owners = world_.keepers_of_any(ItemKind::kRow, w.key.volume, w.key.partition_key);
  return std::find(owners.begin(), owners.end(), host) != owners.end();
}

/// Other keepers need not be asked for it. Where hosts join, who votes now is not who did.
bool History::votes(std::size_t host, const Write& w) const {
  const auto owners = world_.owners(w.key.volume, w.key.partition_key);
  return world_.joins() ? owns(host, w) : std::find(owners.begin(), owners.end(), host) != owners.end();
}

bool History::owns(std::size_t host, const BlockKey& key) const {
  const auto owners = world_.keepers_of_any(ItemKind::kBlock, key.volume, block_partition_key(key));
  return std::find(owners.begin(), owners.end(), host) != owners.end();
}

bool History::keeps(std::size_t host, const Write& w) const {
  return owns(host, w) || world_.store(host).hinted(w.key, w.sync);
}

bool History::holds(std::size_t host, WriteId id) const {
  const auto row = world_.store(host).get(writes_[id - 1].key);
  return row && accounted_for(id, ids_in(*row));
}

std::set<std::size_t> History::holders_of(WriteId id) const {
  std::set<std::size_t> out;
  for (std::size_t h = 0; h < world_.hosts(); ++h) {
    if (holds(h, id)) out.insert(h);
  }
  return out;
}

std::set<std::size_t> History::holders_of(const BlockKey& key) const {
  std::set<std::size_t> out;
  for (std::size_t h = 0; h < world_.hosts(); ++h) {
    if (world_.store(h).get_block(key).has_value()) out.insert(h);
  }
  return out;
}

bool History::holds_synced(std::size_t host, WriteId id) const {
  return accounted_for(id, ids_in(world_.store(host).synced(writes_[id - 1].key)));
}

void History::acknowledged(const std::vector<WriteId>& ids, bool sync, bool degraded) {
  std::set<std::size_t> whole;  // hosts that have all of it
  for (std::size_t h = 0; h < world_.hosts(); ++h) whole.insert(h);
  const Write* any = nullptr;
  std::string what;
  for (const auto id : ids) {
    auto& w = writes_[id - 1];
    if (w.acknowledged) return;
    w.acknowledged = true;
    w.sync = sync;
    w.degraded = degraded;
    if (w.discard_only) continue;
    for (std::size_t h = 0; h < world_.hosts(); ++h) {
      if ((sync ? holds_synced(h, id) : holds(h, id)) && keeps(h, w)) {
        if (degraded || votes(h, w)) w.holders.insert(h);
        if (!degraded && world_.up(h) && !world_.keeps_as_it_knows(h, w.key)) w.late.insert(h);
      } else {
        whole.erase(h);
      }
    }
    what += fmt::format("{}{} of {}", what.empty() ? "" : ", ", value_of(id), name_of(w.key));
    any = &w;
  }
  if (any != nullptr) check_confirmed(*any, whole, any->key.volume, any->key.partition_key, what);
  for (const auto id : ids) check_only_one(id);
}

/// Whether somebody has written over it, or may have: what was replaced is in nobody's way.
bool History::may_be_replaced(WriteId id) const {
  const auto by = superseded_by_.find(id);
  return writes_[id - 1].reaped ||
         (by != superseded_by_.end() && std::any_of(by->second.begin(), by->second.end(),
                                                    [&](WriteId other) { return !writes_[other - 1].refused; }));
}

void History::check_only_one(WriteId id) {
  const auto& w = writes_[id - 1];
  const auto counts = [&](WriteId x) {
    const auto& write = writes_[x - 1];
    return write.exclusive && write.acknowledged && !write.degraded && write.certain() && !may_be_replaced(x);
  };
  if (!counts(id)) return;
  for (const auto other : by_key_.at(w.key)) {
    if (other == id || !counts(other)) continue;
    const auto& v = writes_[other - 1];
    if (w.exclusive->seen.covers(v.exclusive->event) || v.exclusive->seen.covers(w.exclusive->event)) continue;
    violation(fmt::format("{} and {} of {} were both exclusive, and neither writer had seen the other", value_of(other),
                          value_of(id), name_of(w.key)));
  }
}

void History::check_confirmed(const Kept& kept, const std::set<std::size_t>& confirmed, VolumeId volume,
                              const Bytes& key, const std::string& what) {
  // The answer travels for a moment: a host may have lost what it confirmed since. Only what is certain counts.
  const auto lost_us = kept.sync ? last_disk_loss_us_ : last_loss_us_;
  if (lost_us >= 0 && world_.now_us() - lost_us <= 5'000'000) return;
  if (confirmed.empty())
    violation(fmt::format("{} was acknowledged, and no owner has it, nor any host with a hint{}", what,
                          kept.sync ? ", synced" : ""));
  if (kept.degraded || world_.are_quorum(volume, key, confirmed)) return;
  violation(fmt::format("{} was not degraded and too few of its owners have it{}", what, kept.sync ? ", synced" : ""));
}

void History::refused(const std::vector<WriteId>& ids, const Error& error) {
  for (const auto id : ids) {
    auto& w = writes_[id - 1];
    if (w.discard_only) continue;
    w.refused = true;
    for (std::size_t h = 0; h < world_.hosts(); ++h) {
      const auto row = world_.store(h).get(w.key);
      if (row && ids_in(*row).contains(id)) {
        violation(fmt::format("{} of {} was refused ({}: {}) and is on host{}", value_of(id), name_of(w.key),
                              errc_name(error.code), error.text, h + 1));
      }
    }
  }
}

History::Expectation History::expect(const RowKey& key, std::size_t host) const {
  Expectation e;
  e.host = host;
  e.by_owner = world_.keeps_what_it_reads(host, key);
  e.begun_us = world_.now_us();
  if (const auto shown = shown_.find({host, key}); shown != shown_.end()) {
    e.shown = shown->second.live;
    e.shown_since = shown->second.begun_us;
  }
  const auto it = by_key_.find(key);
  if (it == by_key_.end()) return e;
  for (const auto id : it->second) {
    const auto& w = writes_[id - 1];
    if (w.acknowledged && !w.degraded && !w.discard_only) e.writes.push_back(id);
  }
  return e;
}

// Live, or replaced by a write that is itself accounted for, or discarded on purpose.
bool History::accounted_for(WriteId id, const std::set<WriteId>& live) const {
  std::set<WriteId> seen;
  std::vector<WriteId> todo{id};
  while (!todo.empty()) {
    const auto w = todo.back();
    todo.pop_back();
    if (live.contains(w) || writes_[w - 1].reaped) return true;
    if (!seen.insert(w).second) continue;
    const auto it = superseded_by_.find(w);
    if (it == superseded_by_.end()) continue;
    for (const auto next : it->second) {
      if (writes_[next - 1].discard_only) return true;
      todo.push_back(next);
    }
  }
  return false;
}

std::set<WriteId> History::live_in(const Row& row) {
  std::set<WriteId> live;
  std::map<WriteId, EventId> events;
  for (const auto& v : row.versions) {
    const auto id = id_of(v);
    live.insert(id);
    const auto [it, is_new] = events.emplace(id, v.event);
    if (!is_new && it->second != v.event) violation(fmt::format("{} shows twice, as two events", value_of(id)));
  }
  return live;
}

void History::read(const RowKey& key, const Expectation& expectation, const Row& row, bool degraded) {
  const auto live = live_in(row);
  if (live.size() > 1) ++true_siblings;
  check_shown(key, expectation, live, degraded);
  if (degraded) return;
  for (const auto id : expectation.writes) {
    const auto& w = writes_[id - 1];
    // The quorum that had it is no longer one.
    if (!w.certain() && !(world_.joins() && w.comes_back())) continue;
    if (!accounted_for(id, live)) {
      violation(fmt::format("a read of {} that was not degraded misses {}, which was acknowledged{} before",
                            name_of(key), value_of(id), w.sync ? ", synced," : ""));
    }
    for (const auto old : w.superseded) {
      if (!live.contains(old)) continue;
      violation(fmt::format("a read of {} that was not degraded shows {}, which {} had replaced", name_of(key),
                            value_of(old), value_of(id)));
    }
  }
}

/// Whether or not it was ever acknowledged, and however few answered: who has seen it goes by it. A host that owns
/// nothing of it keeps nothing of what it reads, and what has not reached W owners may be missing where it asks next.
void History::check_shown(const RowKey& key, const Expectation& expectation, const std::set<WriteId>& live,
                          bool degraded) {
  if (!expectation.by_owner) return;
  auto& shown = shown_[{expectation.host, key}];
  // Who had it may have lost it since, or had no room for it, or reads what others have, since a part of it is damaged.
  // What it has handed over since, it finds at the others alone, should it be an owner anew.
  const bool holds = std::max(last_loss_us_, last_disk_loss_us_) < expectation.shown_since &&
                     (!degraded || shown.given_up_us < expectation.shown_since) &&
                     !world_.was_full_since(expectation.host, expectation.shown_since) &&
                     !damaged_partitions_.contains({expectation.host, partition_of(key.volume, key.partition_key)});
  for (const auto id : expectation.shown) {
    if (!holds || accounted_for(id, live)) continue;
    violation(fmt::format("a read of {} through host{} shows an older state than one before: {} is gone", name_of(key),
                          expectation.host + 1, value_of(id)));
  }
  if (shown.begun_us <= expectation.begun_us) shown = {live, expectation.begun_us, shown.given_up_us};
}

void History::begin_block(const BlockKey& key, const SharedBytes& bytes) { blocks_[key].bytes = bytes; }

void History::acknowledged_block(const BlockKey& key, bool sync, bool degraded) {
  auto& b = blocks_[key];
  if (b.acknowledged) return;
  b.acknowledged = true;
  b.sync = sync;
  b.degraded = degraded;
  for (std::size_t h = 0; h < world_.hosts(); ++h) {
    if (!owns(h, key) && !(degraded && world_.store(h).hinted(key, sync))) continue;
    if (sync ? world_.store(h).synced(key) : world_.store(h).get_block(key).has_value()) b.holders.insert(h);
  }
  if (!b.damaged) check_confirmed(b, b.holders, key.volume, block_partition_key(key), "a block");
}

void History::synced_block(const BlockKey& key) {
  auto& b = blocks_.at(key);
  b.acknowledged = b.sync = true;
  b.degraded = false;
  b.holders.clear();
  b.lost_at.clear();
  for (std::size_t h = 0; h < world_.hosts(); ++h) {
    if (owns(h, key) && world_.store(h).synced(key)) b.holders.insert(h);
  }
  if (!b.damaged) check_confirmed(b, b.holders, key.volume, block_partition_key(key), "a block");
}

void History::read_block(const BlockKey& key, const SharedBytes& bytes) {
  if (bytes == nullptr || *bytes != *blocks_.at(key).bytes) violation("a block came back with other bytes");
}

std::vector<BlockKey> History::blocks_that_must_be() const {
  std::vector<BlockKey> out;
  for (const auto& key : needed()) {
    const auto& b = blocks_.at(key);
    if (b.acknowledged && !b.may_vanish(world_.write_quorum())) out.push_back(key);
  }
  return out;
}

std::vector<BlockKey> History::leaves_of(WriteId id) const {
  auto out = writes_[id - 1].blocks;
  if (!out.empty()) out.pop_back();
  return out;
}

bool History::was_replaced(WriteId id) const {
  const auto by = superseded_by_.find(id);
  return by != superseded_by_.end() &&
         std::ranges::any_of(by->second, [this](WriteId later) { return writes_[later - 1].acknowledged; });
}

std::set<BlockKey> History::needed() const {
  std::set<BlockKey> out;
  if (!world_.reclaims()) {
    for (const auto& [key, b] : blocks_) out.insert(key);
    return out;
  }
  for (std::size_t host = 0; host < world_.hosts(); ++host) {
    if (!world_.joined(host) || world_.given_up(host)) continue;
    const bool is_out = has_left(world_, host);  // then it hears of no change, and nobody reads from it
    for (const auto& [key, ids] : by_key_) {
      const auto row = world_.store(host).get(key);
      if (!row) continue;
      for (const auto& v : row->versions) {
        if (is_out && was_replaced(id_of(v))) continue;
        const auto& blocks = writes_[id_of(v) - 1].blocks;
        out.insert(blocks.begin(), blocks.end());
      }
    }
  }
  return out;
}

std::string History::not_reclaimed() const {
  const auto needed = this->needed();
  // A tree that cannot be read may lead to all there is of its file.
  std::set<Bytes> unreadable;
  for (const auto& key : needed) {
    const auto holders = holders_of(key);
    const bool is_left = std::any_of(holders.begin(), holders.end(), [&](auto host) { return world_.up(host); });
    if (!is_left) unreadable.insert(key.file_id);
  }
  for (const auto& [key, b] : blocks_) {
    if (needed.contains(key) || unreadable.contains(key.file_id)) continue;
    for (const auto host : holders_of(key)) {
      if (world_.up(host)) return fmt::format("host{} has a block of {}", host + 1, key.file_id);
    }
  }
  return {};
}

void History::check_drained() {
  for (WriteId id = 1; id <= writes_.size(); ++id) {
    const auto& w = writes_[id - 1];
    if (!w.acknowledged || w.discard_only || !w.drains()) continue;
    if (world_.are_quorum(w.key.volume, w.key.partition_key, holders_of(id))) continue;
    violation(
        fmt::format("hints have drained, and {} of {} is on too few of its owners", value_of(id), name_of(w.key)));
  }
  for (const auto& key : needed()) {
    const auto& b = blocks_.at(key);
    if (!b.acknowledged || !b.drains()) continue;
    if (world_.are_quorum(key.volume, block_partition_key(key), holders_of(key))) continue;
    violation("hints have drained, and a block is on too few of its owners");
  }
  for (const auto& what : world_.malformed) violation("the decoder refused what a node sent: " + what);
}

void History::check_converged() {
  for (const auto& [key, ids] : by_key_) {
    const auto owners = world_.keepers(key);
    const auto first = world_.store(owners.front()).get(key);
    for (const auto h : owners) {
      const auto other = world_.store(h).get(key);
      if (!other) violation(fmt::format("host{} cannot read {}, long after it was damaged", h + 1, name_of(key)));
      if (!first || !other) continue;
      // One is told to erase it before the other; that it goes from all in the end, not_reaped() holds.
      const auto may_go = [](const Row& row) { return row.empty() || row.is_grave(); };
      if (world_.reaps() && may_go(*other) && may_go(*first) && (other->empty() || first->empty())) continue;
      if (*other != *first) {
        violation(fmt::format("host{} and host{} differ in {}", owners.front() + 1, h + 1, name_of(key)));
      }
    }
    if (!first) continue;
    const auto live = live_in(*first);
    for (const auto id : ids) {
      const auto& w = writes_[id - 1];
      check_stays_dead(w, live);
      if (!w.acknowledged || w.may_vanish(world_.write_quorum())) continue;
      if (!w.discard_only && !accounted_for(id, live)) {
        violation(fmt::format("{} of {} was acknowledged{} and is lost", value_of(id), name_of(key),
                              w.sync ? ", synced," : ""));
      }
      if (!w.certain() || (w.discard_only && std::max(last_loss_us_, last_disk_loss_us_) >= 0)) continue;
      for (const auto old : w.superseded) {
        if (live.contains(old))
          violation(fmt::format("{} came back in {}, after {} replaced it", value_of(old), name_of(key), value_of(id)));
      }
    }
  }
}

/// What was removed, and forgotten by an owner that has forgotten nothing else: whatever comes back then.
void History::check_stays_dead(const Write& w, const std::set<WriteId>& live) {
  const bool known = std::any_of(w.reaped_at.begin(), w.reaped_at.end(),
                                 [&](std::size_t host) { return world_.up(host) && owns(host, w); });
  if (!known || !w.acknowledged || world_.joins()) return;
  for (const auto old : w.superseded) {
    if (live.contains(old))
      violation(fmt::format("{} came back in {}, long after it was removed", value_of(old), name_of(w.key)));
  }
}

namespace {

/// Such dots sort in the order in which their node has made them.
Dot unmarked(const Dot& dot) { return {dot.node, dot.counter % Dot::kFirstUndated}; }

/// A row stays for good if a range of its undated dots was lost with a disk or a member.
Hlc due_at(const Row& row, const Reader& store) {
  return store.meta().value_or(std::nullopt).value_or(NodeMeta{}).dates.date_of(row);
}

}  // namespace

std::string History::not_reaped() const {
  for (const auto& [key, ids] : by_key_) {
    for (const auto host : world_.keepers(key)) {
      const auto row = world_.store(host).get(key);
      if (!row || !row->is_grave() || due_at(*row, world_.store(host)).physical_ms() > world_.wall_ms(host) - 10'000)
        continue;
      return fmt::format("host{} keeps what was removed of {}", host + 1, name_of(key));
    }
  }
  return {};
}

void History::concluded_absence(std::size_t host, const RowKey& key) {
  const auto owners = world_.keepers_of_any(ItemKind::kRow, key.volume, key.partition_key);
  if (std::find(owners.begin(), owners.end(), host) != owners.end()) return;
  if (world_.now_us() - world_.members_since_us(host) < 1000) return;  // it was an owner when it answered, perhaps
  violation(fmt::format("host{} is cut off, owns nothing of {}, and says that it is absent", host + 1, name_of(key)));
}

/// The owners take the place of a roaming host that has evicted a block.
void History::check_evicted(std::size_t host, const BlockKey& key) {
  if (!needed().contains(key)) return;
  std::set<std::size_t> on_disk;
  for (std::size_t h = 0; h < world_.hosts(); ++h) {
    if (h != host && world_.store(h).synced(key)) on_disk.insert(h);
  }
  if (!world_.are_quorum(key.volume, block_partition_key(key), on_disk)) {
    violation(fmt::format("host{} has evicted a block that is on the disks of too few owners", host + 1));
  }
  auto& holders = blocks_.at(key).holders;
  if (holders.erase(host) != 0) holders.merge(on_disk);
}

void History::check_blocks() {
  for (const auto& key : blocks_that_must_be()) {
    for (const auto h : world_.keepers(ItemKind::kBlock, key.volume, block_partition_key(key))) {
      if (world_.has_little_room(h)) continue;
      if (!world_.store(h).get_block(key)) violation(fmt::format("host{} has no copy of a block that it owns", h + 1));
    }
  }
}

void History::check_tree_refs() {
  const auto is_known = [](const MemStore& store, const RowKey& key, const BlockTree& tree) {
    TreeRef ref{tree, key};
    const auto page = store.tree_refs(tree_ref_key(ref), {}, 1);
    if (page && !page->refs.empty()) ref.born = page->refs.front().born;  // says when, and not whether
    return page && page->refs == std::vector{ref};
  };
  for (std::size_t host = 0; host < world_.hosts(); ++host) {
    if (!world_.up(host)) continue;
    for (const auto& [key, ids] : by_key_) {
      const auto row = world_.store(host).get(key);
      if (!row) continue;
      for (const auto& v : row->versions) {
        if (v.tree && !is_known(world_.store(host), key, *v.tree)) {
          violation(fmt::format("host{} has {} of {}, and does not know that it needs blocks", host + 1, v.value,
                                name_of(key)));
        }
      }
    }
  }
}

std::string History::not_surrendered() const {
  const auto held_by_another = [&](const std::vector<std::size_t>& owners, const auto& holds) {
    for (std::size_t h = 0; h < world_.hosts(); ++h) {
      const bool owner = std::find(owners.begin(), owners.end(), h) != owners.end();
      if (world_.up(h) && !owner && holds(world_.store(h))) return fmt::format("host{}", h + 1);
    }
    return std::string();
  };
  for (const auto& [key, ids] : by_key_) {
    const auto host = held_by_another(world_.keepers(key),
                                      [&](const MemStore& store) { return !store.get(key).value_or(Row{}).empty(); });
    if (!host.empty()) return host + " holds " + name_of(key);
  }
  for (const auto& [key, b] : blocks_) {
    const auto host = held_by_another(world_.keepers(ItemKind::kBlock, key.volume, block_partition_key(key)),
                                      [&](const MemStore& store) { return store.get_block(key).has_value(); });
    if (!host.empty()) return host + " holds a block";
  }
  return {};
}

void History::look_for_trouble() {
  for (std::size_t a = 0; a < world_.hosts(); ++a) {
    if (world_.roams(a)) continue;
    for (std::size_t b = 0; b < world_.hosts(); ++b) {
      const bool is_well = world_.roams(b) || (world_.up(a) && world_.up(b) && !world_.is_cut(a, b));
      if (!is_well) trouble_us_ = world_.now_us();
    }
  }
}

void History::saved(std::size_t host, const Batch& batch) {
  if (expects_order_) look_for_trouble();
  for (const auto& [key, row] : batch.rows) {
    last_saved_[{host, key}] = ids_in(row);
    for (const auto& v : row.versions) {
      const auto id = id_of(v);
      if (id > 0 && id <= writes_.size()) {
        auto& w = writes_[id - 1];
        if (w.refused) violation(fmt::format("host{} saved {}, which had been refused", host + 1, v.value));
        if (w.hlc != v.hlc) check_clock(w, id, v.hlc);
      }
      if (expects_order_ && !world_.roams(host) && world_.roams(world_.host_of(v.dot.node))) check_order(v);
      const auto [it, is_new] = dots_.emplace(unmarked(v.dot), id);
      if (!is_new && it->second != id) {
        violation(fmt::format("host{} saved {} under the dot of {} ({}.{})", host + 1, value_of(id),
                              value_of(it->second), static_cast<std::uint64_t>(v.dot.node), v.dot.counter));
      }
    }
  }
  for (const auto& key : batch.erase_blocks) {
    if (world_.has_little_room(host)) check_evicted(host, key);
  }
  for (const auto& [leaf, more] : batch.sum_corrections) {
    if (!damaged_leaves_.contains({host, leaf}))
      violation(fmt::format("the sums of host{} were not those of its items", host + 1));
  }
  for (const auto& key : batch.erase_rows) {
    shown_[{host, key}].given_up_us = world_.now_us();
    for (const auto id : std::exchange(last_saved_[{host, key}], {})) {
      if (id == 0 || id > writes_.size()) continue;
      auto& w = writes_[id - 1];
      if (!w.tombstone || !owns(host, w)) continue;
      w.reaped = true;
      w.reaped_at.insert(host);
    }
  }
}

/// A near host is about to have `v`, which a roaming host has written. If it replaces something, W owners have all that
/// was written before it there, but for what was replaced in its turn. Only a small value that replaces a small one may
/// pass writes that have waited for blocks for ten seconds.
void History::check_order(const Version& v) {
  const auto id = id_of(v);
  if (id == 0 || id > writes_.size() || writes_[id - 1].superseded.empty()) return;
  // With owners away, it goes out once all others have what was before it.
  constexpr std::int64_t kNoticedUs = 3'000'000;
  const bool is_calm = std::max(last_loss_us_, last_disk_loss_us_) < 0 && world_.now_us() - trouble_us_ > kNoticedUs;
  if (!is_calm || !at_near_hosts_.insert(id).second) return;
  constexpr std::int64_t kHeldUs = 10'000'000;
  const auto& replaced = writes_[id - 1].superseded;
  const auto has_blocks = [this](WriteId write) { return !writes_[write - 1].blocks.empty(); };
  const bool may_pass = !v.tombstone && !v.tree && std::none_of(replaced.begin(), replaced.end(), has_blocks) &&
                        !world_.store(world_.host_of(v.dot.node)).block_hints(kJournal, 0, 1)->empty();
  for (auto it = dots_.lower_bound({v.dot.node, 0}); it != dots_.lower_bound(unmarked(v.dot)); ++it) {
    const auto before = it->second;
    const auto& w = writes_[before - 1];
    if (w.begun_us == writes_[id - 1].begun_us || superseded_by_.contains(before)) continue;
    if (may_pass && world_.now_us() - w.begun_us >= kHeldUs) continue;
    if (world_.are_quorum(w.key.volume, w.key.partition_key, holders_of(before))) continue;
    violation(fmt::format("a near host has {} of {}, and {} of {} was written before it and is on too few",
                          value_of(id), name_of(writes_[id - 1].key), value_of(before), name_of(w.key)));
  }
}

void History::check_clock(Write& w, WriteId id, Hlc hlc) {
  // What is tried again for long gets a new one, where something may be reaped meanwhile.
  if (w.hlc != Hlc{} && !world_.reaps()) violation(fmt::format("{} has two clocks", value_of(id)));
  w.hlc = w.hlc == Hlc{} ? hlc : std::min(w.hlc, hlc);
  for (const auto old : w.superseded) {
    if (writes_[old - 1].hlc < hlc) continue;
    violation(fmt::format("{} replaced {}, and its clock is not greater", value_of(id), value_of(old)));
  }
}

void History::Kept::lose_tail(std::size_t host, bool owner) {
  if (!acknowledged) lost_on_the_way = true;
  owner_lost |= owner;
  if (!sync && holders.contains(host)) lost_at.insert(host);
}

void History::Kept::lose_disk(std::size_t host, bool owner, bool emptied) {
  disk_lost = true;
  older_disk |= !emptied;
  if (owner) empty_owners.insert(host);
  if (holders.contains(host)) lost_at.insert(host);
}

/// What is erased later is what is there now, and not what was saved last.
void History::look_at_disk(std::size_t host) {
  for (const auto& [key, ids] : by_key_) {
    if (const auto row = world_.store(host).get(key)) last_saved_[{host, key}] = ids_in(*row);
  }
}

void History::lost_tail(std::size_t host) {
  last_loss_us_ = world_.now_us();
  look_at_disk(host);
  for (auto& w : writes_) {
    w.lose_tail(host, owns(host, w));
    w.reaped_at.erase(host);
  }
  for (auto& [key, b] : blocks_) b.lose_tail(host, owns(host, key));
}

void History::lost_disk(std::size_t host, bool emptied) {
  last_disk_loss_us_ = last_loss_us_ = world_.now_us();
  look_at_disk(host);
  for (WriteId id = 1; id <= writes_.size(); ++id) {
    auto& w = writes_[id - 1];
    w.lose_disk(host, owns(host, w), emptied);
    w.reaped_at.erase(host);
    if (!w.damaged_at.empty()) w.gone |= holders_of(id).empty();
  }
  for (auto& [key, b] : blocks_) b.lose_disk(host, owns(host, key), emptied);
}

void History::lost_block(std::size_t host, const BlockKey& key) {
  auto& b = blocks_[key];
  b.damaged = true;
  b.lose_disk(host, owns(host, key), false);
}

void History::lost_row(std::size_t host, const RowKey& key) {
  damaged_leaves_.emplace(host, leaf_id(ItemKind::kRow, row_key_bytes(key)));
  cannot_be_read(host, key);
}

void History::cannot_be_read(std::size_t host, const RowKey& key) {
  last_disk_loss_us_ = last_loss_us_ = world_.now_us();  // who confirmed something may be unable to show it
  damaged_partitions_.emplace(host, partition_of(key.volume, key.partition_key));
  last_saved_.erase({host, key});  // where no other has it, it is erased without having been forgotten by all
  for (const auto id : by_key_[key]) {
    writes_[id - 1].damaged_at.insert(host);
    writes_[id - 1].gone |= holders_of(id).empty();
    writes_[id - 1].reaped_at.erase(host);
  }
}

void History::lost_rows(std::size_t host, std::uint16_t partition) {
  for (const auto& [key, ids] : by_key_) {
    if (partition_of(key.volume, key.partition_key) == partition) cannot_be_read(host, key);
  }
}

void History::reads_by(std::size_t reader, const LayoutRecord& layout) {
  const auto counts = [](const Kept& kept) { return kept.acknowledged && !kept.degraded && kept.certain(); };
  const auto lacks = [&](const std::string& what) {
    violation(fmt::format("host{} reads by layout {}, and {} is on too few of its owners", reader + 1, layout.id.number,
                          what));
  };
  for (WriteId id = 1; id <= writes_.size(); ++id) {
    const auto& w = writes_[id - 1];
    if (w.discard_only || !counts(w)) continue;
    if (world_.are_quorum(layout, w.key.volume, w.key.partition_key, holders_of(id))) continue;
    lacks(fmt::format("{} of {}", value_of(id), name_of(w.key)));
  }
  for (const auto& key : needed()) {
    const auto& b = blocks_.at(key);
    auto excused = holders_of(key);  // a full owner goes without a block that another host has
    for (std::size_t h = 0; h < world_.hosts() && !excused.empty(); ++h) {
      if (world_.up(h) && world_.node(h).is_full()) excused.insert(h);
    }
    if (!counts(b) || world_.are_quorum(layout, key.volume, block_partition_key(key), excused)) continue;
    lacks("a block");
  }
}

void History::reads_by_dropped(std::size_t reader, const LayoutRecord& layout) {
  violation(fmt::format("host{} reads by layout {}, which is dropped elsewhere", reader + 1, layout.id.number));
}

void History::violation(const std::string& what) {
  world_.trace("VIOLATION: " + what);
  if (violations_.size() < 20) violations_.push_back(what);
}

std::vector<RowKey> History::keys() const {
  std::vector<RowKey> out;
  for (const auto& [key, ids] : by_key_) out.push_back(key);
  return out;
}

}  // namespace kinfs::sim
