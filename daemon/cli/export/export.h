// kinfs export: writes plain files from a data directory. It needs no daemon, key, other host or FUSE.
#pragma once

#include <string>
#include <vector>

namespace kinfs::daemon {

struct ExportOptions {
  std::string data_dir;
  std::string destination;        // empty or absent
  std::vector<std::string> also;  // data directories of other hosts, for the contents of large files
  bool with_snapshots = false;
};

/// Changes no data directory. Returns kExitAttention if anything is or may be missing.
int export_files(const ExportOptions& options);

}  // namespace kinfs::daemon
