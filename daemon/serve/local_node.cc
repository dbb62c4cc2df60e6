#include "daemon/serve/local_node.h"

#include <fmt/format.h>

#include <utility>

#include "cluster/net/awake_clock.h"
#include "daemon/host/lone_member.h"
#include "daemon/serve/rebuild.h"
#include "daemon/serve/scrub_place.h"
#include "storage/base/whole_file.h"
#include "storage/disk/data_directory.h"
#include "storage/disk/rocks_store.h"
#include "storage/model/local_volume.h"

namespace kinfs::daemon {
namespace {

constexpr std::int64_t kLocalNoteMs = 1'000;
constexpr std::int64_t kLocalBusyMs = 500;  // a node that wants its next tick sooner is in the middle of some work

class SaveHook : public Service {
 public:
  explicit SaveHook(std::function<void(const Batch&)> hook) : hook_(std::move(hook)) {}
  void saved(const Batch& batch) override { hook_(batch); }

 private:
  const std::function<void(const Batch&)> hook_;
};

}  // namespace

Result<std::unique_ptr<LocalNode>> LocalNode::open(cluster::EventLoop& loop, const Config& config,
                                                   const Bytes& machine_boot, Hooks hooks) {
  std::unique_ptr<LocalNode> local(new LocalNode(config, machine_boot));
  if (const auto started = local->start(loop, config, std::move(hooks)); !started) {
    // The store's advice to fill the directory from the other hosts is wrong for this one.
    const auto& [code, why] = started.error();
    return fail(code, fmt::format("local folders cannot be served: {}", why.substr(0, why.find(kBeginEmpty))));
  }
  return local;
}

Result<void> LocalNode::start(cluster::EventLoop& loop, const Config& config, Hooks hooks) {
  auto opened = open_past_damaged_log(config, path_);
  if (!opened) return pass(std::move(opened));
  store_ = std::move(*opened);
  if (auto synced = sync_folder_of(path_); !synced) return synced;
  look_at_log(path_);
  auto core = lone_member(config.reclaim_after_s * 1000);
  core.scrub_from = ScrubPlace::read(path_);
  core.run = run_file_.name();
  core.last_run = run_file_.believed(*store_);
  if (core.last_run.empty()) {
    if (auto lost = store_->forget_lost_blocks(); !lost) return pass(std::move(lost));
  }
  const auto of_this_run = read_be64(bytes_view(md5(run_file_.name())));
  LoopPlatform::Ends ends;
  ends.fail = [this, fatal = std::move(hooks.fatal)](const Error& error) {
    run_file_.forget();
    fatal(error);
  };
  ends.synced = [this](auto tokens, auto outcome) { host_->synced(std::move(tokens), std::move(outcome)); };
  platform_.emplace(loop, *store_, std::move(ends));
  host_.emplace(
      HostConfig{std::move(core), of_this_run, HostConfig::Services::kMenders, ClientId{of_this_run}, config.name},
      *store_, *platform_);
  if (auto started = host_->start(); !started) return started;
  host_->add<SaveHook>(std::move(hooks.saved));
  host_->add<ScrubPlace>(host_->node(), *platform_, path_);
  run_file_.note(store_->written());
  return {};
}

void LocalNode::request(cluster::Request request, std::uint32_t ttl_ms, Reply reply) {
  // To this node the local files are volume home, the one whose blocks and removals a node looks after.
  if (auto* volume = volume_in(request)) *volume = kVolumeHome;
  host_->serve(Caller::kUser, std::move(request), ttl_ms, std::move(reply));
}

void LocalNode::tick() {
  ticked_ms_ = cluster::awake_ms();
  host_->tick();
  if (ticked_ms_ - noted_ms_ < kLocalNoteMs) return;
  noted_ms_ = ticked_ms_;
  run_file_.note(store_->written());
  if (!noted_damage(path_).empty() && !std::exchange(has_logged_damage_, true)) log_without_copy(path_);
}

bool LocalNode::is_busy() const { return host_->has_requests() || host_->next_tick_ms() - ticked_ms_ < kLocalBusyMs; }

Result<void> LocalNode::close() {
  host_->close();
  auto synced = store_->sync();
  if (!synced) run_file_.forget();
  run_file_.note(store_->written());
  return synced;
}

}  // namespace kinfs::daemon
