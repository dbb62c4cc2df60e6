// The table of commands, and the rights that each request needs. Services bring the rows (Service::commands).
//
// Threading: the thread of the host.
#pragma once

#include <cstdint>
#include <functional>
#include <string>
#include <string_view>
#include <vector>

#include "cluster/core/message.h"

namespace kinfs::daemon {

/// The origin of a request.
enum class Caller : std::uint8_t {
  kAdmin,         // a user of this machine who may invite and remove hosts (cluster.admins), or the daemon itself
  kUser,          // any other user who can open the daemon's socket
  kRemoteClient,  // a mount or a command of another member, whose own daemon is away
  kPeer,          // the daemon of another member
  kGuest,         // a host that has shown an invitation
};

/// The callers who may make a request. Each value but the last includes the admins.
enum class Access : std::uint8_t { kAdmins, kUsers, kUsersAndPeers, kClients, kGuests };
bool may_call(Access access, Caller caller);

using Arguments = std::vector<std::string>;
using Reply = std::function<void(cluster::Answer)>;

struct Call {
  Arguments arguments;
  Caller caller = Caller::kAdmin;
  NodeId peer{};         // of a call by Caller::kPeer
  std::uint64_t id = 0;  // likewise; the ids of one peer grow
  std::uint64_t connection = 0;  // of any other call, if it came by one
};

struct Command {
  /// Calls `reply` once, perhaps before it returns. A peer's call may arrive twice, so it must be safe to repeat.
  using Handler = std::function<void(const Call& call, const Reply& reply)>;
  /// A node at rest may take a dead host for up. With kFreshPeers, a user's call waits until the node has asked.
  enum class When : std::uint8_t { kFreshPeers, kAtOnce };

  std::string_view name;  // a literal
  Access access = Access::kAdmins;
  Handler handler;
  When when = When::kFreshPeers;
};

/// Returns a handler that answers with the result of `run`.
Command::Handler answer_with(std::function<Result<Bytes>(const Arguments&)> run);
/// These two convert between the result of a command and its form in a message.
cluster::Answer to_answer(Result<Bytes> result);
Result<Bytes> to_result(cluster::Answer answer);

/// The rights that a request needs, and how a refusal names it.
struct Rule {
  Access access = Access::kClients;
  std::string_view refused = "takes requests";
  Command::When when = Command::When::kAtOnce;
};
/// `command` is the row of an AdminRequest; null if the table has none, or the request is for the node.
Rule rule_of(const cluster::Request& request, const Command* command);
/// Returns the error for a caller whom `rule` does not allow. `host` and `socket` are those of this daemon.
Error refusal_of(const Rule& rule, Caller caller, std::string_view host, std::string_view socket);

}  // namespace kinfs::daemon
