// The addresses at which members may be, beyond those of their configurations. Each is a numeric tcp://HOST:PORT.
//
// Hosts merge their entries in any order, and the list with the greater turn counts. No I/O.
#pragma once

#include <cstdint>
#include <map>
#include <string>
#include <tuple>
#include <vector>

#include "storage/model/version.h"

namespace kinfs::daemon {

struct AddressList {
  std::uint64_t turn = 0;  // rises with each change, to the wall clock in ms at least
  std::vector<std::string> addresses;
  bool operator==(const AddressList&) const = default;
  static auto fields(auto& v) { return std::tie(v.turn, v.addresses); }
};

struct AddressEntry {
  NodeId node{};
  AddressList told;  // by the member itself
  AddressList seen;  // by others, the latest first
  bool operator==(const AddressEntry&) const = default;
  static auto fields(auto& v) { return std::tie(v.node, v.told, v.seen); }
};

/// The calls that change the book return whether they did. They leave out addresses that mean nothing to other hosts.
class AddressBook {
 public:
  static constexpr std::size_t kMostTold = 8, kMostSeen = 3;

  /// Sets the addresses of this host, `self`.
  bool tell(NodeId self, std::vector<std::string> addresses, std::int64_t wall_ms);
  /// Notes that a connection with `node` stands at this address.
  bool see(NodeId node, const std::string& address, std::int64_t wall_ms);
  /// `from` has sent the entry. A member's own word counts whatever its turn is: its disk may be new.
  bool merge(const AddressEntry& entry, NodeId from);

  /// Returns an entry without addresses for a node that the book lacks.
  AddressEntry entry(NodeId node) const;
  std::vector<std::string> addresses(NodeId node) const;

 private:
  std::map<NodeId, AddressEntry> entries_;
};

}  // namespace kinfs::daemon
