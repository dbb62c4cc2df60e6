// Shared by all commands of `kinfs`: the connection to the daemon, its answers, error messages and exit codes.
//
// Threading: the command line waits for one call at a time, on its main thread.
#pragma once

#include <cstdint>
#include <functional>
#include <memory>
#include <mutex>
#include <nlohmann/json.hpp>
#include <optional>
#include <string>
#include <vector>

#include "cluster/net/socket_client.h"
#include "daemon/base/exit_code.h"
#include "daemon/base/status.h"
#include "storage/base/printable.h"
#include "storage/base/result.h"

namespace kinfs::settle {
class Request;
class Answer;
}  // namespace kinfs::settle

namespace kinfs::daemon {

using Json = nlohmann::ordered_json;

/// Returns `option` (--socket) if it is set, else KINFS_SOCKET, else the socket of this user's own host, else
/// that of the system's. Both are those of this process's instance.
std::string socket_path_of(const std::string& option);
/// Returns the mount that a command without a path means: the one above the working directory, unless a socket is
/// named; else one that uses the socket.
std::optional<std::string> usual_mount(const std::string& socket_option);
/// Takes the error of a call to a mount. If the daemon at `socket` is not running, says that instead, with the way out.
Error with_stopped_daemon(Error error, const std::string& socket);
/// Opens `directory`, and calls fs::call_mount().
Result<settle::Answer> call_mount_at(const std::string& directory, const settle::Request& request);

/// Prints "kinfs: …" on standard error.
void complain(const std::string& words);
/// Prints the error in the same way, and returns the exit code.
int give_up(const Error& error);
/// Prints in the same way what is wrong with the command line, and returns kExitUsage.
int wrong_usage(const std::string& words);
/// Prints one line of JSON on standard output. Bytes that are not UTF-8 appear as U+FFFD.
void print_json(const Json& json);

class Session {
 public:
  /// Connects to the daemon. Fails with kUnavailable when there is none; the text says how to start it.
  /// `timeout_ms` applies to each call.
  static Result<Session> open(const std::string& socket_path, std::uint32_t timeout_ms = 10'000);
  /// Returns a session that needs no access to the socket. It has only status(), and admin() for "catch-up" and "line".
  static Session through_mount(std::string directory);
  /// Connects to the daemon if this user can, and else goes through the usual mount.
  static Result<Session> open_as_user(const std::string& socket_option);
  Session(Session&&) noexcept = default;
  ~Session();

  /// The directory that the session goes through; empty if it has the socket.
  const std::string& mount() const { return mount_; }
  /// Sends an AdminRequest (daemon/serve/admin.h) and returns the answer.
  Result<Json> admin(const std::string& command, std::vector<std::string> arguments = {});
  /// Returns the daemon's status; through a mount, without the names of files. Fails as status_from() does, too.
  Result<Status> status();
  /// Calls an endpoint (daemon/host/endpoint.h) of the daemon. Needs the socket.
  template <class E>
  Result<typename E::Response> ask(const typename E::Request& request) {
    const auto send = [&](cluster::SocketClient& to) { return to.admin(E::kName, E::encode_request(request)); };
    return call(send).and_then(E::decode_response);
  }
  /// Asks again for two seconds while the daemon is busy: it may be saving a step of another change.
  Result<void> change_member(const cluster::ChangeMemberRequest& change);

  /// Calls `start(client)` inside the strand, and waits for its result.
  template <class F>
  auto call(F start) {
    return cluster::wait_for(*strand_, start(*client_));
  }

  /// For objects of the file layer. Call them inside call().
  cluster::SocketClient& client() { return *client_; }

  /// For one put of one row (see IdentityPool in daemon/serve/admin.h).
  struct Identity {
    EventId event;
    std::uint64_t previous = 0;  // sequence of the client's last event on the row; 0: none in this boot
    std::string host;
    std::int64_t time_ms = 0;  // see Node::time_ms
  };
  struct Begun {
    Identity by;
    GetResult got;
  };
  /// Borrows an identity, then reads the row. In this order the row read has the client's last event, unless hosts
  /// are away.
  Result<Begun> begin(const RowKey& row);
  /// Puts the row with the identity of begin(); `version` has its event. Call at most once for each begin().
  Result<PutResult> put(const RowKey& row, Row base, Version version, PutOptions how = {});

 private:
  Session() = default;
  Result<Identity> identify(const RowKey& row);
  /// `how`: empty after a put, else the last argument of identity-done (daemon/serve/admin.h).
  void give_back(std::vector<std::string> how);

  std::unique_ptr<std::mutex> strand_;  // outlives client_
  std::unique_ptr<cluster::SocketClient> client_;
  std::optional<EventId> lent_;
  std::string mount_;
};

/// Asks the daemon at `socket` for its status. Fails as Session::open() and Session::status() do.
Result<Status> status_at(const std::string& socket, std::uint32_t timeout_ms = 10'000);

/// Gives a command that waits a new session for each look.
using OpenSession = std::function<Result<Session>()>;
inline OpenSession by_socket(const std::string& path) {
  return [path] { return Session::open(path); };
}

}  // namespace kinfs::daemon
