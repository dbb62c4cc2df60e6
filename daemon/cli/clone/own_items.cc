#include "daemon/cli/clone/own_items.h"

#include <fcntl.h>
#include <fmt/format.h>
#include <unistd.h>

#include <algorithm>
#include <cerrno>
#include <cstdio>
#include <filesystem>

#include "daemon/cli/common/mounts.h"
#include "daemon/cli/common/session.h"
#include "daemon/cli/common/volume_lookup.h"
#include "daemon/cli/local/ignored_files.h"
#include "daemon/cli/local/local.h"
#include "daemon/cli/local/per_host.h"
#include "daemon/cli/setup/folders.h"
#include "daemon/cli/setup/umount.h"
#include "daemon/cli/tree/tree_move.h"
#include "fs/mount/mount_point.h"

namespace kinfs::daemon {
namespace {

/// The mounts for both ids, in a folder that no other user can enter.
struct PrivateViews {
  explicit PrivateViews(const Config& config) : socket(absolute_path(config.socket)) {}
  std::string socket;
  std::string folder = socket + kNewKeySuffix;
  std::string present = folder + "/present", future = folder + "/future";
};

/// The own items of one volume.
class OwnItems {
 public:
  OwnItems(const PrivateViews& views, NodeId to) : views_(views), to_(to) {}
  /// Takes a folder of the present view. Those above it must have had their turn.
  Result<void> pass_on(const OpenPath& folder);

 private:
  std::filesystem::path below_top(const std::string& path) const {
    return std::filesystem::path(path.substr(views_.present.size())).relative_path();
  }
  Result<OpenPath> in_future_view(const std::filesystem::path& below);
  Result<void> copy_rules(const OpenPath& folder, const settle::Folder& about);
  Result<void> copy_file(const OpenPath& folder, const settle::OwnFile& file);
  Result<void> make_own_folder(const OpenPath& like, const OpenPath& parent, const std::string& name);
  Result<void> move_folder(const OpenPath& folder);

