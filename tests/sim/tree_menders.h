// The menders of all simulated hosts (daemon/host/tree/tree_care.h).
//
// Threading: none; everything happens in the events of the World.
#pragma once

#include <cstddef>
#include <memory>
#include <vector>

#include "sim/world.h"

namespace kinfs::sim {

class TreeMenders : private World::Observer {
 public:
  /// `bug`: one that breaks a rule of the mender, or another one.
  TreeMenders(World& world, PlantedBug bug);
  ~TreeMenders() override;
  /// Whether no mender has anything to look at.
  bool idle() const;

  /// Is told of each batch that a host saves; may be empty.
  std::function<void(std::size_t host, const Batch& batch)> on_save;

 private:
  struct Host;
  void saved(std::size_t host, const Batch& batch) override;
  void lost_tail(std::size_t) override {}
  void lost_disk(std::size_t, bool) override {}
  void lost_block(std::size_t, const BlockKey&) override {}
  void lost_row(std::size_t, const RowKey&) override {}
  void lost_rows(std::size_t, std::uint16_t) override {}
  void reads_by(std::size_t, const LayoutRecord&) override {}
  void reads_by_dropped(std::size_t, const LayoutRecord&) override {}
  void tick();

  World& world_;
  std::vector<std::unique_ptr<Host>> hosts_;
};

}  // namespace kinfs::sim
