// kinfs merge: makes one text of the siblings of a file, with their common ancestor.
#pragma once

#include <string>
#include <vector>

namespace kinfs::daemon {

struct MergeOptions {
  std::vector<std::string> paths;
  std::string tool;
  std::string stamp;  // see with_stamp()
  bool no_edit = false;
  bool automatic = false;  // marks the folders instead; the daemons merge below them
  bool undo = false;       // takes that mark away
};
/// Changes a file only when its whole merge has succeeded. Returns 1 when a conflict stays.
int merge_files(const MergeOptions& options);

}  // namespace kinfs::daemon
