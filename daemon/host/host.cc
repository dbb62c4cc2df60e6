#include "daemon/host/host.h"

#include <fmt/format.h>

#include <algorithm>

#include "cluster/core/planted_bug.h"
#include "daemon/host/checkpoint.h"
#include "daemon/host/copies/service.h"
#include "daemon/host/name_feed.h"
#include "daemon/host/past/audit.h"
#include "daemon/host/past/fork_log.h"
#include "daemon/host/past/handover.h"
#include "daemon/host/past/instants.h"
#include "daemon/host/past/return_log.h"
#include "daemon/host/past/service.h"
#include "daemon/host/past/snapshot_care.h"
#include "daemon/host/past/snapshot_collector.h"
#include "daemon/host/rows_before.h"
#include "daemon/host/seeding.h"
#include "daemon/host/status/clone_report.h"
#include "daemon/host/status/node_status.h"
#include "daemon/host/status/unsent.h"
#include "daemon/host/tree/ancestors.h"
#include "daemon/host/tree/conflict_care.h"
#include "daemon/host/tree/exclude_keeper.h"
#include "daemon/host/tree/local_surveyor.h"
#include "daemon/host/tree/pattern_audit.h"
#include "daemon/host/tree/tree_care.h"
#include "daemon/host/tree/use_keeper.h"
#include "daemon/host/tree/waiting_rows.h"
#include "daemon/host/tree/withheld.h"

