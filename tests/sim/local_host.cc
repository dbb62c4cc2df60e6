#include "sim/local_host.h"

#include "daemon/host/lone_member.h"
#include "storage/model/local_volume.h"

namespace kinfs::sim {

void LocalHost::start() {
  auto node = daemon::lone_member(12'000);
  node.run = node.last_run = std::to_string(power_cuts_);
  const daemon::HostConfig config{node, world_.random()(), daemon::HostConfig::Services::kMenders, ClientId{++starts_}};
  host_ = std::make_shared<daemon::Host>(config, disk_, static_cast<daemon::Platform&>(*this));
  if (const auto started = host_->start(); !started) fail(started.error());
  tick();
}

void LocalHost::end(bool loses_power) {
  if (const auto host = std::exchange(host_, nullptr)) host->close();
  disk_.crash(loses_power);
  power_cuts_ += loses_power ? 1 : 0;
}

void LocalHost::tick() {
  host_->tick();
  later(100'000, [this] { tick(); });
}

void LocalHost::later(std::int64_t delay_us, std::function<void()> what) {
  world_.after(delay_us, [life = std::weak_ptr(host_), what = std::move(what)] {
    if (!life.expired()) what();
  });
}

void LocalHost::sync(std::uint64_t token) {
  later(world_.between(200, 4000), [this, token] { host_->synced({token}, disk_.sync()); });
}

Task<std::optional<cluster::Answer>> LocalHost::ask(cluster::Request request) {
  constexpr std::int64_t kAnswerMs = 3000;
  if (!world_.up(index_)) co_return std::nullopt;
  if (!host_) start();
  const Promise<std::optional<cluster::Answer>> answered;
  const auto once = [answered, is_set = std::make_shared<bool>()](std::optional<cluster::Answer> answer) {
    if (!std::exchange(*is_set, true)) answered.set(std::move(answer));
  };
  *volume_in(request) = kVolumeHome;
  host_->serve(daemon::Caller::kUser, std::move(request), kAnswerMs,
               [this, once](const cluster::Answer& answer) { later(50, [once, answer] { once(answer); }); });
  world_.after(kAnswerMs * 1000, [once] { once(std::nullopt); });
  co_return co_await answered;
}

}  // namespace kinfs::sim
