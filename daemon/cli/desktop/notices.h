// Shows notices on the user's desktop, by org.freedesktop.Notifications on the session's D-Bus.
//
// Threading: one thread.
#pragma once

#include <cstdint>
#include <memory>
#include <string>

#include "storage/base/result.h"

namespace kinfs::daemon {

class DesktopNotices {
 public:
  /// Fails with kUnavailable if there is no session bus.
  static Result<DesktopNotices> connect();
  DesktopNotices(DesktopNotices&&) noexcept;
  ~DesktopNotices();

  /// Both texts may be any bytes, and are shown as text. A notice with a `target` can be clicked. Fails with
  /// kUnavailable if no program on the bus shows notices.
  Result<void> show(const std::string& title, const std::string& text, const std::string& target = "");
  /// Waits until the user clicks one of these notices, and returns its target; empty after `timeout_ms`. Fails with
  /// kUnavailable when the session has ended.
  Result<std::string> wait(std::int64_t timeout_ms);

 private:
  struct Bus;
  explicit DesktopNotices(std::unique_ptr<Bus> bus);
  std::unique_ptr<Bus> bus_;
};

}  // namespace kinfs::daemon
