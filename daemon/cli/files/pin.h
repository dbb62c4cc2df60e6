// kinfs pin and kinfs unpin: the files that a roaming host keeps, however short of room it is.
#pragma once

#include <optional>
#include <string>

#include "storage/base/result.h"

namespace kinfs::daemon {

struct PinOptions {
  std::string socket;
  std::optional<std::string> path;  // in a mount
  bool list = false;
  bool json = false;
};

/// Pins the path, and waits until its contents are here; or lists the pins. Both return the exit code.
int pin(const PinOptions& options);
int unpin(const PinOptions& options);
/// Sets or removes the pin of `options.path`, and does not wait. Returns the socket of the daemon that has it.
Result<std::string> set_pin(const PinOptions& options, bool is_pinned);

}  // namespace kinfs::daemon
