#include "daemon/web/peer_user.h"

#include <linux/inet_diag.h>
#include <linux/netlink.h>
#include <linux/sock_diag.h>
#include <netinet/in.h>
#include <sys/socket.h>

#include "storage/base/descriptor.h"

namespace kinfs::daemon {
namespace {

template <class Body>
struct NetlinkMessage {
  nlmsghdr head;
  Body body;
};

}  // namespace

std::optional<uid_t> peer_user(int fd) {
  sockaddr_in own{}, peer{};
  socklen_t size = sizeof own;
  if (::getsockname(fd, reinterpret_cast<sockaddr*>(&own), &size) != 0 ||
      ::getpeername(fd, reinterpret_cast<sockaddr*>(&peer), &size) != 0) {
    return std::nullopt;
  }
  const NetlinkMessage<inet_diag_req_v2> request{
      {.nlmsg_len = sizeof request, .nlmsg_type = SOCK_DIAG_BY_FAMILY, .nlmsg_flags = NLM_F_REQUEST},
      {.sdiag_family = AF_INET,
       .sdiag_protocol = IPPROTO_TCP,
       .id = {.idiag_sport = peer.sin_port,
              .idiag_dport = own.sin_port,
              .idiag_src = {peer.sin_addr.s_addr},
              .idiag_dst = {own.sin_addr.s_addr},
              .idiag_cookie = {INET_DIAG_NOCOOKIE, INET_DIAG_NOCOOKIE}}}};
  NetlinkMessage<inet_diag_msg> response{};
  const Descriptor kernel(::socket(AF_NETLINK, SOCK_DGRAM | SOCK_CLOEXEC, NETLINK_SOCK_DIAG));
  if (::send(kernel.get(), &request, sizeof request, 0) < 0 ||
      ::recv(kernel.get(), &response, sizeof response, MSG_DONTWAIT) != sizeof response ||
      response.head.nlmsg_type != SOCK_DIAG_BY_FAMILY) {
    return std::nullopt;
  }
  // A closed socket has no inode, and seems to be root's. For one that is gone, the kernel may describe a listener.
  if (response.body.idiag_inode == 0 || response.body.id.idiag_dport != own.sin_port) return std::nullopt;
  return response.body.idiag_uid;
}

}  // namespace kinfs::daemon
