// kinfs nodes: shows and changes each host's weight (its share of the data), its zone (its location), and whether it
// roams.
#pragma once

#include <cstdint>
#include <optional>
#include <string>

namespace kinfs::daemon {

struct NodesOptions {
  std::string socket;
  std::string host;                     // the host to change; empty: show all hosts
  std::optional<std::uint32_t> weight;  // 1 to kMaxWeight
  std::optional<std::string> zone;      // empty: none
  std::optional<bool> roaming;          // whether it roams from now on
  bool drops_history = false;
  bool json = false;
};
/// A change prints its progress, and returns when the data has moved. After an interrupt the cluster finishes by
/// itself.
int nodes(const NodesOptions& options);

}  // namespace kinfs::daemon
