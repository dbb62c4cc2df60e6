// Finds conflicts for a client: by the index of its daemon, or else by reading the tree from the ring.
//
// Threading: inside the strand.
#pragma once

#include <functional>

#include "fs/settle/finder.h"

namespace kinfs::fs {

/// Sends an AdminRequest to the own daemon.
using AskDaemon = std::function<Task<Result<std::string>>(std::string command, std::vector<std::string> arguments)>;

/// Fails as the daemon does if the search needs the index, and the daemon has none that covers all rows.
Task<Result<settle::Findings>> search_conflicts(Client& client, AskDaemon daemon, settle::Search search);

}  // namespace kinfs::fs
