// An imported file that the cluster has already gets the cluster's owner. This finds out whether that is the same
// person on this host, and which map of numbers (fs/mount/id_map.h) would make it so. Pure functions.
#pragma once

#include <map>
#include <string>
#include <vector>

#include "fs/mount/id_map.h"

namespace kinfs::daemon {

/// The path of one file for each pair of numbers: as the cluster stores it, and as the original has it.
using IdPairs = std::map<std::pair<std::uint32_t, std::uint32_t>, std::string>;
struct OwnerPairs {
  IdPairs users, groups;
};

/// Returns the mount options that must be added to `ids`; none if all files keep their owners. Only with `may_map` does
/// it choose any, and only if the cluster has one owner for all. Else it fails with kRefused, and proposes a map.
Result<std::vector<std::string>> settle_owners(const OwnerPairs& pairs, const fs::IdMap& ids, bool may_map);

}  // namespace kinfs::daemon
