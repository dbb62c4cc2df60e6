// The addresses that this machine has in its networks.
#pragma once

#include <functional>
#include <string>
#include <vector>

#include "cluster/net/event_loop.h"
#include "storage/base/descriptor.h"

namespace kinfs::cluster {

struct InterfaceAddress {
  std::string host;        // as number_of() in names.h writes it
  unsigned index = 0;      // of the interface
  bool is_in_lan = false;  // the interface has a carrier, and can broadcast

  bool is_ipv6() const { return host.starts_with('['); }
  bool operator==(const InterfaceAddress&) const = default;
};

/// Returns those of all interfaces that are up, apart from loopback, with IPv4 first. Returns none after an error.
std::vector<InterfaceAddress> interface_addresses();
/// Whether a numeric host means the same machine to other hosts: it is neither loopback nor link-local.
bool is_shareable(const std::string& host);

/// Follows interface_addresses() by the kernel's messages (rtnetlink(7)). Threading: the loop's thread.
class InterfaceWatch {
 public:
  /// Calls `changed` whenever now() has changed. Logs a warning if the kernel does not tell of changes.
  InterfaceWatch(EventLoop& loop, std::function<void()> changed);
  ~InterfaceWatch();
  InterfaceWatch(const InterfaceWatch&) = delete;
  InterfaceWatch& operator=(const InterfaceWatch&) = delete;
  const std::vector<InterfaceAddress>& now() const { return now_; }

 private:
  void read();

  EventLoop& loop_;
  const std::function<void()> changed_;
  Descriptor socket_;
  std::vector<InterfaceAddress> now_;
};

}  // namespace kinfs::cluster
