// Issues invitations, and lets a guest, a host that connects with one, ask to be admitted. A guest may ask for
// nothing else.
//
// Threading: the loop's thread.
#pragma once

#include <cstdint>
#include <functional>
#include <map>
#include <memory>
#include <string>
#include <utility>

#include "cluster/core/message.h"
#include "cluster/net/zmq_transport.h"
#include "daemon/base/config.h"
#include "daemon/join/invitations.h"

namespace kinfs::daemon {

/// Returns what a guest may choose about itself: its key, name and address. Everything else is as with any new
/// host. Fails with kRefused when one of the three is invalid; the text can be logged.
Result<Member> as_guest(const Member& asks);

class Reception {
 public:
  struct Invited {
    std::string word;
    std::uint64_t expires_s = 0;
  };
  /// For Admin: makes an invitation that is valid for `seconds`.
  using Invite = std::function<Result<Invited>(std::uint64_t seconds)>;
  /// Hands a guest's request to the core. The caller passes the core's answer to reply().
  using Ask = cluster::UnixServer::OnRequest;

  /// Only for clusters whose hosts join by invitation. `own` is this host as others see it.
  static Result<std::unique_ptr<Reception>> open(const Config& config, Member own, cluster::ZmqTransport& transport,
                                                 Ask ask, std::function<Hlc()> hlc);
  Result<Invited> invite(std::uint64_t seconds);
  /// Dials the guest of the invitation with that id at a numeric address, while the invitation is open and this daemon
  /// runs. Fails with kInvalid for any other address.
  Result<void> dial(const std::string& id, const std::string& address);
  /// Call it about once a second.
  void tick();
  /// As Invitations::list, Invitations::withdraw and Invitations::set_bans.
  std::vector<Invitations::Open> invitations() const;
  Result<std::size_t> withdraw(const std::string& id);
  void set_bans(std::size_t count) { invitations_.set_bans(count); }
  /// Sends the guest the core's answer to a request that `ask` handed on.
  void reply(std::uint64_t connection, std::uint64_t id, cluster::Answer answer);

 private:
  Reception(const Config& config, Member own, cluster::ZmqTransport& transport, Ask ask, Invitations invitations)
      : config_(config),
        own_(std::move(own)),
        transport_(transport),
        ask_(std::move(ask)),
        invitations_(std::move(invitations)) {}
  void on_request(std::uint64_t connection, std::uint64_t id, cluster::Request request, std::uint32_t ttl_ms);

  const Config& config_;
  Member own_;
  cluster::ZmqTransport& transport_;
  Ask ask_;
  Invitations invitations_;
  struct Dialled {
    std::string id;
    std::int64_t open_ms = 0;  // when that invitation was last seen open
  };
  std::map<std::string, Dialled> dialled_;  // by address
  struct Joining {
    NodeId guest{};
    Member member;
  };
  std::map<std::pair<std::uint64_t, std::uint64_t>, Joining> joining_;  // by connection and id
};

}  // namespace kinfs::daemon
