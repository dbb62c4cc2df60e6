#include "cluster/net/zmq_line.h"

#include <netinet/in.h>
#include <netinet/tcp.h>
#include <sys/socket.h>

#include "cluster/net/event_loop.h"

namespace kinfs::cluster {
namespace {
constexpr std::int64_t kReopenMs = 3000;  // over the time that TCP may take to connect
constexpr int kStalledRepeats = 2;        // 0.6 s on a short line
}  // namespace

Result<void> ZmqLine::open(ZmqContext& context, const std::string& name, const std::string& address,
                           ByteView server_key, const KeyPair& keys, int most_unread, Dials who) {
  close();
  reopen_at_ms_ = EventLoop::mono_ms() + kReopenMs;
  auto dialled = context.dial(name, address, server_key, keys, most_unread, who);
  if (!dialled) return pass(std::move(dialled));
  dialled_ = std::move(*dialled);
  descriptor_ = dialled_.socket.descriptor();
  monitor_descriptor_ = dialled_.monitor.descriptor();
  return {};
}

void ZmqLine::close() {
  dialled_.socket.close();
  dialled_.monitor.close();
  descriptor_ = monitor_descriptor_ = tcp_fd_ = -1;
  zap_status_ = 0;
  stands_ = false;
}

ZmqEvent ZmqLine::look() {
  const bool was_connected = is_connected();
  const auto event = dialled_.monitor.receive_event(tcp_fd_, &zap_status_);
  if (event == ZmqEvent::kNone && is_connected() == was_connected) return event;
  stands_ = event == ZmqEvent::kStands;
  reopen_at_ms_ = EventLoop::mono_ms() + kReopenMs + (is_connected() ? kHandshakeMs : 0);
  return event;
}

/// ZeroMQ may have closed the descriptor a moment ago. The answer is then wrong until the next look(), and does no
/// harm.
bool ZmqLine::is_stalled() const { return stands_ && is_tcp_stalled(tcp_fd_); }

bool is_tcp_stalled(int fd) {
  tcp_info info{};
  socklen_t size = sizeof info;
  if (::getsockopt(fd, IPPROTO_TCP, TCP_INFO, &info, &size) != 0) return false;
  // TCP counts probes instead of repetitions when this machine cannot send at all.
  return info.tcpi_retransmits >= kStalledRepeats || info.tcpi_probes >= kStalledRepeats;
}

bool ZmqLine::send(ByteView header, const HopBytes& hop, const SharedBytes& payload) {
  if (!is_open()) return false;
  return dialled_.socket.send({}, header, {hop.data(), hop.size()}, payload) == ZmqSocket::Sent::kDone;
}

}  // namespace kinfs::cluster
