// Finds the copies of each shared file by reading all simulated disks, byte by byte. It is the naive twin of
// daemon/host/copies/, and has only the formats of rows in common with it.
//
// Threading: none.
#pragma once

#include "sim/world.h"

namespace kinfs::sim {

using HostSet = std::set<std::size_t>;

/// Returns the members, whether they run or not.
HostSet members_of(const World& world);
/// Returns `host`, and the running members that it can speak with.
HostSet in_reach_of(const World& world, std::size_t host);
HostSet common(const HostSet& a, const HostSet& b);

struct TrueFile {
  struct Block {
    BlockKey key;
    HostSet holders;  // of the right bytes
    bool operator==(const Block&) const = default;
  };
  std::set<std::string> paths;  // a linked file has several
  std::uint64_t size = 0;
  HostSet row_holders;        // of the version, or of one that has replaced it
  std::vector<Block> blocks;  // each node before those below it; nothing lies below a lost node
  bool operator==(const TrueFile&) const = default;

  /// Returns the holders of the row, and those of each block.
  std::vector<HostSet> parts() const;
  /// Returns how many of these hosts have the rarest part.
  std::size_t copies_on(const HostSet& hosts) const;
  /// Returns those of the hosts that have all parts.
  HostSet whole_on(HostSet hosts) const;
  /// Whether the hosts have all parts only together.
  bool is_split_among(const HostSet& hosts) const { return copies_on(hosts) != 0 && whole_on(hosts).empty(); }
};

/// Returns the files of home and of its snapshots, as the rows of the hosts `namers` show them together. The holders
/// are sought among all members.
std::vector<TrueFile> files_on_disks(const World& world, const HostSet& namers);

}  // namespace kinfs::sim
