// The hosts that show a removed directory.
//
// A removed directory comes back while any host has local files below it. The entry that
// the mender puts then lists these hosts: its *audience*. For all other hosts the name is free. The list is no part of
// an Entry, so a version that a program makes from such an entry is shown to all hosts. Pure functions.
#pragma once

#include <cstddef>
#include <map>
#include <optional>
#include <set>

#include "fs/format/entry.h"

namespace kinfs::fs {

/// Empty: all hosts.
using Audience = std::set<NodeId>;
/// A directory that more hosts need is shown to all.
inline constexpr std::size_t kLargestAudience = 64;

/// Decodes no file. The result is empty for a marker, and for bytes that cannot be read.
Audience audience_of(const Version& version);
/// `version` must be the entry of a directory, and have no audience yet.
void set_audience(const Audience& audience, Version* version);
/// A daemon reads as kAllHosts, and is shown all versions.
bool is_shown_to(const Version& version, NodeId reader);
/// Returns the versions of `row` that `reader` is not shown, each with its directory.
std::map<Dot, DirectoryId> kept_for_others(const Row& row, NodeId reader);

/// Returns the host for which a version of the row kHoldersName stands.
std::optional<NodeId> holder_in(const Version& version);

}  // namespace kinfs::fs
