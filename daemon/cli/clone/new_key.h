// kinfs new-key: makes the copy of a host a member with its own key and name. It keeps its data directory, with the
// unsent changes and the local folders, and its mounts. The original stays a member, and nothing of it is changed.
//
// The steps, each of which the same command continues after a kill:
//  1. The new key lies beside the old one, and an invitation admits it.
//  2. The new configuration lies beside the old one, until the end. No code is needed from here on.
//  3. The mounts end, and the host's own items get the new id (own_items.h). Until here it still runs as before.
//  4. The key is replaced, and then the configuration. In between, kinfsd refuses the data directory, so it never runs
//     with the original's key and the new name.
//  5. The daemon and the mounts start.
#pragma once

#include <string>

namespace kinfs::daemon {

struct NewKeyOptions {
  std::string config;
  std::string code = "-";  // an invitation of another machine; "-": it comes from standard input
  std::string name;        // empty: the host name
  std::string address;     // as SetUpOptions::address
};

/// Returns the exit code.
int new_key(const NewKeyOptions& options, const std::string& socket);

}  // namespace kinfs::daemon
