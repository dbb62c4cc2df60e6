// Finds out what the programs of this machine watch and use. The kernel tells no file system of that, but /proc does.
//
// Threading: any thread. The calls take some milliseconds, and make no request to a mount.
#pragma once

#include <sys/types.h>

#include <cstdint>
#include <istream>
#include <string>
#include <unordered_set>

namespace kinfs::fs {

struct WatchedNodes {
  std::unordered_set<std::uint64_t> nodes;
  bool all = false;  // any node may be watched
  bool has(std::uint64_t node) const { return all || nodes.contains(node); }
};

/// Returns the nodes of `device` that have a watch of inotify or a mark of fanotify.
WatchedNodes find_watched_nodes(dev_t device);
/// Adds those that one file of /proc/PID/fdinfo lists.
void add_watched_nodes(std::istream& fdinfo, dev_t device, WatchedNodes* out);
/// Whether a mount point lies at or below the absolute `path`, or, for a directory, a process works there.
bool is_occupied(const std::string& path, bool is_directory);

}  // namespace kinfs::fs