namespace kinfs::daemon {
namespace {

constexpr std::int64_t kSweepMs = 1000;

Error no_answer() { return {Errc::kTimeout, "no answer in time; the outcome is unknown"}; }

/// Has the blocks of the request hashed. A laptop may be stolen, and its thief must not get other bytes stored under
/// the hash of a block.
void drop_checksums(cluster::Request& request) {
  if (auto* block = std::get_if<cluster::PutBlockRequest>(&request)) block->checksum = {};
  if (auto* put = std::get_if<cluster::PutRequest>(&request)) {
    for (auto& row : put->rows) {
      for (auto& block : row.blocks) block.checksum = {};
    }
  }
}

/// Returns the state that the queue must reach before the request is served; nullopt: it does not matter.
std::optional<QueueReader::Until> awaited_by(const cluster::Request& request, std::optional<ClientId> owner) {
  using enum QueueReader::Until;
  if (const auto* flush = std::get_if<cluster::FlushRequest>(&request)) return flush->is_urgent ? kDone : kDoneSoon;
  if (std::holds_alternative<cluster::PutRequest>(request)) return kClosed;
  // Another mount must hear of all puts before it trusts its memory.
  const auto* changes = std::get_if<cluster::ChangesRequest>(&request);
  if (changes != nullptr && changes->wants_lease && changes->client != owner) return kClosed;
  const auto* get = std::get_if<cluster::GetRequest>(&request);
  const auto* scan = std::get_if<cluster::ScanRequest>(&request);
  const bool reads = (get != nullptr && !get->passes_queue) || (scan != nullptr && !scan->passes_queue);
  if (reads || std::holds_alternative<cluster::AdminRequest>(request)) return kTaken;
  return std::nullopt;
}

/// The same for a message.
std::optional<QueueReader::Until> awaited_by(const cluster::Body& body) {
  using enum QueueReader::Until;
  if (const auto* ask = std::get_if<cluster::AskLease>(&body)) return ask->recalls ? kGivenUp : kTaken;
  if (const auto* forward = std::get_if<cluster::Forward>(&body))
    return std::holds_alternative<cluster::PutRequest>(forward->request) ? kClosed : kTaken;
  using cluster::ComparePartitions, cluster::HandOver, cluster::ReadPage, cluster::ReadRow, cluster::WriteRows;
  if (cluster::is_one_of<ReadRow, ReadPage, WriteRows, HandOver, ComparePartitions>(body)) return kTaken;
  return std::nullopt;
}

}  // namespace

Host::Host(HostConfig config, Store& store, Platform& platform)
    : config_(std::move(config)),
      store_(store),
      platform_(platform),
      damage_(std::make_unique<DamageLog>(store)),
      node_(config_.node, *damage_, config_.seed),
      index_(config_.services != HostConfig::Services::kNone ? std::make_unique<RowIndex>(store) : nullptr),
      history_(config_.services == HostConfig::Services::kAll ? std::make_unique<History>(store) : nullptr),
      runner_(node_, store, platform,
              {std::bind_front(&Host::apply, this), std::bind_front(&Host::answer, this),
               std::bind_front(&Host::block_saved, this)}),
      queue_(
          node_, platform,
          [this](cluster::Request request, Reply reply) {
            Asked asked{Caller::kAdmin, std::move(request), kTimeoutMs, std::move(reply)};
            dispatch(asked);
          },
          std::move(config_.queue), config_.node.bug) {}

Host::~Host() {
  while (!services_.empty()) services_.pop_back();
}

Result<void> Host::start() {
  const auto last = Checkpoint::read(store_);
  if (last) node_.resume(last->upkeep);
  if (auto started = runner_.start(); !started) return started;
  add_services(last.value_or(Checkpoint()));
  if (menders_ != nullptr && !(last && last->is_mended && index_->is_built())) menders_->look_through();
  add<CheckpointWriter>(store_, platform_, std::bind_front(&Host::checkpoint, this));
  return {};
}

Checkpoint Host::checkpoint() {
  if (history_) pass_on_released(*history_, node_);
  if (menders_ == nullptr) return {node_.upkeep_state()};
  return {.upkeep = node_.upkeep_state(),
          .is_mended = menders_->is_done() && !index_->has_gaps(),
          .copies = copies_->state()};
}

Client& Host::client() { return *menders_; }

void Host::add_services(const Checkpoint& last) {
  auto& env = platform_.env();
  const auto send = [this](NodeId to, std::uint64_t id, std::uint32_t ttl_ms, const cluster::AdminRequest& command) {
    platform_.send(node_.message_to(to, id, ttl_ms, cluster::Forward{command}));
  };
  const auto now_ms = [this] { return platform_.now().mono_ms; };
  // These ids grow across starts. They lie far below those of the node, because a daemon that does not know a command
  // notes its id among those of forwarded puts, and would take all lower ones for repeats.
  peers_ = &add<PeerCalls>(node_.hlc().value >> 12, now_ms, send);
  if (config_.services == HostConfig::Services::kNone) return;
  menders_ = &add<TreeCare>(*this, store_, *index_, env, config_.client, config_.name, config_.node.bug);
  copies_ = &add<CopyService>(
      CopyService::Parts{node_, store_, *damage_, *index_, *peers_, client(), env, config_.node.bug}, last.copies);
  instants_ = &add<Instants>(store_, client(), env, Instants::hooks_for(node_), node_.hlc().value);
  if (config_.services == HostConfig::Services::kMenders) return;
  const auto compare = std::bind_front(&Host::compute, this);
  conflicts_ = &add<ConflictCare>(*this, *index_, client(), env, ancestors_from_history(*this, client(), env), compare,
                                  config_.node.bug == cluster::PlantedBug::kDropReflogs);
  add<ExcludeKeeper>(*this, *index_, *conflicts_, client(), env);
  add<PastService>(*history_, node_, client(), env, *peers_, *index_, store_, config_.node.bug);
  add<ForkLog>(store_, node_, FilePaths(store_, *index_));
  add<CloneReport>(node_);
  add<HistoryAudit>(*this, env);
  add<HistoryHandover>(*this, env, FilePaths(store_, *index_));
  add<ReturnLog>(store_, client(), env, std::bind_front(&cluster::Node::reaped_until, &node_));
  add<SnapshotCare>(*history_, store_, client(), env);
  add<SnapshotCollector>(store_, *instants_, client(), env, SnapshotCollector::hooks_for(node_));
  guards_ = &add<WaitingRows>(node_, store_, *index_);
  add<Withheld>(*this, *index_, client(), env);
  feed_ = &add<NameFeed>(store_, env, fs::ReadingHost{node_.self(), config_.name});
  add<Seeding>(*this, node_);
  uses_ = &add<UseKeeper>(*this, node_, store_, env, config_.node.bug);
  add<PatternAudit>(store_, *index_, env, node_.self());
  add<LocalSurveyor>(store_, *index_, node_.self());
  add<UnsentWork>(node_, store_, *index_, env);
}

Service& Host::adopt(std::unique_ptr<Service> service) {
  for (const auto& command : service->commands()) commands_.emplace(command.name, command);
  services_.push_back({std::move(service)});
  return *services_.back().service;
}

const Command* Host::command_of(const cluster::Request& request) const {
  const auto* asked = std::get_if<cluster::AdminRequest>(&request);
  const auto row = asked != nullptr ? commands_.find(asked->command) : commands_.end();
  return row != commands_.end() ? &row->second : nullptr;
}

void Host::serve(Caller caller, cluster::Request request, std::uint32_t ttl_ms, Reply reply, std::uint64_t connection) {
  admit({caller, std::move(request), ttl_ms, std::move(reply), connection});
}

void Host::admit(Asked asked) {
  const auto rule = rule_of(asked.request, command_of(asked.request));
  if (!may_call(rule.access, asked.caller))
    return asked.reply(refusal_of(rule, asked.caller, config_.name, config_.socket));
  if (asked.caller == Caller::kRemoteClient) drop_checksums(asked.request);
  if (rule.when == Command::When::kAtOnce || asked.caller == Caller::kRemoteClient) return pass_queue(asked);
  const auto ttl_ms = asked.ttl_ms;
  fresh_answers_.ask(node_, platform_.now(), ttl_ms, [this, asked = std::move(asked)]() mutable { pass_queue(asked); });
}

/// Serves a request after the puts that programs have made before it.
void Host::pass_queue(Asked& asked) {
  auto until = awaited_by(asked.request, queue_.owner());
  if (config_.node.bug == cluster::PlantedBug::kReadPastQueue &&
      std::holds_alternative<cluster::ChangesRequest>(asked.request))
    until.reset();
  const bool is_flush = std::holds_alternative<cluster::FlushRequest>(asked.request);
  if (!until || (queue_.reaches(*until) && !is_flush)) {
    dispatch(asked);
  } else {
    queue_.wait(*until, [this, until, is_flush, asked = std::move(asked)](const Result<bool>& degraded) mutable {
      // A disk that takes no writes can still be read.
      const bool is_command = std::holds_alternative<cluster::AdminRequest>(asked.request);
      if (!degraded && !is_command && (until != QueueReader::Until::kTaken || degraded.error().code == Errc::kBusy))
        return asked.reply(degraded.error());
      is_flush ? asked.reply(PutResult{.degraded = *degraded}) : dispatch(asked);
    });
  }
  queue_.go_on();
}

void Host::dispatch(Asked& asked) {
  auto* admin = std::get_if<cluster::AdminRequest>(&asked.request);
  if (admin == nullptr) {
    const auto number = ++last_number_;
    waiting_[number] = {std::move(asked.reply), platform_.now().mono_ms + asked.ttl_ms};
    return runner_.request(number, std::move(asked.request), asked.ttl_ms, asked.is_for_program);
  }
  const auto* command = command_of(asked.request);
  if (command == nullptr)
    return asked.reply(Error{Errc::kUnsupported, fmt::format("this kinfsd knows no command {:?}", admin->command)});
  command->handler({.arguments = std::move(admin->arguments), .caller = asked.caller, .connection = asked.connection},
                   asked.reply);
}

void Host::answer(std::uint64_t number, cluster::Answer answer) {
  if (const auto asker = waiting_.extract(number)) asker.mapped().reply(std::move(answer));
}

void Host::receive(cluster::Message message) {
  auto until = awaited_by(message.body);
  if (until == QueueReader::Until::kGivenUp && config_.node.bug == cluster::PlantedBug::kGiveBackEarly)
    until = QueueReader::Until::kClosed;
  // Only a recall must wait. The node refuses a put while its dots are lent.
  if (!until || queue_.reaches(*until) || until != QueueReader::Until::kGivenUp) {
    deliver(message);
  } else {
    queue_.wait(*until, [this, message = std::move(message)](const Result<bool>&) mutable { deliver(message); });
  }
  queue_.go_on();
}

void Host::deliver(cluster::Message& message) {
  const auto* reply = std::get_if<cluster::ForwardReply>(&message.body);
  if (reply != nullptr && peers_->answered(message.from, message.id, reply->answer)) return;
  if (!serve_peer(message)) runner_.receive(std::move(message));
}

/// Returns false if the message is for the node, which refuses all commands.
bool Host::serve_peer(const cluster::Message& message) {
  const auto* forward = std::get_if<cluster::Forward>(&message.body);
  const auto* command = forward != nullptr ? command_of(forward->request) : nullptr;
  if (command == nullptr || !may_call(command->access, Caller::kPeer)) return false;
  if (!node_.shows_to(message.from) || node_.is_banned(message.from)) return true;
  const Call call{std::get<cluster::AdminRequest>(forward->request).arguments, Caller::kPeer, message.from, message.id};
  command->handler(call, [this, to = message.from, id = message.id, ttl_ms = message.ttl_ms](cluster::Answer given) {
    platform_.send(node_.message_to(to, id, ttl_ms, cluster::ForwardReply{std::move(given)}));
  });
  return true;
}

void Host::synced(std::vector<std::uint64_t> tokens, Result<void> outcome) {
  const auto rest = std::ranges::stable_partition(tokens, [this](auto token) { return !own_.contains(token); });
  const std::vector own(rest.begin(), rest.end());
  tokens.erase(rest.begin(), rest.end());
  const auto given = to_answer(outcome.map([] { return Bytes(); }));
  runner_.synced(std::move(tokens), std::move(outcome));
  queue_.go_on();
  for (const auto number : own) end_own(number, given);
}

/// The node's tokens begin at its clock, far above these numbers.
Task<Result<Unit>> Host::sync() {
  if (is_closed_) co_return tl::unexpected(no_answer());
  const Promise<cluster::Answer> ended;
  const auto number = ++last_number_;
  own_.emplace(number, [ended](cluster::Answer given) { ended.set(std::move(given)); });
  platform_.sync(number);
  auto given = co_await ended;
  co_return to_result(std::move(given)).map([](const Bytes&) { return Unit{}; });
}

Result<void> Host::apply(Batch& batch) {
  for (const auto& one : services_) one.service->saving(batch);
  const auto before = index_ ? rows_before(store_, batch) : std::vector<Row>();
  auto witnesses = guards_ != nullptr ? guards_->witnesses_for(batch, before) : std::vector<NodeId>();
  if (config_.node.bug == cluster::PlantedBug::kWitnessUnchecked) std::ranges::fill(witnesses, node_.self());
  for (std::size_t i = 0; i < before.size(); ++i) {
    const auto& [key, row] = batch.rows[i];
    if (key.volume != kVolumeHome) continue;
    for (const auto& one : services_) one.service->changing(key, before[i], row);
  }
  for (const auto& one : services_) one.service->add_to(batch);
  if (index_ && (batch.meta || config_.node.bug != cluster::PlantedBug::kSkipRowIndex)) index_->add_to(batch, before);
  auto done = history_ ? history_->apply(batch, before, platform_.env().wall_ns(), witnesses) : store_.apply(batch);
  if (!done) return done;
  for (const auto& one : services_) one.service->saved(batch);
  return {};
}

void Host::block_saved(const BlockKey& key) {
  for (const auto& one : services_) one.service->block_saved(key);
}

void Host::request(cluster::Request request, std::uint32_t ttl_ms, Reply reply) {
  if (is_closed_) return reply(no_answer());
  const auto number = ++last_number_;
  own_.emplace(number, std::move(reply));
  // The service hears the answer in the next round, because the node may be in the middle of its effects.
  const auto post = [this, number](cluster::Answer given) {
    const auto shared = std::make_shared<cluster::Answer>(std::move(given));
    platform_.post([this, number, shared] { end_own(number, std::move(*shared)); });
  };
  if (is_stopping_) return post(Error{Errc::kCancelled, "the daemon is stopping"});
  admit({.caller = Caller::kAdmin,
         .request = std::move(request),
         .ttl_ms = ttl_ms,
         .reply = post,
         .is_for_program = false});
}

Task<Result<Bytes>> Host::compute(Platform::Work work) {
  if (is_closed_) co_return tl::unexpected(no_answer());
  const Promise<cluster::Answer> computed;
  const auto number = ++last_number_;
  own_.emplace(number, [computed](cluster::Answer given) { computed.set(std::move(given)); });
  platform_.compute(std::move(work),
                    [this, number](Result<Bytes> done) { end_own(number, to_answer(std::move(done))); });
  co_return to_result(co_await computed);
}

void Host::end_own(std::uint64_t number, cluster::Answer answer) {
  if (const auto asker = own_.extract(number)) asker.mapped()(std::move(answer));
}

void Host::stop() {
  is_stopping_ = true;
  queue_.stop();
}

void Host::tick() {
  queue_.tick();
  runner_.tick();
  const auto now = platform_.now();
  fresh_answers_.tick(node_, now);
  if (now.mono_ms >= sweep_ms_) end_late_requests(now.mono_ms);
  queue_.go_on();
  for (auto& [service, due_ms] : services_) {
    if (is_stopping_ || now.mono_ms < due_ms) continue;
    // Ticks come up to kTickMs apart, so the one nearest to the due time counts.
    due_ms = now.mono_ms + service->tick_ms() - kTickMs / 2;
    service->tick();
  }
}

/// The node drops late requests without an answer.
void Host::end_late_requests(std::int64_t now_ms) {
  sweep_ms_ = now_ms + kSweepMs;
  std::vector<std::uint64_t> late;
  for (const auto& [number, asker] : waiting_) {
    if (asker.until_ms < now_ms) late.push_back(number);
  }
  std::ranges::sort(late);
  for (const auto number : late) answer(number, no_answer());
}

std::int64_t Host::next_tick_ms() const {
  if (!fresh_answers_.idle() || !queue_.idle()) return 0;
  auto next_ms = node_.next_tick_ms();
  for (const auto& [service, due_ms] : services_) {
    if (due_ms < next_ms && !service->idle()) next_ms = due_ms;
  }
  return next_ms;
}

Status Host::status() const {
  auto out = node_status(node_, config_.name, store_.usage(), runner_.failed_saves(), platform_.now());
  for (const auto& one : services_) one.service->report(out);
  std::ranges::stable_sort(out.problems, is_listed_before);
  return out;
}

Status Host::fresh_status() {
  if (copies_ != nullptr && !is_stopping_) copies_->refresh();
  return status();
}

bool Host::idle() const {
  return queue_.idle() && std::ranges::all_of(services_, [](const Running& one) { return one.service->idle(); });
}

void Host::close() {
  is_closed_ = true;
  while (!own_.empty()) end_own(own_.begin()->first, no_answer());
  for (const auto& one : services_) one.service->close();
}

}  // namespace kinfs::daemon
