// The volumes of kind kv, as this node knows them (storage/model/volumes.h).
//
// An operator creates or changes a volume with a request to any node, which asks no other node. That node saves the
// change, then tells all others; gossip brings it to hosts that were away.
//
// Threading: none.
#pragma once

#include <functional>
#include <optional>

#include "cluster/core/network/network.h"

namespace kinfs::cluster {

class VolumeTable : Uses<Run, const Ring, OwnDisk, Effects, Network> {
 public:
  explicit VolumeTable(Uses shared) : Uses(shared) {}
  /// Takes the volumes from the record on disk.
  void start(const NodeMeta& stored) { known_ = on_disk_ = stored.volumes; }
  /// Makes the change that `request` asks for, if any, and answers with all volumes once it is on disk. Answers with
  /// kTimeout when the disk cannot take it yet: tick() tries again.
  void ask(const Asker& asker, const VolumesRequest& request);
  /// Merges the volumes that another node knows.
  void heard(const Volumes& volumes);
  /// Saves again what the disk did not take.
  void tick();
  /// The volumes that other nodes are told of.
  const Volumes& on_disk() const { return on_disk_; }

 private:
  /// Returns `known_` with that change, or `known_` itself when there is nothing to change.
  Result<Volumes> changed(const VolumesRequest& request);
  Result<Volumes> without(const Volume& named);
  /// Saves `known_`, then calls `done`, with the error when that failed.
  void save(const std::function<void(std::optional<Error>)>& done);

  Volumes known_;  // some of these may still be on their way to the disk
  Volumes on_disk_;
  std::int64_t saved_ms_ = 0;  // when the last save began
};

}  // namespace kinfs::cluster
