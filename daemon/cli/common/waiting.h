// Waits until the status of a host meets some conditions, and says what is left meanwhile.
#pragma once

#include <cstdint>
#include <functional>
#include <string>
#include <vector>
#include "daemon/cli/common/progress_line.h"
#include "daemon/cli/common/session.h"

namespace kinfs::daemon {

/// The reason in a host's status why it cannot go away yet.
struct Left {
  std::string words;  // empty: nothing
  bool in_vain = false;
  bool needs_a_person = false;  // waiting longer does not help
  std::uint64_t count = 0;      // of rows and blocks; while it falls, the wait is not in vain after all
  Reading reading = {};
  std::string notice = {};  // a trouble that may pass by itself
  std::string meanwhile = "looking for the other hosts";  // is shown until a wait in vain is given up
};
/// Returns a wait that is not in vain.
Left under_way(Stage stage);

/// One condition of the wait.
using Part = std::function<Left(const Status& status, Session& session)>;

/// Returns the other hosts that answer.
std::vector<Status::Host> others_up(const Status& status);
/// The condition that the contents of all pinned files are on the host.
Part pins_part();
/// The condition that a roaming host knows which files are to come or to go, by all changes before the first call.
Part choosing_part();
/// Waits for the conditions in their order, and returns the exit code. Gives up when one is in vain for five seconds.
/// Prints `done_words` if it had to wait.
int wait_for_all(const OpenSession& open, const std::vector<Part>& parts, const char* done_words = "done");

}  // namespace kinfs::daemon
