// Takes announced connections at a port on which ZeroMQ listens, so that lanes (lanes.h) need no port of their own.
//
// A second socket listens at the same port. A filter in the kernel (SO_ATTACH_REUSEPORT_CBPF, socket(7)) gives it the
// connections from the source ports that are expected, and gives ZeroMQ all others.
//
// Threading: the loop's thread.
#pragma once

#include <cstdint>
#include <functional>
#include <map>

#include "cluster/net/event_loop.h"
#include "storage/base/descriptor.h"

namespace kinfs::cluster {

class SharedPort {
 public:
  explicit SharedPort(EventLoop& loop) : loop_(loop) {}
  ~SharedPort() { close(); }
  SharedPort(const SharedPort&) = delete;
  SharedPort& operator=(const SharedPort&) = delete;

  /// Joins the listening socket `first`, which must outlive this. Fails with kIo if the kernel does not allow that.
  Result<void> open(int first);
  /// Gives `take` each connection from `source_port`, non-blocking, until forget(). Returns false if the port is not
  /// open, or that source is expected already.
  bool expect(std::uint16_t source_port, std::function<void(Descriptor)> take);
  void forget(std::uint16_t source_port);

 private:
  bool steer();
  void accept();
  void close();

  EventLoop& loop_;
  Descriptor listener_;
  std::map<std::uint16_t, std::function<void(Descriptor)>> expected_;
};

}  // namespace kinfs::cluster
