// The contents of this host's local folders: a second node, with a store of its own below the data directory.
//
// The node is the only member of its cluster and has no transport, so nothing can be sent. It reclaims, reaps, scrubs
// and mends as any node does. A host that uses no local folder has no such node.
//
// Threading: the loop's thread.
#pragma once

#include <cstdint>
#include <functional>
#include <map>
#include <memory>
#include <string>

#include "daemon/base/config.h"
#include "daemon/serve/own_requests.h"
#include "daemon/serve/run_file.h"
#include "daemon/host/runner.h"
#include "fs/mount/system_env.h"

namespace kinfs::daemon {

class LocalNode {
 public:
  /// Returns the directory of the store.
  static std::string path_of(const Config& config) { return config.data_dir + "/local"; }

  struct Hooks {
    std::function<void(const Batch&)> saved;  // see Outputs
    std::function<void(const Error&)> fatal;
  };
  /// Opens the store, or makes it. Fails as RocksStore::open does. `machine_boot`: see RunFile. The node must live
  /// until the loop has ended.
  static Result<std::unique_ptr<LocalNode>> open(cluster::EventLoop& loop, const Config& config,
                                                 const Bytes& machine_boot, Hooks hooks);

  /// Takes a request for kVolumeLocal. `answered` is called once, perhaps at once, and must not call this object.
  void request(cluster::Request request, std::uint32_t ttl_ms, std::function<void(cluster::Answer)> answered);
  /// Call it each Runner::kTickMs while is_busy(), else about once a second. A node at rest asks for no tick of its
  /// own: it shares those of the daemon's main node.
  void tick();
  bool is_busy() const;
  const Store& store() const { return *store_; }
  /// Syncs the store. Call it last, after the loop has ended.
  Result<void> close();

 private:
  LocalNode(const Config& config, const Bytes& machine_boot)
      : path_(path_of(config)), run_file_(config.socket + ".local.run", machine_boot) {}
  Result<void> start(cluster::EventLoop& loop, const Config& config, Hooks hooks);
  void answer(std::uint64_t number, cluster::Answer answer);
  void sweep(std::int64_t now_ms);

  struct Asker {
    std::function<void(cluster::Answer)> answered;
    std::int64_t until_ms = 0;
  };
  const std::string path_;
  RunFile run_file_;
  fs::SystemEnv env_;
  std::unique_ptr<Store> store_;
  std::unique_ptr<cluster::Node> node_;
  std::unique_ptr<Runner> runner_;
  std::unique_ptr<OwnRequests> own_requests_;
  std::unique_ptr<TreeCare> tree_care_;
  std::map<std::uint64_t, Asker> askers_;
  std::uint64_t last_asker_ = 0;
  std::int64_t ticked_ms_ = 0, swept_ms_ = 0;
  bool has_logged_damage_ = false;
};

}  // namespace kinfs::daemon
