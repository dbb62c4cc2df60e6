#include "daemon/cli/desktop/notices.h"

#include <fmt/format.h>
#include <systemd/sd-bus.h>

#include <algorithm>
#include <cstring>
#include <map>

#include "cluster/net/awake_clock.h"
#include "daemon/cli/common/process.h"
#include "storage/base/printable.h"

namespace kinfs::daemon {
namespace {

constexpr const char* kNoticeService = "org.freedesktop.Notifications";  // also the name of its interface
constexpr const char* kNoticePath = "/org/freedesktop/Notifications";
constexpr std::size_t kMostTargets = 100;

using BusMessage = std::unique_ptr<sd_bus_message, decltype(&sd_bus_message_unref)>;

auto bus_failure(const char* what, int code) {
  return fail(Errc::kUnavailable, fmt::format("{}: {}", what, std::strerror(-code)));
}

std::string without_markup(const std::string& text) {
  std::string out;
  for (const char c : text) out += c == '&' ? "&amp;" : c == '<' ? "&lt;" : c == '>' ? "&gt;" : std::string(1, c);
  return out;
}

std::string only_ascii(std::string text) {
  std::ranges::replace_if(
      text, [](unsigned char c) { return c >= 0x80; }, '?');
  return text;
}

}  // namespace

struct DesktopNotices::Bus {
  std::unique_ptr<sd_bus, decltype(&sd_bus_flush_close_unref)> bus{nullptr, sd_bus_flush_close_unref};
  std::map<std::uint32_t, std::string> targets;  // by the number of the notice
  std::string clicked;

  static int on_action(sd_bus_message* message, void* self, sd_bus_error* /*error*/) {
    auto& own = *static_cast<Bus*>(self);
    std::uint32_t number = 0;
    if (sd_bus_message_read(message, "u", &number) > 0 && own.targets.contains(number))
      own.clicked = own.targets.extract(number).mapped();
    return 0;
  }

  /// True in doubt, since a name must never become a link or a picture.
  bool reads_markup() const {
    sd_bus_message* raw = nullptr;
    const int code = sd_bus_call_method(bus.get(), kNoticeService, kNoticePath, kNoticeService, "GetCapabilities",
                                        nullptr, &raw, "");
    const BusMessage reply(raw, sd_bus_message_unref);
    if (code < 0 || sd_bus_message_enter_container(raw, 'a', "s") <= 0) return true;
    for (const char* name = nullptr; sd_bus_message_read(raw, "s", &name) > 0;) {
      if (std::string_view(name).starts_with("body-")) return true;
    }
    return false;
  }

  int notify(const std::string& title, const std::string& text, const std::string& target) {
    sd_bus_message* raw = nullptr;
    const auto call = [&](auto... actions) {
      return sd_bus_call_method(bus.get(), kNoticeService, kNoticePath, kNoticeService, "Notify", nullptr, &raw,
                                "susssasa{sv}i", "kinfs", 0U, "kinfs", title.c_str(), text.c_str(), actions..., 1,
                                "desktop-entry", "s", "kinfs", -1);
    };
    const int code = target.empty() ? call(0) : call(2, "default", "Open");
    const BusMessage reply(raw, sd_bus_message_unref);
    std::uint32_t number = 0;
    if (code < 0 || target.empty() || sd_bus_message_read(raw, "u", &number) <= 0) return code;
    if (targets.size() == kMostTargets) targets.erase(targets.begin());
    targets[number] = target;
    return code;
  }
};

DesktopNotices::DesktopNotices(std::unique_ptr<Bus> bus) : bus_(std::move(bus)) {}
DesktopNotices::DesktopNotices(DesktopNotices&&) noexcept = default;
DesktopNotices::~DesktopNotices() = default;

Result<DesktopNotices> DesktopNotices::connect() {
  auto own = std::make_unique<Bus>();
  sd_bus* raw = nullptr;
  int code = sd_bus_open_user(&raw);
  own->bus.reset(raw);
  if (code >= 0) {
    code = sd_bus_match_signal(raw, nullptr, kNoticeService, kNoticePath, kNoticeService, "ActionInvoked",
                               Bus::on_action, own.get());
  }
  if (code < 0) return bus_failure("this needs the D-Bus of a desktop session, and cannot connect to it", code);
  return DesktopNotices(std::move(own));
}

Result<void> DesktopNotices::show(const std::string& title, const std::string& text, const std::string& target) {
  const auto head = printable(title);
  const auto body = bus_->reads_markup() ? without_markup(printable_lines(text)) : printable_lines(text);
  int code = bus_->notify(head, body, target);
  // D-Bus refuses a few characters that a name may have.
  if (code == -EINVAL) code = bus_->notify(only_ascii(head), only_ascii(body), target);
  if (code < 0) return bus_failure("the desktop shows no notices", code);
  return {};
}

Result<std::string> DesktopNotices::wait(std::int64_t timeout_ms) {
  const auto until_ms = detail::mono_now_ms() + timeout_ms;
  while (bus_->clicked.empty()) {
    int code = sd_bus_process(bus_->bus.get(), nullptr);
    const auto left_ms = until_ms - detail::mono_now_ms();
    if (code == 0 && left_ms <= 0) break;
    cluster::will_wait(std::max<std::int64_t>(left_ms, 0));
    if (code == 0) code = sd_bus_wait(bus_->bus.get(), static_cast<std::uint64_t>(left_ms) * 1000);
    if (code < 0 && code != -EINTR) return bus_failure("the desktop session has ended", code);
  }
  return std::exchange(bus_->clicked, {});
}

}  // namespace kinfs::daemon
