#include "daemon/cli/pins/pin.h"

#include <fmt/format.h>

#include <filesystem>

#include "daemon/cli/common/conflict_search.h"
#include "daemon/cli/common/copy_counts.h"
#include "daemon/cli/common/evictions.h"
#include "daemon/cli/common/host_status.h"
#include "daemon/cli/common/mounts.h"
#include "daemon/cli/common/session.h"
#include "daemon/cli/common/volume_lookup.h"
#include "daemon/cli/common/waiting.h"
#include "daemon/cli/local/local_calls.h"

namespace kinfs::daemon {
namespace {

/// A path as a mount takes it in a settle::ChoiceCall.
struct PinnedPlace {
  std::string folder;  // the path itself if this user can list it, else the nearest such folder above it
  std::string below;   // the rest: empty, or with a slash at its front
};

/// Follows symbolic links. The path need not be there.
Result<PinnedPlace> place_of(const std::string& given) {
  auto path = resolved_in_mount(given);
  if (!path) return pass(std::move(path));
  const auto top = mount_above(*path).value_or(fs::Mounted{}).directory;
  auto folder = *path;
  while (folder.size() > top.size() && !OpenPath::folder(folder))
    folder = std::filesystem::path(folder).parent_path().string();
  return PinnedPlace{folder, path->substr(folder.size())};
}

int list_pins(const PinOptions& options, std::vector<Status::OwnCopy::Pin> Status::OwnCopy::*list) {
  const auto path = options.path ? resolved_in_mount(*options.path) : Result<std::string>();
  if (!path) return give_up(path.error());
  const auto top = options.path ? mount_above(*path).value_or(fs::Mounted{}).directory : "";
  auto session = Session::open_as_user(top.empty() ? options.socket : socket_of_mount(top, options.socket));
  auto status = session.and_then([](Session& open) { return open.status(); });
  if (!status) return give_up(status.error());
  const auto& any_mount = top.empty() ? session->mount() : top;
  auto mounted =
      mounted_volumes(any_mount.empty() ? socket_path_of(options.socket) : socket_of_mount(any_mount, options.socket));
  if (!top.empty()) mounted[volume_at(top)] = top;
  std::vector<std::string> mounts;
  for (const auto& [volume, directory] : mounted) mounts.push_back(directory);
  show_own_choices(*status, mounts);
  for (const auto& one : status->own_copy.*list) {
    const auto whole = path_in_mount(one.path, mounted);
    if (options.json) print_json({{"path", whole}, {"found", one.found}});
    if (!options.json) fmt::print("{}{}\n", printable(whole), one.found ? "" : " (not there now)");
  }
  return kExitDone;
}

Result<std::string> choose_path(const std::string& path, settle::ChoiceCall::Verb verb) {
  auto place = place_of(path);
  if (!place) return pass(std::move(place));
  if (std::error_code error; verb != settle::ChoiceCall::UNPIN && !std::filesystem::exists(path, error) && !error)
    return fail(Errc::kNotFound, fmt::format("there is no {}", printable(path)));
  settle::Request request;
  request.mutable_choice()->set_verb(verb);
  request.mutable_choice()->set_path(place->below);
  const auto done = call_mount_at(place->folder, request);
  if (done) return place->folder;
  return fail(done.error().code, fmt::format("{}: {}", printable(path), done.error().text));
}

/// Only the socket tells why a pin is stuck, since the reason may name a file.
OpenSession sessions_at(const std::string& folder) {
  return [folder,
          socket = socket_of_mount(mount_above(folder).value_or(fs::Mounted{}).directory, "")]() -> Result<Session> {
    auto session = Session::open(socket);
    return session ? std::move(session) : Session::through_mount(folder);
  };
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

Result<std::string> set_pin(const std::string& path, bool is_pinned) {
  return choose_path(path, is_pinned ? settle::ChoiceCall::PIN : settle::ChoiceCall::UNPIN);
}

Result<std::string> set_eviction(const std::string& path) {
  if (!place_of(path) || !lies_in_local_folder(path)) return choose_path(path, settle::ChoiceCall::EVICT);
  return fail(Errc::kRefused, printable(path) + " is local, so no other host has its files; see `kinfs local --undo`");
}

int evict(const PinOptions& options) {
  if (options.list) return list_pins(options, &Status::OwnCopy::evictions);
  if (!options.path) return wrong_usage("evict needs a file or folder in a mount, or --list");
  const auto folder = set_eviction(*options.path);
  if (!folder) return give_up(folder.error());
  const auto before = Session::through_mount(*folder).status();
  if (!before) return give_up(before.error());
  const auto warning = one_copy_warning(*before);
  if (!warning.empty())
    complain(fmt::format("{}, and `kinfs unpin {}` brings them back", warning, pasteable(*options.path)));
  const auto path = resolved_in_mount(*options.path).value_or(*folder);
  const auto choices = path == *folder ? choices_in(path).value_or(settle::Choices()) : settle::Choices();
  for (const auto& one : choices.all()) {
    if (!one.is_eviction()) complain(printable(path + one.path()) + " is pinned, and stays here");
  }
  const int code = wait_for_all(sessions_at(*folder), {choosing_part(), left_to_evict});
  if (!options.json) return code;
  const auto after = Session::through_mount(*folder).status();
  if (!after) return give_up(after.error());
  const auto* end = has_kinfs_at(path) ? "/" : "";  // as in the list
  print_json(
      {{"path", path + end}, {"still_here", after->own_copy.evicted_still_here}, {"one_copy", !warning.empty()}});
  return code;
}

int pin(const PinOptions& options) {
  if (options.list) return list_pins(options, &Status::OwnCopy::pins);
  if (!options.path) return wrong_usage("pin needs a file or folder in a mount, or --list");
  const auto folder = set_pin(*options.path, true);
  return folder ? wait_for_all(sessions_at(*folder), {pins_part()}) : give_up(folder.error());
}

int unpin(const PinOptions& options) {
  const auto done = set_pin(options.path.value_or(""), false);
  return done ? kExitDone : give_up(done.error());
}

}  // namespace kinfs::daemon
