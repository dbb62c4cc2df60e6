#include "daemon/cli/pins/pin.h"

#include <fmt/format.h>

#include <filesystem>

#include "daemon/cli/common/conflict_search.h"
#include "daemon/cli/common/evictions.h"
#include "daemon/cli/common/mounts.h"
#include "daemon/cli/common/session.h"
#include "daemon/cli/common/volume_lookup.h"
#include "daemon/cli/common/waiting.h"
#include "daemon/cli/local/local_calls.h"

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
  auto resolved = resolved_in_mount(*options.path);
  if (!resolved) return pass(std::move(resolved));
  const auto& path = *resolved;
  const auto top = mount_above(path).value_or(fs::Mounted{}).directory;
  return PinnedPlace{socket_of_mount(top, options.socket), top,
                     kinfs::fs::path_prefix_of(volume_at(top)) + (path == top ? "/" : path.substr(top.size()))};
}

int list_pins(const PinnedPlace& place, std::vector<Status::OwnCopy::Pin> Status::OwnCopy::*list, bool json) {
  const auto status = status_at(place.socket);
  if (!status) return give_up(status.error());
  auto mounted = mounted_volumes(place.socket);
  if (!place.mount.empty()) mounted[volume_at(place.mount)] = place.mount;
  for (const auto& one : status->own_copy.*list) {
    const auto pinned = kinfs::fs::split_volume(one.path);
    const auto path = top_path(pinned.volume, mounted) + pinned.below;
    if (json) print_json({{"path", path}, {"found", one.found}});
    if (!json) fmt::print("{}{}\n", printable(path), one.found ? "" : " (not there now)");
  }
  return kExitDone;
}

Result<std::string> choose_path(const PinOptions& options, const std::string& command) {
  auto place = place_of(options);
  if (!place) return pass(std::move(place));
  const auto path = options.path.value_or("");
  if (std::error_code error; command != "unpin" && !std::filesystem::exists(path, error))
    return fail(Errc::kNotFound, fmt::format("there is no {}", printable(path)));
  const auto done =
      Session::open(place->socket).and_then([&](Session open) { return open.admin(command, {place->path}); });
  if (done) return place->socket;
  return fail(done.error().code, fmt::format("{}: {}", printable(path), done.error().text));
}

bool lies_in_local_folder(const std::string& path) {
  std::error_code error;
  const auto real = std::filesystem::canonical(path, error);
  const auto folder = OpenPath::folder(std::filesystem::is_directory(real, error) ? real : real.parent_path());
  const auto about = folder.and_then([](const OpenPath& open) { return description_of(open); });
  return about && about->is_local();
}

/// The wait is in vain unless files go, blocks go, or the journal gets shorter.
Left left_to_evict(const Status& status, Session& /*session*/) {
  const auto files = status.own_copy.evicted_still_here;
  if (files == 0) return {};
  return {.words = fmt::format("{} evicted large {} here until the near hosts have confirmed their copies", files,
                               files == 1 ? "file stays" : "files stay"),
          .in_vain = true,
          .count = files + status.only_here + status.disk.block_bytes / BlockTree::kLeafBytes,
          .meanwhile = fmt::format("evicting {} large {}", files, files == 1 ? "file" : "files")};
}

}  // namespace

Result<std::string> set_pin(const PinOptions& options, bool is_pinned) {
  return choose_path(options, is_pinned ? "pin" : "unpin");
}

Result<std::string> set_eviction(const PinOptions& options) {
  const auto path = options.path.value_or("");
  if (!place_of(options) || !lies_in_local_folder(path)) return choose_path(options, "evict");
  return fail(Errc::kRefused, printable(path) + " is local, so no other host has its files; see `kinfs local --undo`");
}

int evict(const PinOptions& options) {
  if (!options.path && !options.list) return wrong_usage("evict needs a file or folder in a mount, or --list");
  const auto place = place_of(options);
  if (!place) return give_up(place.error());
  if (options.list) return list_pins(*place, &Status::OwnCopy::evictions, options.json);
  const auto before = set_eviction(options).and_then([&](const std::string&) { return status_at(place->socket); });
  if (!before) return give_up(before.error());
  const auto warning = one_copy_warning(*before);
  if (!warning.empty())
    complain(fmt::format("{}, and `kinfs unpin {}` brings them back", warning, pasteable(*options.path)));
  const auto in_mount = [&](const std::string& path) { return place->mount + kinfs::fs::split_volume(path).below; };
  for (const auto& one : before->own_copy.pins) {
    if (one.path.starts_with(place->path.ends_with('/') ? place->path : place->path + "/"))
      complain(printable(in_mount(one.path)) + " is pinned, and stays here");
  }
  const int code = wait_for_all(by_socket(place->socket), {choosing_part(), left_to_evict});
  if (!options.json) return code;
  const auto after = status_at(place->socket);
  if (!after) return give_up(after.error());
  print_json({{"path", in_mount(place->path)},
              {"still_here", after->own_copy.evicted_still_here},
              {"one_copy", !warning.empty()}});
  return code;
}

int pin(const PinOptions& options) {
  if (!options.path && !options.list) return wrong_usage("pin needs a file or folder in a mount, or --list");
  if (options.list) {
    const auto place = place_of(options);
    return place ? list_pins(*place, &Status::OwnCopy::pins, options.json) : give_up(place.error());
  }
  const auto socket = set_pin(options, true);
  return socket ? wait_for_all(by_socket(*socket), {pins_part()}) : give_up(socket.error());
}

int unpin(const PinOptions& options) {
  const auto done = set_pin(options, false);
  return done ? kExitDone : give_up(done.error());
}

}  // namespace kinfs::daemon
