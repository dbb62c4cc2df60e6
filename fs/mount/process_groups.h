// The supplementary groups of a caller. The function for this in libfuse 3.14 reads beyond its buffer.
#pragma once

#include <sys/types.h>
#include <fstream>
#include <iterator>
#include <sstream>
#include <string>
#include <vector>

namespace kinfs::fs {

/// Returns none if the process is gone or hidden.
inline std::vector<gid_t> groups_of_process(pid_t pid) {
  std::ifstream status("/proc/" + std::to_string(pid) + "/status");
  constexpr std::string_view kLabel = "Groups:";
  for (std::string line; std::getline(status, line);) {
    if (!line.starts_with(kLabel)) continue;
    std::istringstream groups(line.substr(kLabel.size()));
    return {std::istream_iterator<gid_t>(groups), std::istream_iterator<gid_t>()};
  }
  return {};
}

}  // namespace kinfs::fs
