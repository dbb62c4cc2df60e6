// The maps of user and group numbers that a host keeps for all later mounts, however these are started.
//
// A small file for each volume names the daemon's socket, and then one option a line. A host that goes by names has a
// further one with its People. They lie beside the host's configuration. If that has none of the usual places, a link
// beside the socket leads to it.
#pragma once

#include <string>
#include <vector>

#include "fs/mount/id_map.h"

namespace kinfs::fs {

/// The file is "mount-VOLUME" with this suffix, which no volume has in its name.
inline constexpr const char* kKeptIdsSuffix = "@ids";
/// This one follows "mount-" too.
inline constexpr const char* kKeptPeopleName = "@people";
/// kinfsd makes the link before it listens.
inline constexpr const char* kConfigLinkSuffix = ".config";

/// Returns the beginning of the files' paths by that link; empty if there is none.
std::string prefix_by_config_link(const std::string& socket);
/// Returns each path that the file of People may have.
std::vector<std::string> people_files(const std::string& socket);
/// Returns nullopt for a host that goes by numbers. Fails if the file is damaged.
Result<std::optional<People>> kept_people(const std::string& socket);
Result<void> keep_people(const std::string& file, const std::string& socket, const People& people);

/// Returns the options that IdMap takes, out of comma-separated lists.
std::vector<std::string> id_options_in(const std::vector<std::string>& lists);
/// Gives `ids` the kept pairs of users unless it has such pairs, and those of groups likewise. A volume without its
/// own has those of home. Fails if a file is damaged: a mount without its map would give files to other users.
Result<void> add_kept_ids(const std::string& socket, const std::string& volume, IdMap& ids);
/// Returns the map that a mount with these lists of options has now.
Result<IdMap> ids_of_mount(const std::string& socket, const std::string& volume, const std::vector<std::string>& lists);
/// Keeps each uidmap and gidmap of the lists in `file`, in place of the earlier ones of their kind.
Result<void> keep_ids(const std::string& file, const std::string& socket, const std::vector<std::string>& lists);

}  // namespace kinfs::fs
