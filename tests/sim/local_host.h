// The second Host of a simulated daemon, which keeps its local folders. It has a disk of its own.
//
// Threading: none; everything happens in the events of the World.
#pragma once

#include "daemon/host/host.h"
#include "daemon/host/tree/local_holders.h"
#include "sim/mount.h"

namespace kinfs::sim {

class LocalHost : private daemon::Platform {
 public:
  LocalHost(World& world, std::size_t host) : world_(world), index_(host) {}
  ~LocalHost() override { end(false); }

  /// Ends this life. The next request begins another one.
  void end(bool loses_power);
  /// Takes a request for kVolumeLocal. Gives no answer if the daemon is down, or ends meanwhile.
  Task<std::optional<cluster::Answer>> ask(cluster::Request request);
  /// Has `member`, a life of the host's daemon, tell the cluster in which local folders the host has something.
  void report_through(daemon::Host& member);

 private:
  void start();
  void tick();
  void later(std::int64_t delay_us, std::function<void()> what);

  cluster::Time now() override { return {env_.mono_ms(), world_.wall_ms(index_)}; }
  fs::Env& env() override { return env_; }
  void send(const cluster::Message& /*message*/) override { world_.complaints.insert("a local node sends"); }
  void set_members(const std::vector<Member>& /*members*/) override {}
  void sync(std::uint64_t token) override;
  void fail(const Error& error) override { world_.complaints.insert("a local node ends: " + error.text); }
  void post(std::function<void()> next) override { later(0, std::move(next)); }
  void compute(Work work, std::function<void(Result<Bytes>)> done) override {
    later(0, [work = std::move(work), done = std::move(done)] { done(work()); });
  }

  World& world_;
  const std::size_t index_;
  MountEnv env_{world_, index_};
  MemStore disk_;
  std::shared_ptr<daemon::Host> host_;
  std::weak_ptr<daemon::LocalHolders> holders_;                  // a service of the daemon
  const std::shared_ptr<Unit> life_ = std::make_shared<Unit>();  // the daemon outlives this object
  std::uint64_t starts_ = 0, power_cuts_ = 0;
};

}  // namespace kinfs::sim
