// Runs the mender (fs/mend/mender.h) beside the node of a host. It reads rows from the host's own store where the host
// owns them, so that looking at what is right costs no messages.
//
// Threading: the thread of the node.
#pragma once

#include <cstdint>
#include <functional>
#include <optional>
#include <set>
#include <string>

#include "cluster/core/node.h"
#include "cluster/core/request_client.h"
#include "fs/mend/mender.h"

namespace kinfs::daemon {

/// A node and its surroundings: those of the daemon, or simulated ones.
class NodeAccess {
 public:
  virtual ~NodeAccess() = default;
  /// Null while the host is down, which only happens in a simulation.
  virtual const cluster::Node* node() = 0;
  virtual const Reader& store() = 0;
  /// `answered` gets nullopt if no answer comes in time.
  virtual void request(cluster::Request request, std::uint32_t ttl_ms,
                       std::function<void(std::optional<cluster::Answer>)> answered) = 0;
};

class TreeCare : public cluster::RequestClient, private fs::MenderHost {
 public:
  TreeCare(NodeAccess& access, fs::Env& env, ClientId id, std::string host,
           fs::LeftOut left_out = fs::LeftOut::kNothing)
      : RequestClient(id, std::move(host)),
        access_(access),
        env_(env),
        mender_(*this, env, kVolumeHome, *this, left_out) {}

  /// The store has taken `batch`.
  void saved(const Batch& batch) { mender_.saved(batch); }
  /// The host has started.
  void started() { mender_.look_through(); }
  /// Call it several times a second.
  void tick();
  bool idle() const { return mender_.idle(); }

  FormatLevel format_level() const override {
    return access_.node() != nullptr ? access_.node()->format_level() : FormatLevel{};
  }
  Task<Result<GetResult>> get(VolumeId volume, Bytes partition_key, Bytes sort_key) override;
  Task<Result<ScanResult>> scan(VolumeId volume, Bytes partition_key, Bytes from, ScanLimit limit) override;

 private:
  Task<Result<cluster::Answer>> ask(cluster::Request request) override;
  std::int64_t wall_ms() override { return env_.wall_ns() / 1'000'000; }
  const Reader& store() override { return access_.store(); }
  std::optional<std::size_t> turn(std::uint16_t partition) override;
  void ask_others(bool on) override { asking_others_ += on ? 1 : -1; }
  /// Whether this host has the rows of the partition.
  bool has(std::uint16_t partition);

  NodeAccess& access_;
  fs::Env& env_;
  std::set<NodeId> silent_;  // hosts that do not answer
  std::int64_t looked_ms_ = 0;
  int asking_others_ = 0;
  fs::Mender mender_;
};

}  // namespace kinfs::daemon
