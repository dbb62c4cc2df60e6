// `kinfs snapshot create`, `list` and `remove`. Each returns its exit code.
#pragma once

#include <string>

namespace kinfs::daemon {

struct SnapshotOptions {
  std::string name;
  std::string path;  // empty: the mount of the working directory, or else the usual one for `socket`
  bool json = false;
};

int create_snapshot(const SnapshotOptions& options, const std::string& socket);
int list_snapshots(const SnapshotOptions& options, const std::string& socket);
int remove_snapshot(const SnapshotOptions& options, const std::string& socket);

}  // namespace kinfs::daemon
