#include "cluster/core/node.h"

#include <fmt/format.h>

#include <algorithm>
#include <utility>

#include "cluster/core/node_parts.h"
#include "cluster/core/routing.h"

namespace kinfs::cluster {

Node::Node(NodeConfig config, const Reader& store, std::uint64_t seed)
    : parts_(std::make_unique<NodeParts>(std::move(config), store, seed)) {}
Node::~Node() = default;

// --- Inputs ---

namespace {

/// Fails when the record on disk is another node's, or another cluster's.
Result<void> check_owner(const NodeMeta& stored, const NodeConfig& config, const Membership& membership) {
  if (stored.node != config.self && (config.former_self == NodeId{} || stored.node != config.former_self)) {
    return fail(Errc::kRefused, "this data directory was written with another key, by " +
                                    membership.name_of(stored.node) +
                                    ": give this host a data directory of its own (node.data_dir), or put the right "
                                    "key file into its place (node.key_file). If `kinfs new-key` was interrupted, run "
                                    "it again");
  }
  if (stored.cluster_id != config.cluster_id) {
    return fail(Errc::kRefused,
                "this data directory was written under another cluster.id than the "
                "configuration's: correct cluster.id, or name an empty node.data_dir");
  }
  return {};
}

/// Mounts send these by themselves, so they do not end a rest.
bool is_routine(const Request& request) {
  if (const auto* call = std::get_if<LockCall>(&request))
    return call->verb == LockCall::Verb::kHold || call->verb == LockCall::Verb::kListen;
  return std::holds_alternative<ChangesRequest>(request) || std::holds_alternative<HoldTreesRequest>(request) ||
         std::holds_alternative<UsageRequest>(request);
}

bool uses_rows_of_files(const Request& request) {
  const auto is_of_files = [](const auto& one) {
    if constexpr (requires { one.partition_key; }) return one.volume == kVolumeHome;
    if constexpr (requires { one.wants_lease; }) return one.wants_lease;
    return false;
  };
  return std::visit(is_of_files, request);
}

/// A change of members may wait for a host for weeks. The return of that host wakes the node.
bool members_can_change(const NodeParts& node) {
  if (!node.membership.known()) return true;
  const auto& hosts = node.ring.placement.hosts();
  const auto& history = node.ring.placement.history();
  const auto is_ready = [&](NodeId host) { return node.ring.peers.healthy(host) || history.can_go_without(host); };
  return history.changing() && std::ranges::all_of(hosts, is_ready);
}

void refuse_layout(Core& node, const Message& message) {
  node.run.count(&Counters::refused);
  node.net.send(
      node.run.new_id(), message.from, message.id, node.run.config.request_timeout_ms,
      Refusal{Error{Errc::kRefused, "the two hosts do not agree on the members of the cluster; see 'kinfs status'"}});
}

}  // namespace

Result<void> Node::start(Time now) {
  auto& node = *parts_;
  auto& membership = node.membership;
  node.begin_round(now);
  auto stored = node.disk.store.meta();
  if (!stored) return pass(std::move(stored));
  if (*stored) {
    if (auto checked = check_owner(**stored, node.run.config, membership); !checked) return checked;
  }
  auto meta = node.start(*stored, node.has_resumed);
  membership.start(meta);
  node.bans.start(meta);
  node.clones.start(*stored, meta);
  node.volumes.start(meta);
  node.heartbeat.start();
  node.contacts.start(meta, /*is_new=*/!*stored);
  node.run.rest.start(node.run.now.mono_ms);
  if (auto started = node.hints.start(); !started) return started;
  node.lock_voter.start(/*is_new=*/!*stored);
  node.leases.start();
  node.gate.start();
  node.lender.start();
  if (auto started = node.journal.start(); !started) return started;
  node.sums.start();
  node.anti_entropy.start();
  node.horizon.start();
  node.scrub.start();
  node.old_shares.start(meta, /*is_new=*/!*stored);  // after the scrub, which would take the missing rows for damage
  const auto origin = node.run.new_id();
  node.effects.save(origin, {.meta = meta});
  node.effects.on_save_failure(origin, [this](const Error&) {
    parts_->disk.dots.not_reserved();
    parts_->membership.not_saved();
  });
  node.effects.after_sync(origin, [this, meta] {
    parts_->disk.dots.reserved(meta);
    parts_->membership.started();
  });
  return {};
}

void Node::resume(const UpkeepState& state) {
  parts_->has_resumed = true;
  parts_->sums.resume(state);
  parts_->tree_refs.resume(state);
  parts_->reclaimer.resume(state);
}

UpkeepState Node::upkeep_state() {
  UpkeepState out;
  parts_->sums.add_to(out);
  parts_->tree_refs.add_to(out);
  parts_->reclaimer.add_to(out);
  return out;
}

void Node::receive(Message message, Time now) {
  auto& node = *parts_;
  node.begin_round(now);
  if (message.to != node.run.config.self) return;
  node.inviter.heard(message);
  if (!node.ring.peers.is_member(message.from)) return;
  if (node.ring.bans.has(message.from) && !node.run.bug(PlantedBug::kHearBanned)) return;
  if (!node.heartbeat.note_format(message)) return;
  node.run.count(&Counters::messages_in);
  node.bans.heard(message);
  node.heartbeat.note_sender(message);
  if (message.lacks_rows && !node.run.bug(PlantedBug::kAgreeAcrossDisks)) node.reaper.note_loss();
  const auto serving = node.admission.serving(message);
  if (serving == Membership::Serving::kServe) return route(node, message);
  node.membership.behind(message.from);
  if (serving == Membership::Serving::kRefuse || !node.deferred.has_room()) return refuse_layout(node, message);
  node.deferred.add(std::move(message));
}

void Node::request(std::uint64_t client, Request request, std::uint32_t ttl_ms, Time now, bool is_for_program) {
  auto& node = *parts_;
  node.begin_round(now);
  if (!is_routine(request)) node.run.rest.work(node.run.now.mono_ms);
  const Asker asker{true, client, {}, 0, node.run.now.mono_ms + ttl_ms};
  const auto serve = [&node, asker](Request& what) {
    if (auto error = node.admission.refusal(what)) return node.net.answer(node.run.new_id(), asker, std::move(*error));
    route(node, asker, std::move(what));
  };
  if (!is_for_program || !uses_rows_of_files(request)) return serve(request);
  if (std::holds_alternative<PutRequest>(request) && node.feed.wants_queue()) node.leases.want_writes();
  if (!node.lender.recalls()) return serve(request);
  node.lender.wait(std::bind_front(serve, std::move(request)));
}

std::optional<ClientId> Node::queue_owner() const {
  const bool takes_puts = !is_sealed() && !parts_->membership.serves_nothing();
  // Each put waits for the holder of a read lease, so the tail could grow faster than a recall allows.
  return takes_puts && !parts_->gate.has_holders() ? parts_->feed.queue_owner() : std::nullopt;
}

std::optional<QueueTerms> Node::lend_dots() {
  constexpr std::uint64_t kRoomForQueue = 16 << 20;  // for its puts, with their history and their hints
  auto& node = *parts_;
  const auto owner = queue_owner();
  if (!owner || is_full() || node.disk.store.usage().room_for_rows < kRoomForQueue) return {};
  // The mount must know of all that others have put through this node.
  const bool is_settled = node.feed.has_heard_all(*owner) && node.puts.are_all_of(*owner) && node.forwarder.size() == 0;
  if (!is_settled && !node.disk.dots.is_lent()) return {};
  auto terms = node.disk.dots.lend(/*is_undated=*/!node.horizon.can_date());
  if (!terms) return {};
  terms->owner = *owner;
  terms->clock_limit = node.horizon.limit();
  return terms;
}

void Node::take_dots_back() { parts_->disk.dots.take_back(); }

void Node::synced(std::uint64_t token, Time now) {
  parts_->begin_round(now);
  parts_->effects.synced(token);
}

bool Node::awaits_sync(std::uint64_t token, Time now) {
  parts_->set_time(now);
  return parts_->effects.awaits_sync(token);
}

void Node::save_failed(std::uint64_t origin, const Error& error, Time now) {
  parts_->set_time(now);
  parts_->gate.save_failed(origin);
  parts_->leases.save_failed();
  parts_->effects.save_failed(origin, error);
}

void Node::tick(Time now) {
  auto& node = *parts_;
  node.begin_round(now);
  auto& rest = node.run.rest;
  const auto now_ms = node.run.now.mono_ms;
  rest.begin_tick(now_ms);
  const bool can_change = members_can_change(node);
  if (!idle() || can_change) rest.work(now_ms);
  if (can_change || (node.disk.awaits_copy() && rest.works(now_ms))) rest.watch(now_ms);
  node.run.next_clock();
  // These come first: they read the store, which lacks what this tick saves until its effects are carried out.
  node.leases.tick();
  node.sums.tick();
  node.anti_entropy.tick();
  node.reaper.tick();
  node.tree_refs.tick();
  node.inventory.tick();
  node.reclaimer.tick();
  node.room.tick();
  node.offline_eviction.tick();
  node.scrub.tick();
  node.opening_check.tick();
  node.heartbeat.tick();
  node.contacts.tick();
  node.gate.tick();
  node.lender.tick();
  node.reads.tick();
  node.net.calls.tick();
  node.net.receipts.tick();
  node.puts.tick();
  node.blocks.tick();
  node.lock_voter.tick();
  node.locks.tick();
  node.recalls.tick();
  node.hints.tick();
  node.journal.tick();
  node.laptop_locks.tick();
  node.outbox.tick();
  node.deferred.look_again();
  node.membership.tick();
  node.old_shares.tick();
  node.bans.tick();
  node.inviter.tick();
  node.volumes.tick();
  node.transition.tick();
  node.horizon.tick();
  node.reservation.tick();
  node.background_sync.tick();
  if (!node.disk.dots.lacks_blocks() || !node.membership.is_alone()) return;
  // No other host has what is missing here.
  node.effects.save_record(node.disk.has_what_they_have({}));
  node.effects.save_record(node.disk.has_their_blocks({}));
}

void Node::wake(Time now) {
  parts_->set_time(now);
  parts_->run.rest.work(parts_->run.now.mono_ms);
  parts_->run.rest.watch(parts_->run.now.mono_ms);
}

Result<bool> Node::meet(NodeId inviter) { return parts_->inviter.meet(inviter); }

std::vector<Effect> Node::take_effects() {
  auto& node = *parts_;
  const auto take = [&] {
    while (const auto refused = node.effects.take_refusal()) save_failed(refused.key(), refused.mapped(), node.run.now);
    return node.effects.take();
  };
  auto effects = take();
  while (effects.empty()) {
    if (node.guards.has_message()) {
      node.begin_round(node.run.now);
      auto guarded = node.guards.release();
      serve(node, guarded);
      effects = take();
      continue;
    }
    auto message = node.deferred.take();
    if (!message) break;
    // Each gets a round of its own: what one message saves must not fail with what another saves.
    node.begin_round(node.run.now);
    if (node.admission.serving(*message) == Membership::Serving::kServe) {
      route(node, *message);
    } else {
      refuse_layout(node, *message);
    }
    effects = take();
  }
  while (effects.empty()) {
    auto next = node.claims.next();
    if (!next) next = node.gate.next();
    if (!next) next = node.lender.next();
    if (!next) break;
    node.begin_round(node.run.now);
    next();
    effects = take();
  }
  if (!effects.empty()) return effects;
  node.feed.go_on();
  return take();
}

// --- What others may ask of a node ---

std::vector<PeerView> Node::peers() const {
  auto view = parts_->ring.peers.view();
  for (auto& peer : view) peer.hints = parts_->disk.store.hint_count(peer.member.node);
  return view;
}

std::vector<NodeId> Node::owners(std::uint16_t partition) const {
  const auto list = parts_->ring.placement.head().owners(partition);
  return {list.begin(), list.end()};
}

bool Node::has_rows(std::uint16_t partition) const { return knows_members() && parts_->disk.has_rows(partition); }

bool Node::has_all_names() const {
  const auto keeps = [this](const auto& entry) { return entry.second->keeps(self(), ItemKind::kRow, file_shard(0)); };
  return all_files_since_ms().has_value() && std::ranges::all_of(parts_->ring.placement.active(), keeps);
}

std::optional<std::int64_t> Node::all_files_since_ms() const { return parts_->disk.dots.all_files_since_ms(); }

Hlc Node::reaped_until(const RowKey& key, NodeId writer) const {
  const auto& node = *parts_;
  const auto& placement = node.ring.placement;
  const auto shard = shard_of(key.volume, key.partition_key);
  // A complete owner has all that a former host wrote in time. Its late write may continue a row of any partition.
  const bool is_late = !placement.hosts().contains(writer) && placement.owns(self(), shard) &&
                       !node.disk.lacks(shard) && !placement.history().changing();
  return is_late ? Hlc{UINT64_MAX} : node.disk.floor(shard);
}

Volumes Node::volumes() const { return with_first_volumes(parts_->volumes.on_disk()); }

Quorum Node::quorum() const {
  const auto& placement = parts_->ring.placement;
  return {placement.head().replicas(), placement.read_quorum(), placement.write_quorum()};
}

std::size_t Node::incomplete() const {
  const auto& dots = parts_->disk.dots;
  std::size_t count = 0;
  for (std::uint16_t p = 0; dots.lacks_any() && p < kPartitions; ++p) count += dots.lacks(p);
  return count;
}

std::set<std::pair<Bytes, std::uint64_t>> Node::lost_parts() const {
  std::set<std::pair<Bytes, std::uint64_t>> out;
  for (const auto& key : parts_->blocks.lost()) out.emplace(key.file_id, key.span);
  for (const auto& key : parts_->scrub.blocks_beyond_repair()) out.emplace(key.file_id, key.span);
  return out;
}

std::string Node::name_of(NodeId host) const {
  for (const auto& member : parts_->ring.peers.members()) {
    if (member.node == host) return member.name;
  }
  return id_in_hex(host);
}

void Node::past_released(const std::set<Bytes>& file_ids, bool is_urgent) {
  for (const auto& file_id : file_ids) parts_->tree_refs.released(file_id);
  parts_->tree_refs.sweep_again(is_urgent);
  if (is_urgent) parts_->reclaimer.hurry();
}

void Node::set_past_duty(PastDuty duty, const std::set<Bytes>& lent_files) {
  for (const auto& file_id : lent_files) parts_->disk.changes.note_changed_file(file_id);
  const bool has_news = !lent_files.empty() || (duty.kept_from && !parts_->shedding.duty().kept_from);
  if (has_news && duty.is_tight) parts_->reclaimer.hurry();
  parts_->offline_eviction.ask(duty.offline_bytes);
  if (parts_->shedding.set_duty(std::move(duty))) parts_->anti_entropy.fetch_left_out();
}

void Node::miss_blocks(const Bytes& file_id, std::uint64_t size) {
  parts_->shedding.misses(file_id);
  parts_->anti_entropy.fetch_left_out(file_id, size);
}

Message Node::message_to(NodeId to, std::uint64_t id, std::uint32_t ttl_ms, Body body) const {
  return parts_->net.stamped({self(), to, id, layout(), ttl_ms, hlc(), std::move(body)});
}

CatchUp Node::catch_up(std::int64_t since_ms) {
  auto out = parts_->anti_entropy.catch_up(since_ms);
  parts_->journal.add_to(out);
  parts_->carrier.add_to(out, since_ms);
  parts_->opening_check.add_to(out, since_ms);
  return out;
}

bool Node::lacks_blocks() const { return parts_->disk.is_refilling(); }
bool Node::may_lack_blocks() const { return parts_->disk.lacks_blocks(); }
std::set<NodeId> Node::not_compared_with() const { return parts_->disk.not_compared(); }
double Node::refilled() const { return parts_->anti_entropy.taken(); }
std::optional<std::vector<BlockKey>> Node::missed_blocks() const { return parts_->anti_entropy.missed_blocks(); }

bool Node::idle() const {
  return parts_->admission.under_way() == 0 && parts_->hints.idle() && parts_->journal.idle() &&
         parts_->outbox.idle() && parts_->gate.idle();
}

std::int64_t Node::next_tick_ms() const { return parts_->run.rest.next_tick_ms(); }
std::int64_t Node::rested_ms() const { return parts_->run.rest.rested_ms(parts_->run.now.mono_ms); }
bool Node::knows_peers() const { return parts_->ring.peers.is_up_to_date(); }
NodeId Node::self() const { return parts_->run.config.self; }
const Counters& Node::counters() const { return parts_->run.counters; }
Hlc Node::hlc() const { return parts_->run.clock.last(); }
LayoutId Node::layout() const { return parts_->ring.placement.head().id(); }
const LayoutHistory& Node::layouts() const { return parts_->ring.placement.history(); }
std::vector<Member> Node::members() const { return parts_->ring.peers.members_now(); }
std::size_t Node::bytes_under_way() const { return parts_->run.bytes_held(); }
bool Node::crowded() const { return parts_->admission.is_crowded(); }
bool Node::knows_members() const { return parts_->membership.known(); }
bool Node::is_excused() const { return parts_->membership.is_excused(); }
bool Node::has_left() const { return parts_->membership.has_left(); }
bool Node::shows_to(NodeId host) const { return parts_->membership.shows_to(host); }
std::vector<BanView> Node::bans() const { return parts_->bans.view(); }
std::vector<NodeId> Node::cloned() const { return parts_->clones.cloned(); }
void Node::dismiss_clones() { parts_->clones.dismiss(); }
bool Node::is_stolen(NodeId host) const { return parts_->ring.bans.is_stolen(host); }
bool Node::is_banned(NodeId host) const { return parts_->ring.bans.has(host); }
bool Node::needs_force(NodeId host) const { return parts_->membership.objection_to_excuse(host, false).has_value(); }
bool Node::roams(NodeId host) const { return parts_->ring.placement.head().roams(host); }
std::uint64_t Node::only_here() const {
  return parts_->disk.store.hint_count(kJournal) + (parts_->backlog.withholding.is_returning() ? withheld() : 0);
}
std::uint64_t Node::send_spared_blocks() {
  parts_->journal.spared().recall_all();
  return parts_->disk.store.hint_count(kSpared);
}
bool Node::journal_waits() const { return parts_->backlog.journal_waits(); }
SpaceView Node::space() const { return parts_->reclaimer.view(); }

std::uint64_t Node::writable_bytes() const {
  return parts_->room.usage_for_programs(parts_->reclaimer.ready_bytes()).free_bytes;
}
bool Node::is_full() const { return parts_->ring.is_full(self()); }
RoomView Node::room() const {
  auto out = parts_->room.view();
  out.is_evicting |= parts_->offline_eviction.is_busy();
  return out;
}
void Node::pin(std::optional<std::set<Bytes>> files, std::uint64_t bytes) { parts_->room.pin(std::move(files), bytes); }
void Node::pin_more(const Bytes& file_id) { parts_->room.pin_more(file_id); }
bool Node::is_pinned(const Bytes& file_id) const { return parts_->room.is_pinned(file_id); }
void Node::set_files_in_use(std::optional<FileRanks> files) { parts_->room.set_files_in_use(std::move(files)); }
void Node::set_selective(bool is_selective) { parts_->room.set_selective(is_selective); }
void Node::evict(const std::vector<BlockKey>& spans) { parts_->room.set_unwanted(spans); }
void Node::set_machine(Machine machine) { parts_->run.machine = machine; }
void Node::defer_blocks(std::int64_t for_ms) { parts_->room.defer(for_ms); }
bool Node::has_block(const BlockKey& key) const { return parts_->disk.has_block(key); }
bool Node::has_first_copy() const { return parts_->ring.placement.reading().roams(self()) && incomplete() == 0; }
double Node::given() const { return parts_->anti_entropy.given(); }
const std::optional<Obstacle>& Node::obstacle() const { return parts_->anti_entropy.obstacle(); }
std::uint64_t Node::withheld() const { return parts_->disk.store.hint_count(kWithheld); }
bool Node::is_stolen(const RowKey& key) const { return parts_->backlog.withholding.is_stolen(key); }
bool Node::carries_stolen_rows() const { return parts_->backlog.withholding.is_active(); }
bool Node::would_wait(const RowKey& key) const { return parts_->backlog.withholding.would_wait(key); }
bool Node::has_unchecked_opening(const Bytes& partition_key) const {
  const auto& all = parts_->guards.openings.all();
  const auto next = all.lower_bound({partition_key, {}});
  return next != all.end() && next->first.partition_key == partition_key;
}
void Node::set_waiting_rule(WaitingRule& rule) {
  parts_->backlog.withholding.set_rule(rule);
  parts_->guards.openings.start();
}
void Node::set_sealed(bool is_sealed) { parts_->admission.set_sealed(is_sealed); }
bool Node::is_sealed() const { return parts_->admission.is_sealed(); }
void Node::scrub() { parts_->scrub.hurry(); }
void Node::forget_lost() { parts_->blocks.forget_lost(); }
double Node::scrubbed() const { return parts_->scrub.done(); }
const ScrubPosition& Node::scrub_position() const { return parts_->scrub.position(); }
std::size_t Node::beyond_repair() const { return parts_->scrub.beyond_repair(); }
std::size_t Node::rows_waiting() const { return parts_->scrub.rows_waiting(); }
std::int64_t Node::time_ms() const { return parts_->horizon.time_ms(); }
Hlc Node::horizon() const { return parts_->horizon.least(); }
Hlc Node::floor_limit() const { return parts_->horizon.known_limit(); }

}  // namespace kinfs::cluster
