#include "daemon/serve/local_node.h"

#include <fmt/format.h>

#include <utility>

#include "cluster/net/awake_clock.h"
#include "daemon/serve/rebuild.h"
#include "storage/base/whole_file.h"
#include "storage/disk/rocks_store.h"
#include "storage/model/local_volume.h"

namespace kinfs::daemon {
namespace {

constexpr std::uint32_t kLocalRestAfterMs = 2'000;
constexpr std::int64_t kLocalSweepMs = 1'000;
constexpr std::int64_t kLocalBusyMs = 500;  // a node that wants its next tick sooner is in the middle of some work

/// The ids are the same on each host, so the store stays usable when its host gets a new key.
cluster::NodeConfig lone_member(const Config& config) {
  cluster::NodeConfig core;
  core.self = NodeId{1};
  core.cluster_id = Bytes(bytes_view(md5("kinfs local folders")));
  core.members.push_back({core.self, "local", "", Bytes(32, '\0')});
  core.quorum = {1, 1, 1};
  core.reads = kLatestLevel;
  core.reclaim_after_ms = config.reclaim_after_s * 1000;
  core.rest_after_ms = kLocalRestAfterMs;
  return core;
}

}  // namespace

Result<std::unique_ptr<LocalNode>> LocalNode::open(cluster::EventLoop& loop, const Config& config,
                                                   const Bytes& machine_boot, Hooks hooks) {
  std::unique_ptr<LocalNode> local(new LocalNode(config, machine_boot));
  if (const auto started = local->start(loop, config, std::move(hooks)); !started) {
    return fail(started.error().code, fmt::format("local folders cannot be served: {}", started.error().text));
  }
  return local;
}

Result<void> LocalNode::start(cluster::EventLoop& loop, const Config& config, Hooks hooks) {
  auto opened = RocksStore::open(path_);
  if (!opened) return pass(std::move(opened));
  store_ = std::move(*opened);
  if (auto synced = sync_folder_of(path_); !synced) return synced;
  look_at_log(path_);
  auto core = lone_member(config);
  core.run = run_file_.name();
  core.last_run = run_file_.believed(*store_);
  if (core.last_run.empty()) {
    if (auto lost = store_->forget_lost_blocks(); !lost) return pass(std::move(lost));
  }
  const auto of_this_run = read_be64(bytes_view(md5(run_file_.name())));
  node_ = std::make_unique<cluster::Node>(std::move(core), *store_, of_this_run);
  Outputs outputs;
  outputs.send = [](const cluster::Message&) {};
  outputs.members = [](const std::vector<Member>&) {};
  outputs.reply = [this](std::uint64_t number, cluster::Answer given) { answer(number, std::move(given)); };
  outputs.fatal = [this, fatal = std::move(hooks.fatal)](const Error& error) {
    run_file_.forget();
    fatal(error);
  };
  outputs.saved = [this, saved = std::move(hooks.saved)](const Batch& batch) {
    if (tree_care_) tree_care_->saved(batch);
    saved(batch);
  };
  runner_ = std::make_unique<Runner>(loop, *node_, *store_, std::move(outputs));
  if (auto started = runner_->start(); !started) return started;
  run_file_.note(store_->written());
  own_requests_ = std::make_unique<OwnRequests>(
      loop, *node_, *store_, [this](std::uint64_t number, cluster::Request own, std::uint32_t ttl_ms) {
        request(std::move(own), ttl_ms,
                [this, number](cluster::Answer given) { own_requests_->answer(number, std::move(given)); });
      });
  tree_care_ = std::make_unique<TreeCare>(*own_requests_, env_, ClientId{of_this_run}, config.name);
  tree_care_->started();
  return {};
}

void LocalNode::request(cluster::Request request, std::uint32_t ttl_ms, std::function<void(cluster::Answer)> answered) {
  // To this node the local files are volume home, the one whose blocks and removals a node looks after.
  if (auto* volume = volume_in(request)) *volume = kVolumeHome;
  askers_[++last_asker_] = {std::move(answered), cluster::awake_ms() + ttl_ms};
  runner_->request(last_asker_, std::move(request), ttl_ms);
}

void LocalNode::answer(std::uint64_t number, cluster::Answer answer) {
  if (const auto asker = askers_.extract(number)) asker.mapped().answered(std::move(answer));
}

void LocalNode::tick() {
  ticked_ms_ = cluster::awake_ms();
  runner_->tick();
  tree_care_->tick();
  if (ticked_ms_ - swept_ms_ >= kLocalSweepMs) sweep(ticked_ms_);
}

void LocalNode::sweep(std::int64_t now_ms) {
  swept_ms_ = now_ms;
  run_file_.note(store_->written());
  // The node drops late requests without an answer.
  while (!askers_.empty() && askers_.begin()->second.until_ms < now_ms) {
    answer(askers_.begin()->first, Error{Errc::kTimeout, "no answer in time; the outcome is unknown"});
  }
  if (!noted_damage(path_).empty() && !std::exchange(has_logged_damage_, true)) log_without_copy(path_);
}

bool LocalNode::is_busy() const {
  return !askers_.empty() || !tree_care_->idle() || node_->next_tick_ms() - ticked_ms_ < kLocalBusyMs;
}

Result<void> LocalNode::close() {
  own_requests_->close();
  auto synced = store_->sync();
  if (!synced) run_file_.forget();
  run_file_.note(store_->written());
  return synced;
}

}  // namespace kinfs::daemon
