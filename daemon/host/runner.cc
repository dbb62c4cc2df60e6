#include "daemon/host/runner.h"

#include <spdlog/spdlog.h>

#include <algorithm>
#include <memory>
#include <utility>

#include "cluster/net/awake_clock.h"

namespace kinfs::daemon {
namespace {

constexpr std::int64_t kSyncAgainMs = 1000;

}  // namespace

SyncThread::SyncThread(cluster::EventLoop& loop, Store& store,
                       std::function<void(std::vector<std::uint64_t>, Result<void>)> done)
    : loop_(loop), store_(store), done_(std::move(done)), thread_([this] { run(); }) {
  loop_.before_wait([this, guard = std::weak_ptr<bool>(alive_)] { return !guard.expired() && hand_over(); });
}

SyncThread::~SyncThread() {
  {
    const std::lock_guard lock(mutex_);
    stop_ = true;
  }
  wake_.notify_one();
  thread_.join();
}

void SyncThread::ask(std::uint64_t token) { asked_.push_back(token); }

/// Hands all tokens of this round to the thread at once. Otherwise saves that belong together, such as a block and
/// its node, would each wait for their own sync.
bool SyncThread::hand_over() {
  if (asked_.empty()) return false;
  {
    const std::lock_guard lock(mutex_);
    waiting_.insert(waiting_.end(), asked_.begin(), asked_.end());
  }
  asked_.clear();
  wake_.notify_one();
  return false;
}

void SyncThread::run() {
  std::unique_lock lock(mutex_);
  while (true) {
    wake_.wait(lock, [this] { return stop_ || !waiting_.empty(); });
    if (stop_) return;
    auto tokens = std::exchange(waiting_, {});
    lock.unlock();
    auto outcome = store_.sync();
    loop_.post([this, tokens = std::move(tokens), outcome = std::move(outcome)]() mutable {
      done_(std::move(tokens), std::move(outcome));
    });
    lock.lock();
  }
}

std::vector<SaveFailure> carry_out(std::vector<cluster::Effect> effects, Store& store, const Outputs& outputs,
                                   const std::function<void(std::uint64_t)>& ask_sync) {
  std::vector<SaveFailure> failures;
  const auto failed = [&](std::uint64_t origin) {
    return std::any_of(failures.begin(), failures.end(), [&](const auto& f) { return f.origin == origin; });
  };
  for (auto& effect : effects) {
    // A linear search will do: failures are rare.
    if (!failures.empty() && failed(effect.origin)) continue;
    Result<void> saved;
    if (auto* save = std::get_if<cluster::Save>(&effect.what)) {
      if (const auto& corrected = save->batch.sum_corrections; !corrected.empty()) {
        spdlog::warn(
            "the checksums of partition {} were wrong, and are computed again: something changed the disk, or kinfs "
            "has a bug",
            corrected.front().first.partition);
      }
      saved = outputs.apply ? outputs.apply(save->batch) : store.apply(save->batch);
      if (saved && outputs.saved) outputs.saved(save->batch);
    } else if (auto* block = std::get_if<cluster::SaveBlock>(&effect.what)) {
      saved = store.put_either(block->key, block->bytes, block->patch, block->put_at);
    } else if (auto* sync = std::get_if<cluster::Sync>(&effect.what)) {
      ask_sync(sync->token);
    } else if (auto* send = std::get_if<cluster::Send>(&effect.what)) {
      outputs.send(send->message);
    } else if (auto* reply = std::get_if<cluster::Reply>(&effect.what)) {
      outputs.reply(reply->client, std::move(reply->answer));
    } else if (auto* are = std::get_if<cluster::MembersAre>(&effect.what)) {
      outputs.members(are->members);
    }
    if (!saved) failures.push_back({effect.origin, saved.error()});
  }
  return failures;
}

Runner::Runner(cluster::EventLoop& loop, cluster::Node& node, Store& store, Outputs outputs)
    : node_(node),
      store_(store),
      outputs_(std::move(outputs)),
      sync_(loop, store, [this](auto tokens, auto outcome) { on_synced(std::move(tokens), std::move(outcome)); }) {}

cluster::Time Runner::now() {
  const auto awake = cluster::awake_time();
  return {awake.ms, cluster::EventLoop::wall_ms(), awake.slept_ms};
}

Result<void> Runner::start() {
  if (auto started = node_.start(now()); !started) return started;
  std::vector<std::uint64_t> tokens;
  auto failures = carry_out(node_.take_effects(), store_, outputs_, [&](std::uint64_t t) { tokens.push_back(t); });
  if (!failures.empty()) return tl::unexpected(std::move(failures.front().error));
  // Wait for this sync here: nothing can go on before the reservation is on disk.
  if (auto synced = store_.sync(); !synced) return synced;
  on_synced(std::move(tokens), {});
  return {};
}

void Runner::receive(cluster::Message message) {
  if (broken_) return;
  node_.receive(std::move(message), now());
  drain();
}

void Runner::request(std::uint64_t client, cluster::Request request, std::uint32_t ttl_ms) {
  if (broken_) return;
  node_.request(client, std::move(request), ttl_ms, now());
  drain();
}

void Runner::tick() {
  if (broken_) return;
  if (!put_off_.empty() && cluster::EventLoop::mono_ms() - put_off_ms_ >= kSyncAgainMs) {
    std::erase_if(put_off_, [this](auto token) { return !node_.awaits_sync(token, now()); });
    for (const auto token : std::exchange(put_off_, {})) sync_.ask(token);
  }
  node_.tick(now());
  drain();
}

void Runner::drain() {
  // The core may answer a failed save with further saves. This loop ends, because each round has fewer origins than
  // the one before.
  for (auto effects = node_.take_effects(); !effects.empty(); effects = node_.take_effects()) {
    auto failures = carry_out(std::move(effects), store_, outputs_, [this](std::uint64_t token) { sync_.ask(token); });
    for (auto& failure : failures) {
      ++failed_saves_.all;
      const auto at = now().mono_ms;
      if (failure.error.code == Errc::kNoSpace) {
        ++failed_saves_.for_room;
        failed_saves_.last_for_room_ms = at;
      }
      if (last_report_ms_ < 0 || at - last_report_ms_ >= 1000) {
        spdlog::error("cannot save: {} ({} failed since start)", failure.error.text, failed_saves_.all);
        last_report_ms_ = at;
      }
      node_.save_failed(failure.origin, failure.error, now());
    }
  }
}

void Runner::on_synced(std::vector<std::uint64_t> tokens, Result<void> outcome) {
  if (broken_) return;
  const bool is_put_off = !outcome && outcome.error().code == Errc::kBusy;
  if (is_put_off && !was_put_off_) {
    spdlog::warn("nothing can be synced until the disk takes writes again: {}", outcome.error().text);
  }
  was_put_off_ = is_put_off;
  if (is_put_off) {
    if (put_off_.empty()) put_off_ms_ = cluster::EventLoop::mono_ms();
    put_off_.insert(put_off_.end(), tokens.begin(), tokens.end());
    return;
  }
  if (!outcome) {
    broken_ = true;
    outputs_.fatal(outcome.error());
    return;
  }
  for (const auto token : tokens) {
    node_.synced(token, now());
    drain();
  }
}

}  // namespace kinfs::daemon
