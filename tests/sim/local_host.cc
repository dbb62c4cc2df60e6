#include "sim/local_host.h"

#include "daemon/host/lone_member.h"
#include "storage/model/local_volume.h"

namespace kinfs::sim {
namespace {

/// Gives the holders a clock of their own, and a pointer that ends with their daemon.
class SimHolders : private MountEnv, public daemon::LocalHolders {
 public:
  SimHolders(World& world, std::size_t host, Client& ring, Host about)
      : MountEnv(world, host), LocalHolders(ring, *this, std::move(about)) {}
  const std::shared_ptr<daemon::LocalHolders> pointer{this, [](daemon::LocalHolders*) {}};
};

class SaveListener : public daemon::Service {
 public:
  explicit SaveListener(const std::weak_ptr<daemon::LocalHolders>& holders) : holders_(holders) {}
  void saved(const Batch& batch) override {
    if (const auto holders = holders_.lock()) holders->saved(batch);
  }

 private:
  const std::weak_ptr<daemon::LocalHolders>& holders_;
};

}  // namespace

void LocalHost::report_through(daemon::Host& member) {
  const auto store = [this, life = std::weak_ptr(life_)]() -> Result<const Reader*> {
    if (life.expired()) return kinfs::fail(Errc::kIo, "simulated: the run has ended");
    return &disk_;
  };
  const daemon::LocalHolders::Host about{member.node().self(), store, [](NodeId) { return false; }, [](bool) {}};
  auto& holders = member.add<SimHolders>(world_, index_, member.client(), about);
  holders.look_through();
  holders_ = holders.pointer;
}

void LocalHost::start() {
  auto node = daemon::lone_member(12'000);
  node.run = node.last_run = std::to_string(power_cuts_);
  const daemon::HostConfig config{node, world_.random()(), daemon::HostConfig::Services::kMenders, ClientId{++starts_}};
  host_ = std::make_shared<daemon::Host>(config, disk_, static_cast<daemon::Platform&>(*this));
  if (const auto started = host_->start(); !started) fail(started.error());
  host_->add<SaveListener>(holders_);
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
