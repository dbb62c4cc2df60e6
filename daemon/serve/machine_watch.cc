#include "daemon/serve/machine_watch.h"

#include <fmt/format.h>
#include <sys/epoll.h>
#include <systemd/sd-bus.h>

#include <algorithm>
#include <array>
#include <utility>

namespace kinfs::daemon {
namespace {

constexpr std::int64_t kConnectAgainMs = 60'000;
constexpr const char* kProperties = "org.freedesktop.DBus.Properties";

/// A property that sets one flag of the machine. Its service has an interface of the same name.
struct Property {
  const char *service, *path, *name, *type;
  bool cluster::Machine::*flag;
  bool (*is_set)(std::uint32_t value);
};

constexpr std::uint32_t kMeteredYes = 1, kMeteredGuessYes = 3;  // NMMetered; the guess is for a phone's hotspot
constexpr std::array kWatched{
    Property{"org.freedesktop.NetworkManager", "/org/freedesktop/NetworkManager", "Metered", "u",
             &cluster::Machine::is_metered,
             [](std::uint32_t value) { return value == kMeteredYes || value == kMeteredGuessYes; }},
    Property{"org.freedesktop.UPower", "/org/freedesktop/UPower", "OnBattery", "b", &cluster::Machine::is_on_battery,
             [](std::uint32_t value) { return value != 0; }}};

}  // namespace

struct MachineWatch::Bus {
  /// The callbacks of sd-bus get one of these.
  struct Watch {
    Bus* owner;
    const Property* property;
  };

  cluster::EventLoop& loop;
  std::function<void(cluster::Machine)> changed;
  std::array<Watch, kWatched.size()> watches{{{this, &kWatched[0]}, {this, &kWatched[1]}}};
  std::unique_ptr<sd_bus, decltype(&sd_bus_close_unref)> bus{nullptr, sd_bus_close_unref};
  int fd = -1;
  std::int64_t connect_ms = 0;
  cluster::Machine machine = {};

  void set(cluster::Machine now) {
    if (std::exchange(machine, now) != now) changed(now);
  }

  static int on_answer(sd_bus_message* answer, void* data, sd_bus_error* /*error*/) {
    const auto& [owner, property] = *static_cast<Watch*>(data);
    std::uint32_t value = 0;
    const bool is_known = sd_bus_message_is_method_error(answer, nullptr) == 0 &&
                          sd_bus_message_read(answer, "v", property->type, &value) > 0;
    auto now = owner->machine;
    now.*property->flag = is_known && property->is_set(value);
    owner->set(now);
    return 0;
  }

  /// Also takes the signals. Any user can send one, so only the answer of the service counts.
  static int ask(sd_bus_message* /*signal*/, void* data, sd_bus_error* /*error*/) {
    const auto& [owner, property] = *static_cast<Watch*>(data);
    sd_bus_message* raw = nullptr;
    if (sd_bus_message_new_method_call(owner->bus.get(), &raw, property->service, property->path, kProperties, "Get") <
        0)
      return 0;
    const std::unique_ptr<sd_bus_message, decltype(&sd_bus_message_unref)> question(raw, sd_bus_message_unref);
    if (sd_bus_message_set_auto_start(raw, 0) >= 0 &&
        sd_bus_message_append(raw, "ss", property->service, property->name) >= 0)
      (void)sd_bus_call_async(owner->bus.get(), nullptr, raw, on_answer, data, UINT64_MAX);
    return 0;
  }

  bool follow(Watch& watch) const {
    const auto& property = *watch.property;
    const auto comes_or_goes = fmt::format(
        "type='signal',sender='org.freedesktop.DBus',member='NameOwnerChanged',arg0='{}'", property.service);
    return sd_bus_match_signal_async(bus.get(), nullptr, property.service, property.path, kProperties,
                                     "PropertiesChanged", ask, nullptr, &watch) >= 0 &&
           sd_bus_add_match_async(bus.get(), nullptr, comes_or_goes.c_str(), ask, nullptr, &watch) >= 0 &&
           ask(nullptr, &watch, nullptr) >= 0;
  }

  void connect() {
    sd_bus* raw = nullptr;
    if (sd_bus_open_system(&raw) < 0) return;
    bus.reset(raw);
    const auto is_followed = [this](Watch& watch) { return follow(watch); };
    const int socket = sd_bus_get_fd(raw);
    if (!std::ranges::all_of(watches, is_followed) || !loop.add(socket, EPOLLIN, [this](std::uint32_t) { process(); }))
      return bus.reset();
    fd = socket;
    process();
  }

  void process() {
    int code = 1;
    while (code > 0 && sd_bus_is_open(bus.get()) > 0) code = sd_bus_process(bus.get(), nullptr);
    const int events = sd_bus_get_events(bus.get());  // as for poll(), which has the same bits as epoll
    if (code == 0 && events >= 0) return loop.modify(fd, static_cast<std::uint32_t>(events));
    disconnect();
    set({});
  }

  void disconnect() {
    if (fd >= 0) loop.remove(std::exchange(fd, -1));
    bus.reset();
  }
};

MachineWatch::MachineWatch(cluster::EventLoop& loop, std::function<void(cluster::Machine)> changed)
    : bus_(new Bus{loop, std::move(changed)}) {}

MachineWatch::~MachineWatch() { bus_->disconnect(); }

void MachineWatch::tick() {
  const auto now_ms = cluster::EventLoop::mono_ms();
  if (bus_->bus || now_ms < bus_->connect_ms) return;
  bus_->connect_ms = now_ms + kConnectAgainMs;
  bus_->connect();
}

}  // namespace kinfs::daemon
