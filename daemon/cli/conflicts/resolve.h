// kinfs resolve: settles conflicts by keeping one version of each.
#pragma once

#include <string>
#include <vector>

namespace kinfs::daemon {

/// Without `host` and `keep`, the newest version stays.
struct ResolveOptions {
  std::vector<std::string> paths;  // none: `keep` is the path
  std::string host;
  std::string keep;
  std::string stamp;  // see with_stamp()
  bool both = false;  // all versions stay, as separate files
  bool recursive = false;
  bool dry_run = false;
};
/// Goes on after a conflict that it cannot settle, and returns the highest exit code.
int resolve(const ResolveOptions& options);

}  // namespace kinfs::daemon
