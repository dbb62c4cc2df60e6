// Looks up the IP addresses of host names, without blocking the caller.
//
// ZeroMQ would look up a name on the one thread that serves all of its connections. A silent name server, as when a
// cable is out, would then delay the messages to all hosts for many seconds. So ZeroMQ gets numeric addresses alone.
//
// Each name is looked up by a thread of its own. The result holds until a later look-up finds another one, also while
// no name server answers.
//
// Threading: any.
#pragma once

#include <sys/socket.h>

#include <cstdint>
#include <memory>
#include <optional>
#include <string>
#include <string_view>
#include <vector>

namespace kinfs::cluster {

inline constexpr std::string_view kScheme = "tcp://";  // begins all addresses

class Names {
 public:
  Names();
  enum class State { kLooking, kFound, kUnknown };
  struct Found {
    State state = State::kLooking;
    std::string address;  // if kFound
    std::vector<std::string> others = {};  // if the name has several
  };
  /// Returns `address` (tcp://HOST:PORT) with a numeric HOST. Returns it unchanged when it has one already, or is no
  /// such address. After kLooking ask again a little later. After kUnknown a new look-up begins some seconds later.
  Found look_up(const std::string& address);

 private:
  struct Table;
  std::shared_ptr<Table> table_;  // threads that look up outlive this
};

/// Returns the numeric host of a socket address, as kinfs writes it in addresses; empty when it has none.
std::string number_of(const sockaddr* address, socklen_t size);
/// Whether `host` is an IP address in that form.
bool is_number(const std::string& host);
/// Returns tcp://HOST:PORT.
std::string address_of(const std::string& host, std::uint16_t port);

// These take a tcp://HOST:PORT, and wait for the name servers.

/// Returns up to four numeric addresses; none if the name is unknown. Those with a route come first, and among them
/// IPv4, on which a host listens unless it is told otherwise.
std::vector<std::string> numeric_addresses(const std::string& address);
/// Returns the numeric host from which this machine reaches `address`; nullopt when there is no route. Sends nothing.
std::optional<std::string> own_address_towards(const std::string& address);
/// Returns how long a message to `address` and back takes, in ms; nullopt when nobody answers there.
std::optional<double> round_trip_ms(const std::string& address);

}  // namespace kinfs::cluster
