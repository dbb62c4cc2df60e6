#include "daemon/cli/files/pin.h"

#include <fmt/format.h>

#include <filesystem>

#include "daemon/cli/common/mounts.h"
#include "daemon/cli/common/session.h"
#include "daemon/cli/common/volume_lookup.h"
#include "daemon/cli/common/waiting.h"

namespace kinfs::daemon {
namespace {

struct PinnedPlace {
  std::string socket;
  std::string mount;  // empty: none is known
  std::string path;   // as fs::split_volume() takes it
};

/// Follows symbolic links. The path need not be there.
Result<PinnedPlace> place_of(const PinOptions& options) {
  if (!options.path) return PinnedPlace{socket_path_of(options.socket), "", "/"};
  std::error_code error;
  auto path = std::filesystem::absolute(*options.path, error).string();
  if (!error) path = std::filesystem::weakly_canonical(path, error).string();
  if (error) return fail(Errc::kRefused, fmt::format("'{}': {}", printable(*options.path), error.message()));
  if (path.size() > 1 && path.back() == '/') path.pop_back();
  const auto mounted = mount_above(path);
  if (!mounted) {
    return fail(Errc::kRefused,
                fmt::format("{} lies in no mount of kinfs; name a file or folder in one", printable(path)));
  }
  const auto& top = mounted->directory;
  return PinnedPlace{socket_of_mount(top, options.socket), top,
                     kinfs::fs::path_prefix_of(volume_at(top)) + (path == top ? "/" : path.substr(top.size()))};
}

Result<Json> ask_daemon(const PinnedPlace& place, const std::string& command, std::vector<std::string> arguments) {
  auto session = Session::open(place.socket);
  if (!session) return pass(std::move(session));
  return session->admin(command, std::move(arguments));
}

int list_pins(const PinnedPlace& place, bool json) {
  const auto status = ask_daemon(place, "status", {});
  if (!status) return give_up(status.error());
  auto mounted = mounted_volumes(place.socket);
  if (!place.mount.empty()) mounted[volume_at(place.mount)] = place.mount;
  for (auto one : status->value("own_copy", Json::object()).value("pins", Json::array())) {
    const auto pinned = kinfs::fs::split_volume(one.value("path", ""));
    const auto path = top_path(pinned.volume, mounted) + pinned.below;
    one["path"] = path;
    if (json) print_json(one);
    if (!json) fmt::print("{}{}\n", printable(path), one.value("found", true) ? "" : " (not there now)");
  }
  return kExitDone;
}

}  // namespace

Result<std::string> set_pin(const PinOptions& options, bool is_pinned) {
  auto place = place_of(options);
  if (!place) return pass(std::move(place));
  const auto path = options.path.value_or("");
  if (std::error_code error; is_pinned && !std::filesystem::exists(path, error))
    return fail(Errc::kNotFound, fmt::format("there is no {}", printable(path)));
  const auto done = ask_daemon(*place, is_pinned ? "pin" : "unpin", {place->path});
  if (done) return place->socket;
  return fail(done.error().code, fmt::format("{}: {}", printable(path), done.error().text));
}

int pin(const PinOptions& options) {
  if (!options.path && !options.list) {
    complain("pin needs a file or folder in a mount, or --list");
    return kExitUsage;
  }
  if (options.list) {
    const auto place = place_of(options);
    return place ? list_pins(*place, options.json) : give_up(place.error());
  }
  const auto socket = set_pin(options, true);
  return socket ? wait_for_all(by_socket(*socket), {pins_part()}) : give_up(socket.error());
}

int unpin(const PinOptions& options) {
  const auto done = set_pin(options, false);
  return done ? kExitDone : give_up(done.error());
}

}  // namespace kinfs::daemon
