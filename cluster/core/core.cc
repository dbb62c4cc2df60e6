#include "cluster/core/core.h"

#include <spdlog/spdlog.h>

#include <algorithm>

#include "cluster/core/effects/save_checks.h"
#include "storage/model/record_codec.h"

namespace kinfs::cluster {
namespace {

/// Whether the message, or its answer, takes a noticeable time on a thin line.
bool loads_line(const Body& body) {
  constexpr std::size_t kLargeBytes = 32 << 10;
  std::size_t bytes = 0;
  if (const auto* write = std::get_if<WriteBlock>(&body)) bytes = write->payload()->size();
  if (const auto* found = std::get_if<ReadBlockReply>(&body); found != nullptr && found->bytes)
    bytes = found->bytes->size();
  if (const auto* batch = std::get_if<HandOver>(&body)) {
    for (const auto& write : batch->writes) {
      for (const auto& [sort_key, row] : write.rows) bytes += scan_weight(sort_key, row);
    }
  }
  return bytes >= kLargeBytes || std::holds_alternative<ReadBlock>(body);
}

std::array<Shard, 2> shards_with(const RowKey& key) {
  const auto shard = shard_of(key.volume, key.partition_key);
  return {shard, partition_of(shard)};
}

}  // namespace

NodeMeta Core::start(Only<Node>, const std::optional<NodeMeta>& stored, bool has_resumed) {
  // The reservation may lie in the future. A high count tells that to the history (fs/past/records.cc).
  constexpr std::uint64_t kCountAfterStart = 64;
  if (stored) clock_ = HlcClock(Hlc{stored->hlc_reserved.value + kCountAfterStart});
  // Such a disk may still be an old copy, which the first comparison mends. No host relies on a roaming one until then.
  const bool has_blocks = has_resumed && stored && stored->layouts.records.empty() &&
                          stored->layouts.base.roles.contains(config.self) &&
                          stored->layouts.base.roles.at(config.self).roams;
  auto meta = dots.start(stored, config, now, has_blocks);
  if (bug(PlantedBug::kReuseDots)) dots.forget();
  last_id_ = meta.hlc_reserved.value << 4;  // a million each millisecond
  return meta;
}

void Core::set_time(Only<Node>, Time time) {
  if (bug(PlantedBug::kCountStandstill)) time = {time.real_ms(), time.wall_ms};
  if (time.slept_ms != now.slept_ms) rest.work_long(time.mono_ms);
  now_ = time;
}

void Core::note_traffic(NodeId peer, const Body& body) {
  // The next pong tells whether the line lags, whether the peer has room, and whom it reaches.
  const auto* batch = std::get_if<HandOver>(&body);
  if (loads_line(body) || is_one_of<WriteBlock, CompareItems, Refusal>(body) || (batch != nullptr && batch->sync))
    peers_.probe_soon(peer);
  // A host compares as soon as it has room again.
  if (is_one_of<ComparePartitions>(body) && peers.is_full(peer)) peers_.probe_soon(peer);
  if (is_one_of<ReadRow, ReadPage, WriteRows, HandOver, WriteBlock, ReadBlock, SyncBlocks, Forward, CompareItems>(
          body)) {
    rest.work(now.mono_ms);
  } else if (!is_one_of<Ping, Pong, Gossip>(body)) {
    tick_soon();
  }
}

void Core::adopt(Only<Membership>, LayoutHistory history, const std::vector<Member>& members) {
  const auto before = peers.members();
  placement_.set(std::move(history));
  std::set<NodeId> gone;
  for (const auto& [node, role] : placement.history().head().roles) {
    if (!placement.hosts().contains(node)) gone.insert(node);
  }
  peers_.set_members(members, placement.hosts(), gone, now.mono_ms);
  if (peers.members() != before) say_members();
}

bool Core::heard_of(Only<Membership>, const std::vector<Member>& members) {
  if (!peers_.merge(members)) return false;
  say_members();
  return true;
}

void Core::has_what_they_have(const std::set<NodeId>& nodes) {
  if (!dots.lacks_any()) return;
  compared_.insert(nodes.begin(), nodes.end());
  Bytes left;
  for (const auto p : placement.shards()) {
    if (!dots.lacks(p) || !keeps(ItemKind::kRow, p)) continue;
    const auto others = placement.others_with(p, config.self);
    const bool all = std::all_of(others.begin(), others.end(), [&](NodeId node) { return compared_.contains(node); });
    if (!all) name_partition(left, partition_of(p));
  }
  save(new_id(), {.meta = dots.with_incomplete(this, left)});
}

void Core::has_their_blocks(const std::set<NodeId>& nodes) {
  if (!dots.lacks_blocks()) return;
  blocks_compared_.insert(nodes.begin(), nodes.end());
  const auto& hosts = placement.hosts();
  // Roaming hosts are often away. They count only if they have the only other copies.
  const bool needs_roaming = placement.history().changing() || (placement.head().replicas() == 1 && !roams());
  const bool all = std::all_of(hosts.begin(), hosts.end(), [&](NodeId node) {
    return node == config.self || blocks_compared_.contains(node) || (!needs_roaming && placement.head().roams(node));
  });
  if (!all || dots.lacks_any()) return;
  save(new_id(), {.meta = dots.with_all_blocks(this)});
}

bool Core::is_full(NodeId node) const {
  if (config.compare_interval_ms == 0) return false;
  if (node == config.self) return is_full_;
  return peers.is_full(node) && (!bug(PlantedBug::kSendToFullHost) || placement.history().changing());
}

bool Core::is_held(std::uint16_t partition, const std::vector<NodeId>& holders) const {
  const auto holds = [&](NodeId owner) { return contains(holders, owner); };
  const auto is_met = [&](const OwnerQuorum& one) {
    return one.met_by(holders) ||
           std::ranges::all_of(one.owners, [&](NodeId owner) { return holds(owner) || is_full(owner); });
  };
  return std::ranges::any_of(placement.head().owners(partition), holds) &&
         std::ranges::all_of(placement.write_quorums(partition), is_met);
}

std::optional<NodeId> Core::way_to(NodeId target) const {
  if (peers.healthy(target)) return target;
  if (!placement.head().roams(target) || placement.history().changing()) return std::nullopt;
  for (const auto node : peers.reached_by(target)) {
    if (!placement.head().roams(node)) return node;
  }
  return std::nullopt;
}

/// The shortest round trip tells a long line, and the lag a thin one.
bool Core::is_neighbour(NodeId node, NodeId near) const {
  constexpr std::int64_t kTimes = 4, kMarginMs = 10;
  if (!roams() || !placement.head().roams(node) || !peers.healthy(node) || lags(node)) return false;
  const auto length_ms = peers.round_trip_ms(node) != 0 ? peers.round_trip_ms(node) : peers.lag(node).ms();
  return std::max(peers.round_trip_ms(near), lags(near) ? peers.lag(near).ms() : 0) >= kTimes * length_ms + kMarginMs;
}

void Core::has_older_disk() {
  // Without anti-entropy nothing would ever say that all is here again.
  if (config.compare_interval_ms != 0) dots.lacks_all();
}

bool Core::has_what_is_in_reach(std::uint16_t partition) const {
  bool some = false;
  for (const auto node : placement.others_with(partition, config.self)) {
    if (!peers.healthy(node)) continue;
    if (!compared_.contains(node)) return false;
    some = true;
  }
  return some;
}

TreeRef Core::reference_to(const BlockTree& tree, const RowKey& row) const {
  TreeRef ref{tree, row};
  const auto& book = dots.contacts();
  const auto is_present = [](const auto& member) { return member.second.left == Contact::kPresent; };
  if (std::ranges::all_of(book.members, is_present)) return ref;
  const auto known = store.tree_refs(tree_ref_key(ref), {}, 1);
  if (known) ref.born = known->refs.empty() ? book.departures : known->refs.front().born;
  return ref;
}

/// The row is about to be replaced or erased, which may end the use of its trees.
void Core::note_stored_trees(const RowKey& key) {
  const auto stored = row(key);
  tree_saves_ += !stored || stored->has_blocks();
  if (!stored) return unswept_files_.add_all();
  for (const auto& version : stored->versions) {
    if (version.tree) unswept_files_.add(tree_ref_prefix(key.volume, version.tree->file_id));
  }
}

/// No effect reaches the runner, so nothing else could report the refusal.
void Core::refuse_save(std::uint64_t origin, Error error) {
  constexpr std::int64_t kLogAgainMs = 1000;
  if (now.mono_ms >= next_log_ms_) {
    spdlog::error("cannot save: {}", error.text);
    next_log_ms_ = now.mono_ms + kLogAgainMs;
  }
  refused_.emplace(origin, std::move(error));
}

void Core::save(std::uint64_t origin, Batch batch, std::optional<ClientId> writer) {
  if (batch.empty() || refused_.contains(origin)) return;
  if (auto checked = check_save(*this, batch); !checked) return refuse_save(origin, std::move(checked).error());
  openings.list(batch, writer.has_value());
  if (auto unguarded = guards.obstacle(); unguarded && !batch.rows.empty() && !batch.makes_room())
    return void(refused_.emplace(origin, std::move(*unguarded)));
  tick_soon();
  for (const auto& [key, row] : batch.rows) {
    guards.changes(key);
    tree_saves_ += row.has_blocks();
    note_stored_trees(key);
    note_change(key, writer);
    saved_now_.insert_or_assign(key, row);
    for (const auto shard : shards_with(key)) {
      ++row_changes_[shard];
      saved_clocks_[shard].add(row.oldest(), row.is_grave() ? row.latest() : Hlc{});
    }
    for (const auto& version : row.versions) {
      if (!version.tree || (version.dot.node != config.self && bug(PlantedBug::kForgetTreeRef))) continue;
      batch.put_refs.push_back(reference_to(*version.tree, key));
    }
  }
  for (const auto& key : batch.erase_rows) {
    guards.changes(key);
    note_stored_trees(key);
    note_change(key, writer);
    saved_now_.insert_or_assign(key, Row{});
    for (const auto shard : shards_with(key)) ++row_changes_[shard];
  }
  for (const auto& ref : batch.put_refs) unswept_files_.add(tree_ref_prefix(ref.row.volume, ref.tree.file_id));
  for (const auto& ref : batch.drop_refs) changed_files_.add(ref.tree.file_id);
  for (const auto& key : batch.erase_blocks) {
    ++block_changes_[partition_of(key.volume, block_partition_key(key))];
    changed_files_.add(key.file_id);
  }
  if (!unsynced_since_ms_) unsynced_since_ms_ = now.mono_ms;
  add_effect(origin, Save{std::move(batch)});
}

void Core::save_block(std::uint64_t origin, const BlockKey& key, const SharedBytes& bytes, std::uint64_t age_ms,
                      const SharedBytes& patch, Checksum checksum) {
  ++block_changes_[partition_of(key.volume, block_partition_key(key))];
  changed_files_.add(key.file_id);
  // 0 would say that it is not known, and keep it for ever.
  const auto put_at = age_ms < this->age_ms() ? this->age_ms() - age_ms : 1;
  if (!unsynced_since_ms_) unsynced_since_ms_ = now.mono_ms;
  add_effect(origin, SaveBlock{key, bytes, put_at, patch, checksum});
}

void Core::save_committed(std::uint64_t origin, const NewBlock& block) {
  save_block(origin, block.key, block.bytes, 0, block.patch, block.checksum);
  // A journal sends blocks before their rows anyway.
  const bool is_alone = works_alone(partition_of(block.key.volume, block_partition_key(block.key)));
  if (!is_alone && !bug(PlantedBug::kShowUnsynced)) barrier_.saved(block.key.hash, last_id_);
}

std::uint64_t Core::put_at(const BlockKey& key) const {
  const auto bytes = block_key_bytes(key);
  const auto partition = partition_of(key.volume, block_partition_key(key));
  // The first one after all but its last byte.
  const auto page = store.items(ItemKind::kBlock, partition, ByteView(bytes).substr(0, bytes.size() - 1), 1);
  return page && !page->items.empty() && page->items.front().key == bytes ? page->items.front().put_at : 0;
}

std::uint64_t Core::age_of(const BlockKey& key) const {
  const auto put_at = this->put_at(key);
  return put_at == 0 || put_at >= age_ms() ? 0 : age_ms() - put_at;
}

bool Core::is_carried_out() const {
  return std::none_of(effects_.begin(), effects_.end(), [](const Effect& effect) {
    return std::holds_alternative<Save>(effect.what) || std::holds_alternative<SaveBlock>(effect.what);
  });
}

Result<Row> Core::row(const RowKey& key) const {
  const auto it = saved_now_.find(key);
  if (it != saved_now_.end()) return it->second;
  auto out = store.get(key);
  if (!out && out.error().code == Errc::kCorrupt) met_damage(key);
  return out;
}

Result<Row> Core::row_for_round(const RowKey& key) {
  auto out = row(key);
  if (out) saved_now_.try_emplace(key, *out);
  return out;
}

void Core::met_damage(const RowKey& key) const {
  constexpr std::size_t kMost = 1000;  // more are met again
  if (damaged_.size() < kMost) damaged_.insert(key);
}

void Core::send(std::uint64_t origin, NodeId to, std::uint64_t id, std::uint32_t ttl_ms, Body body, LayoutId layout,
                const Body* asked) {
  if (bans.has(to)) return;
  count(&Counters::messages_out);
  note_traffic(to, body);
  // On a long line TCP often holds a message back for a whole round trip. These do no harm if they are late.
  if (is_answer(body) || is_one_of<Ping, Gossip>(body)) ttl_ms += peers.distance_ms(to);
  if (is_far(to) && loads_line(body)) {
    peers_.loaded(to, now);
    ttl_ms = std::max(ttl_ms, patience_ms(to));
  }
  auto message = stamped({config.self, to, id, layout, ttl_ms, clock.last(), std::move(body)});
  guards.add_to(message, asked);
  add_output(origin, Send{std::move(message)}, now.mono_ms + ttl_ms);
}

/// Adds a Send or a Reply, for which nobody waits after `until_ms`.
void Core::add_output(std::uint64_t origin, decltype(Effect::what) what, std::int64_t until_ms) {
  const auto* sent = std::get_if<Send>(&what);
  const bool waits = sent != nullptr ? barrier_.holds(sent->message) : barrier_.holds(std::get<Reply>(what).answer);
  if (!waits) return add_effect(origin, std::move(what));
  auto release = [this, what = std::move(what), until_ms]() mutable {
    if (now.mono_ms >= until_ms) return count(&Counters::dropped_late);
    if (auto* late = std::get_if<Send>(&what))
      late->message.ttl_ms = static_cast<std::uint32_t>(until_ms - now.mono_ms);
    add_effect(new_id(), std::move(what));
  };
  after_sync(origin, std::move(release), until_ms);
  held_now_.insert(last_id_);
}

Message Core::stamped(Message message) {
  const bool is_question = !is_answer(message.body) && !is_one_of<Ping, Reap, Reclaim>(message.body);
  if (is_question && !bug(PlantedBug::kAwaitSilently)) peers_.awaits(message.to, now);
  bans.stamp(message);
  // The other messages stay plain, so that each release finds the format in them.
  const bool has_contents =
      is_one_of<WriteRows, HandOver, ReadRowReply, ReadPageReply, WriteBlock, ReadBlockReply>(message.body);
  message.is_compressed = has_contents && is_far(message.to);
  // If the configuration lists the hosts, a new or older disk may look like one after a power cut.
  message.lacks_rows = config.members_grow ? dots.lacks_any() : dots.lacks_blocks();
  return message;
}

void Core::answer(std::uint64_t origin, const Asker& asker, Answer answer) {
  if (asker.deadline_ms <= now.mono_ms) {
    count(&Counters::dropped_late);
    return;
  }
  if (asker.tried_before) answer = leave_open(std::move(answer));
  if (asker.local) {
    add_output(origin, Reply{asker.client, std::move(answer)}, asker.deadline_ms);
    return;
  }
  const auto ttl_ms = static_cast<std::uint32_t>(asker.deadline_ms - now.mono_ms);
  send(origin, asker.node, asker.id, ttl_ms, ForwardReply{std::move(answer)});
}

void Core::after_sync(std::uint64_t origin, std::function<void()> then, std::int64_t until_ms) {
  const auto token = new_id();
  syncs_.emplace(token, AfterSync{origin, std::move(then), until_ms});
  add_effect(origin, Sync{token});
  unsynced_since_ms_.reset();
  if (bug(PlantedBug::kSyncBeforeDisk)) synced(token);
}

void Core::synced(std::uint64_t token) {
  barrier_.synced(token);
  if (auto node = syncs_.extract(token)) node.mapped().then();
}

bool Core::awaits_sync(std::uint64_t token) {
  const auto it = syncs_.find(token);
  if (it == syncs_.end() || it->second.until_ms > now.mono_ms) return it != syncs_.end();
  syncs_.erase(it);
  return false;
}

void Core::save_failed(std::uint64_t origin, const Error& error) {
  // These outputs may have the version of a commit that has just failed, also under another origin.
  for (const auto token : held_now_) syncs_.erase(token);
  // The runner skipped this origin's Sync: nobody will report it.
  const auto skipped = std::erase_if(syncs_, [&](const auto& entry) { return entry.second.origin == origin; });
  if (skipped != 0 && !unsynced_since_ms_) unsynced_since_ms_ = now.mono_ms;
  if (auto node = failures_.extract(origin)) node.mapped()(error);
}

void Core::keep_hint(Batch& batch, NodeId target, const RowKey& key) {
  count(&Counters::hints_kept);
  batch.add_hints.push_back({target, ++last_hint_sequence_, key});
}

void Core::keep_hint(Batch& batch, NodeId target, const BlockKey& key) {
  count(&Counters::hints_kept);
  batch.add_block_hints.push_back({target, ++last_hint_sequence_, key});
}

void Core::keep_hints(Batch& batch, NodeId target, VolumeId volume, const Bytes& partition_key,
                      const std::vector<std::pair<Bytes, Row>>& rows) {
  for (const auto& [sort_key, row] : rows) keep_hint(batch, target, RowKey{volume, partition_key, sort_key});
}

void Core::observe(const Row& row) {
  const auto own = row.context.counter_of(config.self);
  const bool is_unknown = dots.observe(own);
  count(&Counters::unknown_own_dots, is_unknown);
  if (is_unknown || dots.is_of_lost_start(own)) has_older_disk();
}

}  // namespace kinfs::cluster
