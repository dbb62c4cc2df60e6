// Keeps the position of the scrub (cluster/core/upkeep/scrub.h) in a file of the data directory, so that a pass goes on
// after a restart. A desktop is switched off long before one pass has ended, and may be before one partition has.
//
// The file is written when the partition changes, each few minutes within one, and at the close.
//
// Threading: the loop's thread. Only the close waits for the disk there.
#pragma once

#include <cstdint>
#include <memory>
#include <string>

#include "daemon/host/platform.h"
#include "daemon/host/service.h"

namespace kinfs::daemon {

class ScrubPlace : public Service {
 public:
  /// Returns the value for NodeConfig::scrub_from; the beginning if the file is missing or damaged.
  static cluster::ScrubPosition read(const std::string& data_dir);

  ScrubPlace(const cluster::Node& node, Platform& platform, const std::string& data_dir);
  void tick() override;
  std::int64_t tick_ms() const override { return 2000; }
  void close() override;

 private:
  struct File;
  /// Returns work that writes the present position, unless a later one is written by then.
  Platform::Work next_write();

  const cluster::Node& node_;
  Platform& platform_;
  const std::shared_ptr<File> file_;
  cluster::ScrubPosition written_;
  std::int64_t written_ms_;
  std::uint64_t writes_ = 0;
};

}  // namespace kinfs::daemon
