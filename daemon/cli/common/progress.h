// Puts a daemon's status into words, and follows it while a command waits.
#pragma once

#include <cstdint>
#include <functional>
#include <optional>
#include <string>
#include "daemon/cli/common/progress_line.h"
#include "daemon/cli/common/session.h"

namespace kinfs::daemon {

/// Says that the host is paused, and how to end that. Empty if it is not.
std::string pause_words(const Status& status);

/// Each returns how far a task of the host is. The stage is over if the status has no such task.
Stage first_copy_stage(const Status& status);
Stage pinning_stage(const Status& status);
Stage change_stage(const Status& status);  // of members

/// Returns what keeps a task of the status from ending, and the host that reported it. Empty when nothing is known.
std::string obstacle_of(const Status::Task& task);
/// Returns the same for an answer to "catch-up" that has an obstacle.
std::string obstacle_of(const Json& answer);

/// Asks for the status repeatedly, and shows the stage that `left` returns for it. Ends when that stage is over, and
/// returns the last status.
Result<Status> follow_status(const OpenSession& open, const std::function<Stage(const Status&, Session&)>& left);

/// Prints the progress of the current change of members. Returns when the change is complete and, with
/// `self_leaves`, this host has left.
Result<void> follow_change(const std::string& socket, bool self_leaves);

}  // namespace kinfs::daemon
