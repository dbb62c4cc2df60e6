#include "daemon/find/address_book.h"

#include <algorithm>

#include "cluster/net/interfaces.h"
#include "cluster/net/names.h"
#include "daemon/base/config.h"

namespace kinfs::daemon {
namespace {

std::vector<std::string> usable_addresses(std::vector<std::string> all, std::size_t most) {
  std::erase_if(all, [](const std::string& address) {
    if (!check_dialled(address)) return true;
    const auto host = parse_address(address)->first;
    return !cluster::is_number(host) || !cluster::is_shareable(host);
  });
  all.resize(std::min(all.size(), most));
  return all;
}

bool change_list(AddressList& list, std::vector<std::string> addresses, std::int64_t wall_ms) {
  if (addresses == list.addresses) return false;
  list = {std::max(list.turn + 1, static_cast<std::uint64_t>(wall_ms)), std::move(addresses)};
  return true;
}

}  // namespace

bool AddressBook::tell(NodeId self, std::vector<std::string> addresses, std::int64_t wall_ms) {
  return change_list(entries_[self].told, usable_addresses(std::move(addresses), kMostTold), wall_ms);
}

bool AddressBook::see(NodeId node, const std::string& address, std::int64_t wall_ms) {
  auto all = entries_[node].seen.addresses;
  std::erase(all, address);
  all.insert(all.begin(), address);
  return change_list(entries_[node].seen, usable_addresses(std::move(all), kMostSeen), wall_ms);
}

bool AddressBook::merge(const AddressEntry& entry, NodeId from) {
  auto& own = entries_[entry.node];
  const auto before = own;
  if (entry.node == from || entry.told.turn > own.told.turn)
    own.told = {entry.told.turn, usable_addresses(entry.told.addresses, kMostTold)};
  if (entry.seen.turn > own.seen.turn) own.seen = {entry.seen.turn, usable_addresses(entry.seen.addresses, kMostSeen)};
  return own != before;
}

AddressEntry AddressBook::entry(NodeId node) const {
  auto out = entries_.contains(node) ? entries_.at(node) : AddressEntry{};
  out.node = node;
  return out;
}

std::vector<std::string> AddressBook::addresses(NodeId node) const {
  const auto own = entry(node);
  auto out = own.told.addresses;
  out.insert(out.end(), own.seen.addresses.begin(), own.seen.addresses.end());
  return out;
}

}  // namespace kinfs::daemon
