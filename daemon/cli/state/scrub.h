// kinfs scrub: reads all rows and blocks of this host now, and checks them.
#pragma once

#include <string>

namespace kinfs::daemon {

struct ScrubOptions {
  std::string socket;
};
/// Prints the progress, and returns when everything is read; 1 when something was damaged. After an interrupt the
/// daemon finishes by itself.
int scrub(const ScrubOptions& options);

}  // namespace kinfs::daemon
