#include "sim/world.h"

#include <fmt/format.h>

#include <algorithm>
#include <set>

#include "cluster/core/layout/layout.h"
#include "cluster/wire/codec.h"
#include "sim/process.h"

namespace kinfs::sim {
namespace {

constexpr std::int64_t kTickUs = 20'000;
constexpr std::int64_t kStartWallMs = 1'700'000'000'000;
constexpr std::int64_t kStartAgainUs = 200'000;  // after a start has failed, as by systemd
constexpr std::uint64_t kFirstServiceClient = 2000;
const Bytes kClusterId(16, 'c');

NodeId node_id(std::size_t host) { return NodeId{host + 1}; }

Shard place_of(ItemKind kind, VolumeId volume, const Bytes& partition_key) {
  return kind == ItemKind::kRow ? shard_of(volume, partition_key) : partition_of(volume, partition_key);
}

void say_degraded(cluster::Answer& answer) {
  std::visit(
      [](auto& a) {
        if constexpr (requires { a.degraded; }) a.degraded = true;
        if constexpr (requires { a.all; }) a.all = false;
      },
      answer);
}

void add(cluster::Counters& sum, const cluster::Counters& c) {
  sum.puts += c.puts, sum.gets += c.gets, sum.scans += c.scans;
  sum.degraded_puts += c.degraded_puts, sum.degraded_reads += c.degraded_reads;
  sum.repairs += c.repairs, sum.hints_kept += c.hints_kept, sum.hints_delivered += c.hints_delivered;
  sum.siblings_made += c.siblings_made, sum.retries_collapsed += c.retries_collapsed;
  sum.dot_clashes += c.dot_clashes, sum.refused += c.refused;
  sum.compare_passes += c.compare_passes, sum.rows_exchanged += c.rows_exchanged;
  sum.blocks_exchanged += c.blocks_exchanged;
  sum.scrub_passes += c.scrub_passes, sum.blocks_restored += c.blocks_restored, sum.rows_restored += c.rows_restored;
  sum.leased_reads += c.leased_reads;
  sum.blocks_reclaimed += c.blocks_reclaimed;
  sum.rows_reaped += c.rows_reaped, sum.rows_surrendered += c.rows_surrendered,
      sum.blocks_surrendered += c.blocks_surrendered;
}

}  // namespace

World::World(WorldOptions options) : options_(options), random_(options.seed), hosts_(options.hosts) {
  for (std::size_t h = 0; h < hosts_.size(); ++h) {
    Member m;
    m.node = node_id(h);
    m.name = fmt::format("host{}", h + 1);
    m.address = fmt::format("sim{}", h + 1);
    m.public_key = Bytes(32, static_cast<char>(h));
    members_.push_back(std::move(m));
    hosts_[h].joined = h == 0 || !options_.joins;
    if (options_.drift_percent != 0) hosts_[h].drift_percent = options_.drift_percent * (chance() < 0.5 ? 1 : -1);
  }
  links_.assign(hosts_.size() * hosts_.size(), Link{});
  for (std::size_t h = 0; h < hosts_.size(); ++h) restart(h);
  for (std::size_t h = 0; h < hosts_.size() && options_.always_leased; ++h) want_lease(h, 0);
}

World::~World() {
  for (auto& host : hosts_) host.process.reset();
}

daemon::Host& World::daemon_of(std::size_t host) { return hosts_[host].process->host(); }

void World::want_lease(std::size_t host, std::uint64_t heard) {
  request(host, cluster::ChangesRequest{ClientId{999'999}, heard, true}, 3000, [this, host](const auto& answer) {
    const auto* changes = answer ? std::get_if<Changes>(&*answer) : nullptr;
    const auto number = changes != nullptr ? changes->number : 0;
    after(number != 0 ? 0 : 200'000, [this, host, number] { want_lease(host, number); });
  });
}

NodeId World::id_of(std::size_t host) const { return node_id(host); }
std::size_t World::host_of(NodeId node) const { return static_cast<std::size_t>(node) - 1; }

std::set<NodeId> World::roaming() const {
  std::set<NodeId> out;
  for (auto h = hosts_.size() - options_.roaming; h < hosts_.size(); ++h) out.insert(node_id(h - options_.near_after));
  return out;
}

LayoutRecord World::only_layout() const {
  return cluster::first_layout(1, options_.quorum.n, members_, std::min(options_.rule, cluster::rule_for(hosts())),
                               roaming());
}

bool World::roams(std::size_t host) const {
  if (const auto end = hosts() - options_.near_after; !options_.joins)
    return host < end && host >= end - options_.roaming;
  const auto* node = up(host) ? hosts_[host].node : any_member();
  if (node == nullptr) return false;
  return node->roams(node_id(host)) || layout_of(node->layouts().reading(node_id(host)))->roams(node_id(host));
}

std::size_t World::write_quorum() const {
  const auto n = std::min<std::size_t>(options_.quorum.n, hosts_.size() - options_.roaming);
  return options_.quorum.w == 0 ? n / 2 + 1 : std::min<std::size_t>(options_.quorum.w, n);
}

std::shared_ptr<const cluster::Layout> World::layout_of(const LayoutRecord& record) const {
  // Before a host has been told of any, what it goes by has no id.
  if (record.id == LayoutId{}) return std::make_shared<const cluster::Layout>(record);
  constexpr std::uint64_t kKeptChanges = 16;  // in a long run, older layouts would count as the hosts' memory
  if (!layouts_.contains(record.id))
    std::erase_if(layouts_, [&](const auto& one) { return one.first.number + kKeptChanges < record.id.number; });
  auto& layout = layouts_[record.id];
  if (!layout) layout = std::make_shared<const cluster::Layout>(record);
  return layout;
}

const cluster::Node* World::any_member() const {
  for (std::size_t h = 0; h < hosts_.size(); ++h) {
    const auto* node = hosts_[h].node;
    if (node != nullptr && node->knows_members() && node->layouts().is_member(node_id(h))) return node;
  }
  return nullptr;
}

std::vector<std::size_t> World::keepers(ItemKind kind, VolumeId volume, const Bytes& partition_key) const {
  const auto* node = any_member();
  if (node == nullptr || !options_.joins) return keepers_of_any(kind, volume, partition_key);
  std::vector<std::size_t> out;
  const auto layout = layout_of(node->layouts().head());
  for (const auto id : layout->keepers(kind, place_of(kind, volume, partition_key))) out.push_back(host_of(id));
  return out;
}

std::vector<std::size_t> World::owners(VolumeId volume, const Bytes& partition_key) const {
  const auto* node = any_member();
  const auto layout = layout_of(node == nullptr || !options_.joins ? only_layout() : node->layouts().head());
  std::vector<std::size_t> out;
  for (const auto id : layout->owners(shard_of(volume, partition_key))) out.push_back(host_of(id));
  return out;
}

std::vector<std::size_t> World::keepers_of_any(ItemKind kind, VolumeId volume, const Bytes& partition_key) const {
  const auto partition = place_of(kind, volume, partition_key);
  std::vector<std::size_t> out;
  const auto add = [&](const LayoutRecord& record) {
    const auto layout = layout_of(record);
    for (const auto id : layout->keepers(kind, partition)) {
      if (std::find(out.begin(), out.end(), host_of(id)) == out.end()) out.push_back(host_of(id));
    }
  };
  if (!options_.joins) {
    add(only_layout());
    return out;
  }
  for (const auto& host : hosts_) {
    if (host.node == nullptr) continue;
    for (const auto* record : host.node->layouts().active()) add(*record);
  }
  return out;
}

bool World::keeps_what_it_reads(std::size_t host, const RowKey& key) const {
  if (!up(host)) return false;
  const auto& layouts = node(host).layouts();
  const auto partition = shard_of(key.volume, key.partition_key);
  return layout_of(layouts.reading(id_of(host)))->keeps(id_of(host), ItemKind::kRow, partition) ||
         layout_of(layouts.head())->keeps(id_of(host), ItemKind::kRow, partition);
}

bool World::keeps_as_it_knows(std::size_t host, const RowKey& key) const {
  const auto partition = shard_of(key.volume, key.partition_key);
  const auto active = node(host).layouts().active();
  return std::any_of(active.begin(), active.end(), [&](const auto* record) {
    return layout_of(*record)->keeps(id_of(host), ItemKind::kRow, partition);
  });
}

bool World::are_quorum(const LayoutRecord& record, VolumeId volume, const Bytes& partition_key,
                       const std::set<std::size_t>& hosts) const {
  const auto layout = layout_of(record);
  const auto owners = layout->owners(shard_of(volume, partition_key));
  const auto have = std::count_if(owners.begin(), owners.end(), [&](NodeId n) { return hosts.contains(host_of(n)); });
  const auto asked = options_.quorum.w;
  return have >=
         static_cast<std::ptrdiff_t>(asked == 0 ? layout->replicas() / 2 + 1 : std::min(asked, layout->replicas()));
}

bool World::are_quorum(VolumeId volume, const Bytes& partition_key, const std::set<std::size_t>& hosts) const {
  const auto is_met = [&](const LayoutRecord& record) { return are_quorum(record, volume, partition_key, hosts); };
  if (!options_.joins) return is_met(only_layout());
  bool anybody = false;
  for (const auto& host : hosts_) {
    if (host.node == nullptr || !host.node->knows_members()) continue;
    anybody = true;
    const auto all = host.node->layouts().active();
    if (std::any_of(all.begin(), all.end(), [&](const auto* record) { return is_met(*record); })) return true;
  }
  return !anybody;
}

cluster::Time World::time_of(const Host& host) const {
  return {host.clock_us(now_us_) / 1000 - host.slept_ms, kStartWallMs + now_us_ / 1000 + host.wall_offset_ms,
          host.slept_ms};
}

void World::after(std::int64_t delay_us, std::function<void()> what) {
  events_.push({now_us_ + delay_us, ++sequence_, std::move(what)});
}

bool World::step() {
  if (events_.empty()) return false;
  auto what = std::move(const_cast<Event&>(events_.top()).what);
  now_us_ = events_.top().time_us;
  events_.pop();
  what();
  return true;
}

void World::run_until(std::int64_t time_us) {
  while (!events_.empty() && events_.top().time_us <= time_us) step();
  now_us_ = std::max(now_us_, time_us);
}

bool World::run_until(const std::function<bool()>& done, std::int64_t limit_us) {
  const auto end = now_us_ + limit_us;
  while (!done()) {
    if (events_.empty() || events_.top().time_us > end) return done();
    step();
  }
  return true;
}

void World::request(std::size_t host, cluster::Request request, std::uint32_t ttl_ms,
                    std::function<void(std::optional<cluster::Answer>)> on_answer) {
  const auto client = ++next_request_;
  requests_.emplace(client, Request{host, std::move(on_answer)});
  after(std::int64_t{ttl_ms} * 1000, [this, client] { answer(client, std::nullopt); });
  if (!up(host)) return after(0, [this, client] { answer(client, std::nullopt); });
  auto frame = over_the_wire(cluster::ClientFrame{client, ttl_ms, {}, std::move(request)});
  if (!frame) return;
  const auto sent = std::make_shared<cluster::ClientFrame>(std::move(*frame));
  after(between(20, 100), [this, host, sent] {
    input(host, [this, host, sent](daemon::Host& asked) {
      auto& what = std::get<cluster::Request>(sent->body);
      const bool is_guest = std::holds_alternative<cluster::AdmitRequest>(what);
      asked.serve(is_guest ? daemon::Caller::kGuest : daemon::Caller::kAdmin, std::move(what), sent->ttl_ms,
                  std::bind_front(&World::reply, this, host, sent->id));
    });
  });
}

std::optional<cluster::Message> World::over_the_wire(const cluster::Message& message) {
  if (!encodes_) return message;
  const auto encoded = cluster::encode(message);
  auto decoded = cluster::decode_message(encoded.header, encoded.payload);
  if (decoded) return std::move(*decoded);
  malformed.push_back(fmt::format("{}: {}", describe(message), decoded.error().text));
  trace("VIOLATION: refused by the decoder: " + malformed.back());
  return std::nullopt;
}

std::optional<cluster::ClientFrame> World::over_the_wire(cluster::ClientFrame frame) {
  if (!encodes_) return frame;
  const auto encoded = cluster::encode(frame);
  auto decoded = cluster::decode_client_frame(encoded.header, encoded.payload);
  if (decoded) return std::move(*decoded);
  malformed.push_back(fmt::format("frame {} of a client: {}", frame.id, decoded.error().text));
  trace("VIOLATION: refused by the decoder: " + malformed.back());
  return std::nullopt;
}

void World::answer(std::uint64_t client, std::optional<cluster::Answer> with) {
  auto found = requests_.extract(client);
  if (found) found.mapped().answer(std::move(with));
}

void World::input(std::size_t host, const std::function<void(daemon::Host&)>& what) {
  auto& h = hosts_[host];
  if (!up(host)) return;
  if (h.paused) {
    h.waiting.push_back([this, host, epoch = h.epoch, what] {
      if (hosts_[host].epoch == epoch) input(host, what);
    });
    return;
  }
  what(h.process->host());
  look_at_layouts(host);
  bury_if_dead(host);
}

void World::look_at_layouts(std::size_t host) {
  auto& h = hosts_[host];
  if (std::exchange(h.head, node(host).layout()) != h.head) h.head_since_us = now_us_;
  const auto& base = node(host).layouts().base();
  if (!options_.joins || base.id.number == 0 || !bases_.insert(base.id).second || observer_ == nullptr) return;
  const auto& dropper = node(host).layouts();
  for (std::size_t other = 0; other < hosts_.size(); ++other) {
    if (!up(other) || !node(other).knows_members() || !dropper.waits_for(id_of(other))) continue;
    // A laptop asks no owner once it has its copy, and no answer to it is promised to be current before.
    if (layout_of(base)->roams(id_of(other)) && (node(other).has_first_copy() || node(other).incomplete() != 0))
      continue;
    const LayoutRecord read(node(other).layouts().reading(id_of(other)));
    if (dropper.is_active(read.id)) {
      observer_->reads_by(other, read);
    } else if (read.id.number <= base.id.number && read.roles.contains(id_of(other))) {
      observer_->reads_by_dropped(other, read);
    }
  }
}

// A crash may come between any two effects: what was saved stays saved, what was not sent is never sent.
void World::bury_if_dead(std::size_t host) {
  if (!hosts_[host].process->is_dead()) return;
  crash(host, chance() < 0.5);
  after(between(50'000, 3'000'000), [this, host] { restart(host); });
}

void World::reply(std::size_t host, std::uint64_t client, cluster::Answer given) {
  auto* process = hosts_[host].process.get();
  if (process == nullptr || !process->survives()) return;
  if (roams(host)) say_degraded(given);
  auto frame = over_the_wire(cluster::ClientFrame{client, 0, node(host).hlc(), std::move(given)});
  if (!frame) return;
  const auto sent = std::make_shared<cluster::ClientFrame>(std::move(*frame));
  after(between(20, 100), [this, host, epoch = hosts_[host].epoch, sent] {
    if (hosts_[host].epoch == epoch) answer(sent->id, std::get<cluster::Answer>(std::move(sent->body)));
  });
}

void World::send(const cluster::Message& message) {
  const auto from = host_of(message.from);
  const auto to = host_of(message.to);
  if (tracing()) trace(describe(message) + (is_cut(from, to) ? "  (cut)" : ""));
  if (on_send) on_send(message);
  const auto* forward = std::get_if<cluster::Forward>(&message.body);
  calls += forward != nullptr && std::holds_alternative<cluster::AdminRequest>(forward->request) ? 1 : 0;
  if (is_cut(from, to)) return;
  auto received = over_the_wire(message);
  if (!received) return;
  const bool is_gossip = std::holds_alternative<cluster::Gossip>(message.body);
  if (chance() < (is_gossip ? std::max(options_.loss, options_.gossip_loss) : options_.loss)) {
    ++faults.lost_messages;
    return;
  }
  auto delay_us = between(50, 1500);
  if (chance() < options_.late) {
    ++faults.late_messages;
    delay_us += between(1000, 2'000'000);
  }
  auto& link = this->link(from, to);
  if (link.kbit_per_s != 0) {
    const auto encoded = cluster::encode(message);
    const auto bytes = std::ssize(encoded.header) + (encoded.payload ? std::ssize(*encoded.payload) : 0);
    link.busy_until_us = std::max(link.busy_until_us, now_us_) + bytes * 8000 / link.kbit_per_s;
    delay_us += link.busy_until_us - now_us_;
  }
  const bool has_block = std::holds_alternative<cluster::WriteBlock>(message.body);
  if (has_block && chance() < options_.slow_blocks) delay_us += between(500'000, 950'000);
  const bool brings_block = has_block || std::holds_alternative<cluster::ReadBlockReply>(message.body);
  delay_us += link.delay_us + (brings_block ? link.block_delay_us : 0);
  if (options_.roaming_line_us != 0 && (roams(from) || roams(to))) delay_us += options_.roaming_line_us;
  if (link.repeat_us > 0) deliver(to, *received, delay_us + link.repeat_us);
  if (chance() < options_.repeat) {
    ++faults.repeated_messages;
    deliver(to, *received, delay_us + between(0, 500'000));
  }
  deliver(to, std::move(*received), delay_us);
}

void World::deliver(std::size_t to, cluster::Message message, std::int64_t delay_us) {
  // Arrives once, and is not copied on its way.
  const auto sent = std::make_shared<cluster::Message>(std::move(message));
  after(delay_us, [this, to, sent, sent_us = now_us_, known = thefts.sends(*sent)] {
    if (is_cut(host_of(sent->from), to)) return;
    // As the transport does: a request past its deadline is dropped.
    if (now_us_ - sent_us > std::int64_t{sent->ttl_ms} * 1000) return;
    input(to, [this, sent, known, from = sent->from](daemon::Host& receiver) {
      const auto& node = receiver.node();
      const auto taken = node.counters().messages_in;
      receiver.receive(std::move(*sent));
      if (node.counters().messages_in != taken) thefts.took(from, node.self(), known);
    });
  });
}

void World::tick(std::size_t host, std::uint64_t epoch) {
  if (hosts_[host].epoch != epoch) return;
  if (!hosts_[host].paused && up(host) && time_of(hosts_[host]).mono_ms >= daemon_of(host).next_tick_ms()) {
    ++ticks;
    input(host, [](daemon::Host& ticked) { ticked.tick(); });
  }
  after(kTickUs, [this, host, epoch] { tick(host, epoch); });
}

void World::wake(std::size_t host) {
  input(host, [this, host](daemon::Host& woken) { woken.node().wake(time_of(hosts_[host])); });
}

bool World::catch_up(std::size_t host, std::int64_t since_us) {
  wake(host);
  const auto& h = hosts_[host];
  return h.node->catch_up(std::max(since_us, h.paused_us) / 1000 - h.slept_ms).left.empty();
}

void World::isolate(std::size_t host) {
  for (std::size_t other = 0; other < hosts_.size(); ++other) {
    if (other == host) continue;
    cut(host, other);
    cut(other, host);
  }
}

void World::begin_trip() {
  trace("the roaming hosts are among themselves");
  for (std::size_t from = 0; from < hosts(); ++from) {
    for (std::size_t to = 0; to < hosts(); ++to) link(from, to).cut |= roams(from) != roams(to);
  }
}

void World::crash(std::size_t host, bool power_cut) {
  auto& h = hosts_[host];
  if (!up(host)) return;
  add(dead_counters_, h.node->counters());
  h.process.reset();
  h.node = nullptr;
  ++h.epoch;
  h.waiting.clear();
  h.paused = false;
  if (power_cut) {
    ++faults.power_cuts;
    ++h.losses;
    const auto unsynced = h.store->unsynced();
    const auto keep = lose_writes(*h.store);
    if (keep < unsynced) {
      ++faults.power_cuts_that_lost;
      if (observer_ != nullptr) observer_->lost_tail(host);
    }
    if (tracing())
      trace(fmt::format("host{} loses power, and {} of {} unsynced writes", host + 1, unsynced - keep, unsynced));
  } else {
    ++faults.crashes;
    h.store->crash(false);
    if (tracing()) trace(fmt::format("host{} is killed", host + 1));
  }
  // Whoever waits for an answer of this host gets none.
  std::vector<std::uint64_t> waiting;
  for (const auto& [client, r] : requests_) {
    if (r.host == host) waiting.push_back(client);
  }
  for (const auto client : waiting) after(0, [this, client] { answer(client, std::nullopt); });
}

void World::restart(std::size_t host) {
  auto& h = hosts_[host];
  if (up(host) || !h.joined) return;
  if (tracing()) trace(fmt::format("host{} starts", host + 1));
  using Services = daemon::HostConfig::Services;
  const ClientId client{kFirstServiceClient + host + 10'000 * h.epoch};
  if (h.queue && h.losses_before_queue != h.losses) std::exchange(h.queue, nullptr)->retire();
  h.process = std::make_unique<Process>(
      *this, host,
      daemon::HostConfig{config_of(host), random_(), options_.has_files ? Services::kAll : Services::kNone, client,
                         members_[host].name, "", h.queue});
  h.node = &daemon_of(host).node();
  ++h.epoch;
  thefts.started(node_id(host), h.store->meta()->value_or(NodeMeta{}).bans);
  const auto started = daemon_of(host).start();
  if (h.process->is_dead()) return bury_if_dead(host);
  if (!started) {
    if (started.error().code != Errc::kNoSpace) std::abort();  // the world gives each host its own disk
    h.process.reset();
    h.node = nullptr;
    return after(kStartAgainUs, [this, host] { restart(host); });
  }
  if (on_start) on_start(daemon_of(host));
  tick(host, h.epoch);
}

void World::join(std::size_t host, std::vector<Member> members) {
  if (joined(host) || gone(host)) return;
  hosts_[host].joined = true;
  hosts_[host].told = std::move(members);
  if (tracing()) trace(fmt::format("host{} is taken in", host + 1));
  restart(host);
}

void World::retire(std::size_t host) {
  crash(host, false);
  hosts_[host].joined = false;
  hosts_[host].gone = true;
  if (tracing()) trace(fmt::format("host{} is gone for good", host + 1));
}

bool World::all_know_what(std::size_t host) const {
  if (!up(host)) return false;
  const auto& head = node(host).layouts().head().id;
  for (std::size_t h = 0; h < hosts_.size(); ++h) {
    if (!joined(h)) continue;
    // Acked: on its disk, and not in its memory alone.
    if (!up(h) || !node(h).layouts().is_active(head)) return false;
    if (roams(h) && !node(h).layouts().changing()) continue;  // the change may have ended without it
    if (!node(h).layouts().has(node_id(h), cluster::LayoutHistory::Step::kAcked)) return false;
  }
  return true;
}

void World::lose_for_good(std::size_t host) {
  ++faults.lost_hosts;
  if (tracing()) trace(fmt::format("host{} is lost, with its disk", host + 1));
  retire(host);
  if (observer_ != nullptr) observer_->lost_disk(host, false);
}

bool World::outvotes_one() const {
  const auto least = [&](std::uint32_t asked) { return asked == 0 ? options_.quorum.n / 2 + 1 : asked; };
  if (options_.quorum.n < 3 || least(options_.quorum.r) < 2 || least(options_.quorum.w) < 2) return false;
  return std::all_of(hosts_.begin(), hosts_.end(), [&](const Host& host) {
    if (host.node == nullptr || !host.node->knows_members()) return true;
    const auto all = host.node->layouts().active();
    return std::all_of(all.begin(), all.end(), [&](const auto* r) { return layout_of(*r)->hosts() >= 3; });
  });
}

void World::give_up(std::size_t host) {
  ++faults.lost_hosts;
  if (tracing()) trace(fmt::format("host{} is given up, and goes on", host + 1));
  hosts_[host].given_up = true;
  if (observer_ != nullptr) observer_->lost_disk(host, false);
}

void World::retire_who_left() {
  for (std::size_t h = 0; h < hosts_.size(); ++h) {
    if (!up(h) || !node(h).has_left()) continue;
    retire(h);
    if (hosts_[h].given_up && observer_ != nullptr) observer_->lost_disk(h, false);
  }
}

cluster::NodeConfig World::config_of(std::size_t host) const {
  const auto& h = hosts_[host];
  cluster::NodeConfig config;
  config.self = node_id(host);
  config.cluster_id = kClusterId;
  config.layout_source = [this](const LayoutRecord& record) { return layout_of(record); };
  config.run = config.last_run = fmt::format("nothing was lost since {}", h.losses);
  config.members = members_;
  config.rule = options_.rule;
  if (!options_.joins) config.roaming = roaming();
  if (options_.joins) {
    config.members_grow = true;
    config.layout_number = h.told.empty() ? 1 : 0;
    config.members = h.told.empty() ? std::vector<Member>{members_[host]} : h.told;
  }
  // As kinfsd does, by a clock that may be wrong; and it is elsewhere after each start.
  for (auto& m : config.members) {
    if (m.node != config.self) continue;
    m.incarnation = static_cast<std::uint64_t>(wall_ms(host));
    m.address = fmt::format("sim{}.{}", host + 1, h.epoch);
  }
  config.seeds = {node_id(0)};
  config.quorum = options_.quorum;
  config.compare_interval_ms = options_.compare_interval_ms;
  config.reap_after_ms = options_.reap_after_ms;
  config.reclaim_after_ms = options_.reclaim_after_ms;
  config.sync_after_ms = options_.sync_after_ms;
  config.scrub_interval_ms = options_.bit_flips ? 2000 : 0;
  if (options_.room_bytes) config.room_bytes = *options_.room_bytes;
  const bool rests_soon = options_.rests_soon && options_.seed % 2 == 1;
  config.rest_after_ms = rests_soon ? 300 : 15'000;
  if (rests_soon) config.rest_probe_ms = 1000;
  config.leases = options_.leases;
  config.bug = options_.bug;
  return config;
}

void World::pause(std::size_t host, bool paused) {
  auto& h = hosts_[host];
  if (h.paused == paused || !up(host)) return;
  if (tracing()) trace(fmt::format("host{} {}", host + 1, paused ? "is stopped" : "goes on"));
  h.paused = paused;
  const auto since_us = std::exchange(h.paused_us, now_us_);
  if (paused) return void(++faults.pauses);
  h.slept_ms += h.clock_us(now_us_) / 1000 - h.clock_us(since_us) / 1000;
  for (auto& input : std::exchange(h.waiting, {})) input();
}

void World::calm() {
  heal();
  options_.loss = options_.gossip_loss = options_.repeat = 0;
  options_.late = options_.slow_blocks = options_.crash_in_effects = 0;
  for (std::size_t h = 0; h < hosts_.size(); ++h) {
    hosts_[h].full = false;
    hosts_[h].wall_offset_ms = 0;
    pause(h, false);
    if (thefts.stolen.contains(node_id(h)) && !gone(h)) lose_for_good(h);
    restart(h);
  }
}

bool World::idle() const {
  return std::all_of(hosts_.begin(), hosts_.end(), [this](const Host& h) {
    if (h.gone) return true;
    if (!h.joined) return false;
    if (h.node == nullptr || !h.node->idle() || h.node->layouts().changing()) return false;
    if (!h.node->layouts().is_member(h.node->self())) return false;
    if (any_member()->layouts().head().id != h.node->layouts().head().id) return false;
    const auto peers = h.node->peers();
    return std::all_of(peers.begin(), peers.end(),
                       [this](const auto& p) { return !p.suspected && p.hints == 0 && where_it_is(p.member); });
  });
}

bool World::services_idle() const {
  return std::ranges::all_of(hosts_, [](const Host& h) { return !h.process || h.process->host().idle(); });
}

bool World::where_it_is(const Member& member) const {
  const auto& host = hosts_[host_of(member.node)];
  return host.node != nullptr && host.node->members().front().address == member.address;
}

std::string World::why_not_idle() const {
  std::string out;
  for (std::size_t i = 0; i < hosts_.size(); ++i) {
    const auto& h = hosts_[i];
    if (h.gone) continue;
    if (h.node == nullptr) {
      out += fmt::format(" host{} is down;", i + 1);
      continue;
    }
    const auto& layouts = h.node->layouts();
    out += fmt::format(" host{} is at {};", i + 1, name_of(layouts.head().id));
    using Step = cluster::LayoutHistory::Step;
    for (const auto step : {Step::kAcked, Step::kSynced, Step::kRead}) {
      const auto missing = layouts.missing(step);
      if (missing.empty()) continue;
      out += fmt::format(" host{} waits for", i + 1);
      for (const auto node : missing) out += fmt::format(" host{}", host_of(node) + 1);
      out += step == Step::kAcked ? " to ack;" : step == Step::kSynced ? " to sync;" : " to read;";
      break;
    }
    if (!h.node->idle()) out += fmt::format(" host{} has work under way;", i + 1);
    for (const auto& p : h.node->peers()) {
      if (p.suspected) out += fmt::format(" host{} suspects {};", i + 1, p.member.name);
      if (!where_it_is(p.member)) out += fmt::format(" host{} takes {} to be elsewhere;", i + 1, p.member.name);
      if (p.hints > 0) out += fmt::format(" host{} keeps {} hints for {};", i + 1, p.hints, p.member.name);
    }
  }
  return out;
}

cluster::Counters World::counters() const {
  auto sum = dead_counters_;
  for (const auto& h : hosts_) {
    if (h.node != nullptr) add(sum, h.node->counters());
  }
  return sum;
}

void World::trace(const std::string& line) {
  if (!options_.trace) return;
  auto text = line;  // keys and values are binary, and must not break the line
  const auto is_unprintable = [](char c) { return c < ' ' || c > '~'; };
  std::ranges::replace_if(text, is_unprintable, '?');
  fmt::print("{:10.3f} ms  {}\n", static_cast<double>(now_us_) / 1000, text);
}

}  // namespace kinfs::sim
