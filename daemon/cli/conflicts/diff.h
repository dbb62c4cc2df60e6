// kinfs diff: shows how the siblings of a conflict differ.
#pragma once

#include <string>

namespace kinfs::daemon {

struct DiffOptions {
  std::string path;
  bool base = false;  // compare each version with the common ancestor
};
/// Returns 1 when there is a conflict, as diff(1) does for differences.
int diff(const DiffOptions& options);

}  // namespace kinfs::daemon
