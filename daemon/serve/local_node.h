// The contents of this host's local folders: a second Host, with a store of its own below the data directory.
//
// The node is the only member of its cluster and has no transport, so nothing can be sent. It reclaims, reaps, scrubs
// and mends as any node does. A host that uses no local folder has no such node.
//
// Threading: the loop's thread.
#pragma once

#include <cstdint>
#include <functional>
#include <memory>
#include <string>

#include "daemon/base/config.h"
#include "daemon/base/status.h"
#include "daemon/host/host.h"
#include "daemon/serve/loop_platform.h"
#include "daemon/serve/run_file.h"

namespace kinfs::daemon {

class LocalNode {
 public:
  /// Returns the directory of the store.
  static std::string path_of(const Config& config) { return config.data_dir + "/local"; }

  struct Hooks {
    std::function<void(const Batch&)> saved;  // see Service
    std::function<void(const Error&)> fatal;
  };
  /// Opens the store, or makes it. Fails as RocksStore::open does. `machine_boot`: see RunFile. The node must live
  /// until the loop has ended.
  static Result<std::unique_ptr<LocalNode>> open(cluster::EventLoop& loop, const Config& config,
                                                 const Bytes& machine_boot, Hooks hooks);

  /// Takes a request for kVolumeLocal. See Host::serve().
  void request(cluster::Request request, std::uint32_t ttl_ms, Reply reply);
  /// Call it each Host::kTickMs while is_busy(), else about once a second. A node at rest asks for no tick of its
  /// own: it shares those of the daemon's main node.
  void tick();
  bool is_busy() const;
  bool sync_stalls() const { return platform_ && platform_->sync_stalls(); }
  void set_sealed(bool is_sealed) { host_->node().set_sealed(is_sealed); }
  void set_machine(cluster::Machine machine) { host_->node().set_machine(machine); }
  Status status() const { return host_->status(); }
  /// See Node::rested_ms, Store::release_memory and Store::tend.
  std::int64_t rested_ms() const { return host_ ? host_->node().rested_ms() : 0; }
  void release_memory() { store_->release_memory(); }
  void tend() { store_->tend(); }
  CopyService& copies() { return host_->copies(); }
  Instants& instants() { return host_->instants(); }
  const Store& store() const { return *store_; }
  /// Syncs the store. Call it last, after the loop has ended.
  Result<void> close();

 private:
  LocalNode(const Config& config, const Bytes& machine_boot)
      : path_(path_of(config)), run_file_(config.socket + ".local.run", machine_boot) {}
  Result<void> start(cluster::EventLoop& loop, const Config& config, Hooks hooks);

  const std::string path_;
  RunFile run_file_;
  std::unique_ptr<Store> store_;
  std::optional<LoopPlatform> platform_;
  std::optional<Host> host_;
  std::int64_t ticked_ms_ = 0, noted_ms_ = 0;
  bool has_logged_damage_ = false;
};

}  // namespace kinfs::daemon