  const PrivateViews& views_;
  const NodeId to_;
  Keeping keeping_{Keep::kAll};
};

/// Makes a folder that is missing there: other hosts have removed it, and it has stayed for this one's local files.
Result<OpenPath> OwnItems::in_future_view(const std::filesystem::path& below) {
  auto from = OpenPath::folder(views_.present), to = OpenPath::folder(views_.future);
  for (const std::string name : below) {
    if (from) from = from->open_folder(name);
    if (!from || !to) return pass(std::move(from ? to : from));
    if (auto made = to->status(name) ? Result<void>() : make_folder_in_place(*from, *to, name, keeping_); !made)
      return pass(std::move(made));
    to = to->open_folder(name);
  }
  return to;
}

Result<void> OwnItems::copy_rules(const OpenPath& folder, const settle::Folder& about) {
  const auto own_of = [&about](const auto& rules) {
    std::vector<std::string> out;
    for (const auto& rule : rules) {
      if (rule.host() == about.own_host()) out.push_back(rule.pattern());
    }
    return out;
  };
  const auto of_folders = own_of(about.host_patterns()), of_files = own_of(about.file_rules());
  if (of_folders.empty() && of_files.empty()) return {};
  auto to = in_future_view(below_top(folder.path()));
  if (!to) return pass(std::move(to));
  if (auto done = change_patterns(*to, of_folders, to_, /*hold=*/true); !done || of_files.empty()) return done;
  return change_file_rules(*to, of_files, static_cast<std::uint64_t>(to_), /*hold=*/true);
}

/// This host has its own version of `file`, or has removed the file for itself.
Result<void> OwnItems::copy_file(const OpenPath& folder, const settle::OwnFile& file) {
  const auto& name = file.name();
  auto to = in_future_view(below_top(folder.path()));
  auto about = to.and_then(full_description_of);
  if (!about) return pass(std::move(about));
  // Without a rule, and for these kinds of names, the change would reach the file of all hosts.
  const auto there = to->status(name);
  if (!file_rule_above(to->path_of(name)) || (there && S_ISDIR(there->st_mode)) ||
      std::ranges::count(about->linked(), name) != 0) {
    complain(fmt::format("note: the own version of {} stays with the other machine alone",
                         printable(below_top(folder.path_of(name)).native())));
    return {};
  }
  if (!file.is_own()) {
    if (::unlinkat(to->fd(), name.c_str(), 0) != 0 && errno != ENOENT) return failure_at("remove", to->path_of(name));
    return {};
  }
  auto st = folder.status(name);
  if (!st) return pass(std::move(st));
  remove_unfinished(*to);
  auto done = copy_unfinished(folder, name, *st, *to, keeping_);
  if (done && ::renameat(to->fd(), unfinished_name().c_str(), to->fd(), name.c_str()) != 0)
    done = failure_at("make", to->path_of(name));
  if (!done) remove_unfinished(*to);
  return done;
}

/// A folder may have moved away from its pattern, so one holds for just this name meanwhile.
Result<void> OwnItems::make_own_folder(const OpenPath& like, const OpenPath& parent, const std::string& name) {
  auto about = description_of(parent);
  if (!about) return pass(std::move(about));
  const auto pattern = pattern_for(name);
  const bool had_it = rules_of(*about).has({.name = pattern, .is_pattern = true, .host = to_});
  return change_patterns(parent, {pattern}, to_, /*hold=*/true)
      .and_then([&] { return make_folder_in_place(like, parent, name, keeping_); })
      .and_then([&] { return change_patterns(parent, {pattern}, to_, had_it); });
}

Result<void> OwnItems::move_folder(const OpenPath& folder) {
  const auto below = below_top(folder.path());
  auto parent = in_future_view(below.parent_path());
  if (!parent) return pass(std::move(parent));
  std::string name = below.filename();
  if (parent->status(name) && !parent->open_folder(name).and_then(check_is_local)) {
    complain(
        fmt::format("note: other hosts share {0}, and this machine does so from now on; its own files are in {0}{1}",
                    printable(below.native()), kLocalSuffix));
    name += kLocalSuffix;
  }
  if (auto made = parent->status(name) ? Result<void>() : make_own_folder(folder, *parent, name); !made) return made;
  auto to = parent->open_folder(name);
  if (!to) return pass(std::move(to));
  if (!check_is_local(*to)) return stays(to->path(), "is shared, so it cannot take local files; rename it");
  if (auto synced = sync_folder(*parent); !synced) return synced;
  if (!move_contents(folder, *to)) return stays(below.native(), "still has files that could not be moved");
  return {};
}

Result<void> OwnItems::pass_on(const OpenPath& folder) {
  auto about = full_description_of(folder);
  if (!about) return pass(std::move(about));
  if (about->is_local()) return about->is_own() ? move_folder(folder) : Result<void>();
  if (auto done = copy_rules(folder, *about); !done) return done;
  for (const auto& file : about->own_files()) {
    if (!file.is_own() && !file.hides_shared()) continue;
    if (auto done = copy_file(folder, file); !done) return done;
  }
  return {};
}

/// `options` name the host.
Result<void> mount_view(const PrivateViews& views, const std::string& directory, const std::string& volume,
                        const std::string& options) {
  constexpr std::int64_t kViewMs = 60'000;
  auto helper = make_folders(views.folder, 0700).and_then([&] { return make_folders(directory, 0700); }).and_then([] {
    return find_program("mount.kinfs");
  });
  if (!helper) return pass(std::move(helper));
  std::string words;
  auto code =
      run_program({*helper, volume, directory, "-o", fmt::format("socket={},watch=off,{}", views.socket, options)},
                  kViewMs, &words);
  if (!code) return pass(std::move(code));
  if (*code == kExitDone && wait_until(kViewMs, [&] { return mount_answers(directory, kViewMs); })) return {};
  return fail(Errc::kUnavailable, fmt::format("cannot mount the volume {}: {}", volume, printable_lines(words)));
}

Result<void> pass_on_in_views(const PrivateViews& views, NodeId to) {
  // With one id in both views, a folder would move into itself, and its files would be removed.
  const auto shows_new_id = [to](const std::string& top) {
    return OpenPath::folder(top).and_then(description_of).map([to](const settle::Folder& about) {
      return NodeId{about.own_host()} == to;
    });
  };
  if (shows_new_id(views.present).value_or(true) || !shows_new_id(views.future).value_or(false))
    return fail(Errc::kUnavailable, "the mounts do not tell which host they show; see that kinfsd runs");
  OwnItems items(views, to);
  int code = visit_shared_folders(OpenPath::folder(views.present), std::bind_front(&OwnItems::pass_on, &items));
  for (const auto& directory : {views.future, views.present})
    code = std::max(code, umount({directory, /*keeps=*/true}, views.socket));
  if (code == kExitDone) return {};
  return fail(Errc::kRefused, "not all of this host's own folders and files could be passed on");
}

}  // namespace

void end_private_views(const Config& config) {
  const PrivateViews views(config);
  for (const auto& directory : {views.future, views.present}) {
    if (fs::mounted_at(directory)) (void)unmount(directory, /*detach=*/true);
    (void)fs::open_mount_points(views.socket, directory);
    ::rmdir(directory.c_str());
  }
  ::rmdir(views.folder.c_str());
}

Result<void> pass_own_items_on(const Config& config, NodeId to, const std::string& name) {
  const PrivateViews views(config);
  auto session = Session::open(views.socket);
  auto volumes = session.and_then([](Session& open) { return file_volumes(open); });
  if (!volumes) return pass(std::move(volumes));
  const auto as_new_host = fmt::format("host={},host_id={}", name, id_in_hex(to));
  for (const auto& volume : *volumes) {
    auto done = mount_view(views, views.present, volume, "host=" + config.name)
                    .and_then([&] { return mount_view(views, views.future, volume, as_new_host); })
                    .and_then([&] { return pass_on_in_views(views, to); });
    end_private_views(config);
    if (!done) return done;
  }
  return {};
}

}  // namespace kinfs::daemon
