#include "sim/tree_menders.h"

#include <algorithm>
#include <functional>
#include <optional>
#include <string>
#include <utility>

#include "daemon/host/tree/tree_care.h"
#include "sim/mount.h"

namespace kinfs::sim {
namespace {

constexpr std::int64_t kCareUs = 50'000;
constexpr std::uint64_t kFirstClient = 2000;

fs::LeftOut left_out_by(PlantedBug bug) {
  if (bug == PlantedBug::kLeaveLateFiles) return fs::LeftOut::kBringBack;
  if (bug == PlantedBug::kLeaveLoops) return fs::LeftOut::kLoops;
  if (bug == PlantedBug::kLeaveLateEdits) return fs::LeftOut::kLateFiles;
  return bug == PlantedBug::kLeaveOldNames ? fs::LeftOut::kNames : fs::LeftOut::kNothing;
}

}  // namespace

/// One host, through all its lives.
struct TreeMenders::Host : daemon::NodeAccess {
  Host(World& w, std::size_t number, fs::LeftOut left_out)
      : world(w),
        host(number),
        env(w, number),
        care(*this, env, ClientId{kFirstClient + number}, "host" + std::to_string(number + 1), left_out) {}

  const cluster::Node* node() override { return world.up(host) ? &world.node(host) : nullptr; }
  const Reader& store() override { return world.store(host); }
  void request(cluster::Request request, std::uint32_t ttl_ms,
               std::function<void(std::optional<cluster::Answer>)> answered) override {
    world.request(host, std::move(request), ttl_ms, std::move(answered));
  }

  World& world;
  const std::size_t host;
  MountEnv env;
  daemon::TreeCare care;
  bool was_up = false;
};

TreeMenders::TreeMenders(World& world, PlantedBug bug) : world_(world) {
  for (std::size_t host = 0; host < world.hosts(); ++host) {
    hosts_.push_back(std::make_unique<Host>(world, host, left_out_by(bug)));
  }
  world.observe(this);
  tick();
}

TreeMenders::~TreeMenders() { world_.observe(nullptr); }

void TreeMenders::saved(std::size_t host, const Batch& batch) {
  hosts_[host]->care.saved(batch);
  if (on_save) on_save(host, batch);
}

void TreeMenders::tick() {
  for (auto& host : hosts_) {
    const bool was_up = std::exchange(host->was_up, world_.up(host->host));
    if (host->was_up && !was_up) host->care.started();
    host->care.tick();
  }
  world_.after(kCareUs, [this] { tick(); });
}

bool TreeMenders::idle() const {
  return std::all_of(hosts_.begin(), hosts_.end(), [](const auto& host) { return host->care.idle(); });
}

}  // namespace kinfs::sim
