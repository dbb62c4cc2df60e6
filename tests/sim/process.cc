#include "sim/process.h"

#include <fmt/format.h>
#include <spdlog/details/null_mutex.h>
#include <spdlog/sinks/base_sink.h>
#include <spdlog/spdlog.h>

#include "daemon/host/past/fork_log.h"
#include "sim/start_checker.h"
#include "storage/disk/disk_room.h"

namespace kinfs::sim {
namespace {

thread_local World* logging_world = nullptr;

/// Takes the log of all simulated daemons. A check of the product that has failed is a finding; the rest is dropped.
class ComplaintSink : public spdlog::sinks::base_sink<spdlog::details::null_mutex> {
  void sink_it_(const spdlog::details::log_msg& line) override {
    const std::string words(line.payload.data(), line.payload.size());
    if (logging_world != nullptr && words.find("a bug in kinfs") != std::string::npos)
      logging_world->complaints.insert(words);
  }
  void flush_() override {}
};

void send_log_to(World* world) {
  static std::once_flag once;
  std::call_once(once, [] {
    spdlog::set_default_logger(std::make_shared<spdlog::logger>("simulator", std::make_shared<ComplaintSink>()));
    spdlog::set_level(spdlog::level::err);
  });
  logging_world = world;
}

}  // namespace

World::Process::Process(World& world, std::size_t index, daemon::HostConfig config)
    : world_(world), index_(index), disk_(*world.hosts_[index].store), host_(std::move(config), *this, *this) {
  send_log_to(&world);
  world.complaints.merge(check_start(disk_));
}

World::Process::~Process() {
  is_dead_ = true;
  host_.close();
}

bool World::Process::survives() {
  const auto risk = world_.options_.crash_in_effects;
  is_dead_ = is_dead_ || (risk > 0 && world_.chance() < risk);
  return !is_dead_;
}

void World::Process::later(std::int64_t delay_us, std::function<void()> what) {
  if (is_dead_) return;
  world_.after(delay_us,
               [&world = world_, index = index_, epoch = world_.hosts_[index_].epoch, what = std::move(what)] {
                 if (world.hosts_[index].epoch == epoch) world.input(index, [what](daemon::Host&) { what(); });
               });
}

void World::Process::send(const cluster::Message& message) {
  if (survives()) world_.send(message);
}

void World::Process::sync(std::uint64_t token) {
  if (!survives()) return;
  later(world_.hosts_[index_].sync_us + world_.between(200, 4000),
        [this, token] { host_.synced({token}, disk_.sync()); });
}

Result<std::shared_ptr<cluster::PutQueue>> World::Process::make_queue(ClientId owner) {
  auto& host = world_.hosts_[index_];
  host.losses_before_queue = host.losses;
  return host.queue = std::make_shared<cluster::PutQueue>(owner);
}

void World::Process::compute(Work work, std::function<void(Result<Bytes>)> done) {
  later(world_.between(100, 200'000), [work = std::move(work), done = std::move(done)] { done(work()); });
}

Result<void> World::Process::may_write(std::uint64_t bytes, std::uint64_t reserves) {
  if (!survives()) return kinfs::fail(Errc::kIo, "simulated: the process has died");
  const auto& host = world_.hosts_[index_];
  if (host.full || (host.disk_bytes != 0 && usage().free_bytes < bytes + reserves * reserve_of(host.disk_bytes)))
    return kinfs::fail(Errc::kNoSpace, "simulated: no space left");
  return {};
}

Result<void> World::Process::may_put(const BlockKey& key, std::uint64_t bytes) {
  return *disk_.has_block(key) ? may_write(0, 1) : may_write(bytes, kBlockReserves);
}

Result<void> World::Process::apply(const Batch& batch) {
  auto done =
      may_write(0, batch.rows.empty() || batch.is_promised ? 0 : 1).and_then([&] { return disk_.apply(batch); });
  if (const auto what = world_.tracing() && !is_dead_ ? describe(batch) : ""; !what.empty())
    world_.trace(fmt::format("host{} {}{}", index_ + 1, done ? "saves" : "has no room for", what));
  if (done && world_.observer_ != nullptr) world_.observer_->saved(index_, batch);
  if (!world_.options_.has_replays &&
      std::ranges::count(batch.put_past, daemon::kForksKey, &PastEntries::value_type::first) != 0)
    world_.complaints.insert("a host reports a fork, although no machine was replayed");
  if (batch.meta && !batch.meta->clones.empty())
    world_.complaints.insert("a host names a clone, although each key has one machine");
  if (done && world_.on_save) world_.on_save(index_, batch);
  return done;
}

Result<void> World::Process::put_block(const BlockKey& key, const SharedBytes& bytes, std::uint64_t put_at,
                                       Checksum sum) {
  return may_put(key, bytes->size()).and_then([&] { return disk_.put_block(key, bytes, put_at, sum); });
}

Result<void> World::Process::put_patch(const BlockKey& key, const SharedBytes& patch, std::uint64_t put_at,
                                       Checksum sum) {
  return may_put(key, patch->size()).and_then([&] { return disk_.put_patch(key, patch, put_at, sum); });
}

Result<void> World::Process::sync() {
  return survives() ? disk_.sync() : kinfs::fail(Errc::kIo, "simulated: the process has died");
}

}  // namespace kinfs::sim
