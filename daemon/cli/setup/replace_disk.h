// kinfs replace-disk: gives a member another data directory. The host keeps its name and its key, and the old data
// directory is never changed. After an interrupt, the same command continues.
#pragma once

#include <string>

namespace kinfs::daemon {

struct ReplaceDiskOptions {
  std::string config;
  /// An invitation code of another member, or "-" for standard input: the other hosts fill the new directory. Empty:
  /// the old directory is copied.
  std::string code;
  std::string data_dir;  // empty: the same path as before
  bool force = false;    // use the code even if the running daemon may have the only copy of a file
};

int replace_disk(const ReplaceDiskOptions& options, const std::string& socket);

}  // namespace kinfs::daemon
