// kinfs pin, evict and unpin: the files that a roaming host always keeps, and those that it does without.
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
/// Sets or removes the pin of a path through its mount, and does not wait. Returns the folder that it has asked.
Result<std::string> set_pin(const std::string& path, bool is_pinned);
/// Evicts the path, and waits until its large files are gone; or lists the evicted paths. Returns the exit code.
int evict(const PinOptions& options);
/// As set_pin().
Result<std::string> set_eviction(const std::string& path);

}  // namespace kinfs::daemon
