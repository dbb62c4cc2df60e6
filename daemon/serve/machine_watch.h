// Follows two properties on the system's D-Bus: Metered of NetworkManager, and OnBattery of UPower.
//
// A machine without the bus, or without such a service, is neither metered nor on battery. No service is started for
// the question, and nothing waits for an answer.
//
// Threading: the loop's thread.
#pragma once

#include <functional>
#include <memory>

#include "cluster/net/event_loop.h"
#include "daemon/host/service.h"

namespace kinfs::daemon {

class MachineWatch : public Service {
 public:
  /// Calls `changed` from the loop whenever the state has changed. The loop must outlive it.
  MachineWatch(cluster::EventLoop& loop, std::function<void(cluster::Machine)> changed);
  ~MachineWatch() override;
  MachineWatch(const MachineWatch&) = delete;
  MachineWatch& operator=(const MachineWatch&) = delete;
  /// Connects, once a minute while there is no connection.
  void tick() override;

 private:
  struct Bus;
  std::unique_ptr<Bus> bus_;
};

}  // namespace kinfs::daemon
