// A lasting connection to one host.
//
// ZeroMQ connects again by itself when a connection breaks. But it gives up an address for good after one failed
// handshake, as when another program had the port, or the host did not list this one yet. So a monitor tells whether
// the connection stands, and the owner opens it anew when it has been down for a while (lost).
//
// Threading: one thread. The owner watches descriptor() and monitor_descriptor(); see zmq_socket.h.
#pragma once

#include <cstdint>
#include <string>

#include "cluster/net/zmq_socket.h"
#include "cluster/wire/hop.h"

namespace kinfs::cluster {

/// Whether TCP has repeated the data of this socket several times without an acknowledgement.
bool is_tcp_stalled(int fd);

class ZmqLine {
 public:
  /// Closes the old connection and opens a new one, as ZmqContext::dial.
  Result<void> open(ZmqContext& context, const std::string& name, const std::string& address, ByteView server_key,
                    const KeyPair& keys, int most_unread = kAnswersUnread, Dials who = Dials::kThisHost);
  void close();
  bool is_open() const { return static_cast<bool>(dialled_.socket); }
  /// Call it when the monitor's descriptor fires, and once after open().
  ZmqEvent look();
  bool stands() const { return stands_; }
  /// Whether the other end has said in the handshake that this host is shut out.
  bool is_refused() const { return zap_status_ == kZapShutOut; }
  /// Whether TCP has connected; the handshake may be under way.
  bool is_connected() const { return tcp_fd_ >= 0; }
  /// Whether the connection stands, and TCP has repeated its data several times without an acknowledgement.
  bool is_stalled() const;
  /// Whether it must be opened anew: it was never opened, or has been down for too long.
  bool lost(std::int64_t mono_ms) const { return !stands_ && mono_ms >= reopen_at_ms_; }
  /// Returns false when the connection takes nothing now.
  bool send(ByteView header, const HopBytes& hop, const SharedBytes& payload);

  ZmqSocket& socket() { return dialled_.socket; }
  int descriptor() const { return descriptor_; }
  int tcp_descriptor() const { return tcp_fd_; }
  int monitor_descriptor() const { return monitor_descriptor_; }

 private:
  ZmqDialled dialled_;
  int descriptor_ = -1;
  int monitor_descriptor_ = -1;
  int tcp_fd_ = -1;
  int zap_status_ = 0;
  bool stands_ = false;
  std::int64_t reopen_at_ms_ = 0;
};

}  // namespace kinfs::cluster
