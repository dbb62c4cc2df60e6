// Keeps the place of the scrub (cluster/core/upkeep/scrub.h) in a file of the data directory, so that a pass goes on
// after a restart. A desktop is switched off long before one pass has ended.
//
// Threading: the loop's thread.
#pragma once

#include <cstdint>
#include <string>

#include "daemon/host/service.h"

namespace kinfs::daemon {

class ScrubPlace : public Service {
 public:
  /// Returns the value for NodeConfig::scrub_from; 0 if the file is missing or damaged.
  static std::uint16_t read(const std::string& data_dir);

  ScrubPlace(const cluster::Node& node, const std::string& data_dir);
  void tick() override;
  std::int64_t tick_ms() const override { return 2000; }
  void close() override { tick(); }

 private:
  const cluster::Node& node_;
  const std::string data_dir_;
  std::uint16_t written_;
};

}  // namespace kinfs::daemon
