// The hosts on whose disks the blocks of the history lie, in the order of their room. A block stays for as long as its
// *bearer* has room: the roomiest of its owners in reach, or else this host. Does no I/O, and has no clock.
#pragma once

#include <algorithm>
#include <set>
#include <vector>

#include "daemon/host/past/pressure.h"

namespace kinfs::daemon {

struct PastOwner {
  NodeId id{};
  PastRoom room;  // as told last; without limits if it is not known
  bool is_up = true;
  bool is_full = false;
};

class PastOwners {
 public:
  /// Sets the owners of each partition. The calls below need it.
  void set_layout(NodeId self, bool roams, std::vector<std::vector<NodeId>> owners);
  bool has_layout() const { return !by_partition_.empty(); }
  /// Sets the other near hosts.
  void set_others(std::vector<PastOwner> others);
  void set_own(const PastRoom& room, bool is_full) { own_.room = room, own_.is_full = is_full; }

  const PastOwner& own() const { return own_; }
  bool roams() const { return roams_; }
  /// Whether this host roams, and no near host is in reach.
  bool is_offline() const { return roams_ && std::ranges::none_of(others_, &PastOwner::is_up); }
  /// Whether the disk of another near host in reach is tight.
  bool is_other_tight() const {
    return std::ranges::any_of(others_, [](const PastOwner& one) { return one.is_up && one.room.is_tight(); });
  }
  /// Returns the hosts with more room than this one, the roomiest first; for a roaming host, all near ones.
  std::vector<PastOwner> roomier() const;
  /// Returns the greatest of each number among the near hosts, in reach or not.
  PastRoom greatest() const;
  /// Returns the least rooms of the others in reach. They limit all blocks until there is a layout.
  PastOwner least() const;
  /// These return the bearer with the least room: of all blocks, and of those of a file of `size` bytes.
  PastOwner weakest_bearer() const;
  PastOwner weakest_bearer(const Bytes& file_id, std::uint64_t size) const;

 private:
  PastOwner weakest_among(const std::set<std::vector<NodeId>>& groups) const;

  PastOwner own_;
  bool roams_ = false;
  std::vector<PastOwner> others_;  // the roomiest first
  std::vector<std::vector<NodeId>> by_partition_;
  std::set<std::vector<NodeId>> groups_;  // the same, each once
};

}  // namespace kinfs::daemon
