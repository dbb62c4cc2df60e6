// Puts a daemon's status into words, and follows it while a command waits.
#pragma once

#include <cstdint>
#include <functional>
#include <string>
#include "daemon/cli/common/session.h"

namespace kinfs::daemon {

/// Returns the string under `key`, or `none` if there is no string.
std::string text_at(const Json& json, const char* key, const std::string& none = "-");

/// Returns a size as people read it, such as "1.5 MiB".
std::string bytes_words(std::uint64_t n);

/// Returns what keeps a task of the status from ending, and the host that reported it. Empty when nothing is known.
std::string obstacle_of(const Json& task);

/// Asks for the status repeatedly, and prints what `left` returns for it whenever that changes. Ends when `left`
/// returns an empty text, and returns the last status.
Result<Json> follow_status(const OpenSession& open, const std::function<std::string(const Json&, Session&)>& left);

/// Prints the progress of the current change of members. Returns when the change is complete and, with
/// `self_leaves`, this host has left.
Result<void> follow_change(const std::string& socket, bool self_leaves);

}  // namespace kinfs::daemon
