#include "daemon/cli/export/eject.h"

#include <fcntl.h>
#include <fmt/format.h>
#include <sys/file.h>
#include <unistd.h>

#include <cerrno>
#include <filesystem>

#include "daemon/cli/common/copy_counts.h"
#include "daemon/cli/common/ejected.h"
#include "daemon/cli/common/mounts.h"
#include "daemon/cli/common/session.h"
#include "daemon/cli/common/user_mounts.h"
#include "daemon/cli/common/volume_lookup.h"
#include "daemon/cli/export/eject_survey.h"
#include "daemon/cli/tree/tree_mirror.h"
#include "storage/base/whole_file.h"

namespace kinfs::daemon {
namespace {

constexpr const char* kEjectSuffix = ".kinfs-eject";
constexpr const char* kCopiesName = "files";

/// Fails unless a folder can be renamed to `options.to` once the mount is gone.
Result<void> check_eject_target(const EjectOptions& options) {
  const auto& to = options.to;
  const bool is_in_place = to == options.directory;
  if (mount_above(std::filesystem::path(to).parent_path()))
    return stays(to, "lies in a mount of kinfs; name a folder outside with --to");
  const auto is_there = [&](const fs::Mounted& one) { return one.directory == to && one.type != "autofs"; };
  if (std::ranges::count_if(fs::mount_table(), is_there) > (is_in_place ? 1 : 0))
    return stays(to, "is the top of a disk; name a new folder with --to");
  std::error_code error;
  const auto st = std::filesystem::symlink_status(to, error);
  if (!is_in_place && exists(st) && (!is_directory(st) || !std::filesystem::is_empty(to, error)))
    return stays(to, "exists, and is no empty folder; name a new one with --to");
  return {};
}

/// Opens the folder, which is private if this call makes it.
Result<OpenPath> provide_folder(const OpenPath& parent, const std::string& name) {
  if (::mkdirat(parent.fd(), name.c_str(), S_IRWXU) == 0 || errno == EEXIST) return parent.open_folder(name);
  return failure_at("make", parent.path_of(name));
}

/// Whether `folder` is as private as a new folder of this user can be on its disk, which may not store owners.
bool is_own_folder(const OpenPath& folder) {
  const auto st = folder.status();
  if (!st) return false;
  if (st->st_uid == ::geteuid() && (st->st_mode & (S_IRWXG | S_IRWXO)) == 0) return true;
  const auto sample = folder.open(unfinished_name(), O_WRONLY | O_CREAT | O_EXCL).and_then([](const OpenPath& file) {
    return file.status();
  });
  remove_unfinished(folder);
  return sample && sample->st_uid == st->st_uid && (st->st_mode & ~sample->st_mode & (S_IWGRP | S_IWOTH)) == 0;
}

/// The folder that holds the copies until they get their place.
struct Staging {
  OpenPath above, folder, copies;
  std::string name;  // of that place in `above`

  static Result<Staging> open(const std::filesystem::path& to) {
    const auto name = to.filename().string();
    auto above = OpenPath::folder(to.parent_path());
    auto folder = above.and_then([&](const OpenPath& parent) { return provide_folder(parent, name + kEjectSuffix); });
    if (!folder) return fail(Errc::kRefused, folder.error().text + "; name another place with --to");
    if (!is_own_folder(*folder)) return stays(folder->path(), "is in the way; rename it");
    if (::flock(folder->fd(), LOCK_EX | LOCK_NB) != 0 && errno == EWOULDBLOCK)
      return stays(folder->path(), "is in use by another `kinfs eject`; wait until that has finished");
    auto copies = provide_folder(*folder, kCopiesName);
    if (!copies) return pass(std::move(copies));
    return Staging{std::move(*above), std::move(*folder), std::move(*copies), name};
  }

  Result<void> sync() const {
    return ::syncfs(copies.fd()) == 0 ? sync_folder(copies) : failure_at("sync", copies.path());
  }

  /// An empty folder that the copies replace may have been made to keep other users out.
  void keep_closed() const {
    const auto given = above.status(name), own = copies.status();
    if (!given || !own) return;
    const mode_t of_group = given->st_gid == own->st_gid ? given->st_mode & S_IRWXG : (given->st_mode & S_IRWXO) << 3;
    ::fchmod(copies.fd(), own->st_mode & (~(S_IRWXG | S_IRWXO) | of_group | (given->st_mode & S_IRWXO)));
  }

  Result<void> put_in_place() const {
    const auto to = above.path_of(name);
    if (has_early_files(to)) {
      auto aside = set_early_files_aside(to);
      if (!aside) return pass(std::move(aside));
      complain(
          fmt::format("note: the files that were put into {} meanwhile are in {}", printable(to), printable(*aside)));
    }
    ::unlinkat(above.fd(), name.c_str(), AT_REMOVEDIR);  // not all file systems rename over a folder
    const Writable writable(copies);
    if (::renameat(folder.fd(), kCopiesName, above.fd(), name.c_str()) != 0) return failure_at("make", to);
    remove_if_empty();
    return sync_folder(above);
  }

  void remove_if_empty() const {
    ::unlinkat(folder.fd(), kCopiesName, AT_REMOVEDIR);
    ::unlinkat(above.fd(), (name + kEjectSuffix).c_str(), AT_REMOVEDIR);
  }
};

/// Names the files that belong into the mount, and that it does not show yet.
std::vector<Error> gaps_of_mount(const std::string& directory, const Status& status) {
  std::vector<Error> out;
  if (status.own_copy.first_copy_percent < 100 || status.database.incomplete != 0)
    out.push_back({Errc::kRefused, "this host has not been given all files yet; `kinfs sync` waits for them"});
  auto outside = early_folders(directory);
  if (path_exists(directory + kImportSuffix)) outside.push_back(directory + kImportSuffix);
  for (const auto& folder : outside) {
    out.push_back(stays(folder,
                        "has files that are not in the mount yet; finish their import first, or move them into the "
                        "plain folder after an eject with --force")
                      .value());
  }
  return out;
}

/// Goes on until a pass finds no change: a file that another host moves may escape a single pass.
void catch_up(TreeMirror& mirror, const OpenPath& mount) {
  constexpr int kMostPasses = 5;
  for (int passes = 0; passes < kMostPasses; ++passes) {
    if (!mirror.update(mount)) return;
  }
  mirror.note(
      stays(mount.path(), "is still being changed by other hosts, so the files that they change may be missing"));
}

/// The files of local folders that an eject takes along. No other host has them, so `kinfs leave` asks for them.
class LocalCopies {
 public:
  explicit LocalCopies(const std::string& directory)
      : socket_(socket_of_mount(directory, "")), volume_(volume_at(directory)) {}

  /// Call it before the last pass. A file that is still the same afterwards was the same during that pass.
  void list() {
    const CountRequest request{.path = fs::path_prefix_of(volume_) + "/", .names_all = true, .only_local = true};
    listed_ = count_copies(socket_, request, [this](const CountedFile& file) {
                files_.push_back(file);
              }).map([](const CountReport&) {});
  }
  void keep_copied(const TreeMirror& mirror, const OpenPath& mount) {
    std::erase_if(files_, [&](const CountedFile& file) {
      return !mirror.has_copied(mount, fs::split_volume(file.path).below.substr(1));
    });
  }
  /// Call it when the copies have their place.
  void note(const Status& status, const std::string& to) const {
    const auto noted = files_.empty() ? listed_ : note_ejected(status.disk.path, volume_, to, files_);
    if (!noted && (!files_.empty() || status.copies.local.files != 0))
      complain("note: `kinfs leave` cannot know that the local folders are copied: " + noted.error().text);
  }

 private:
  const std::string socket_, volume_;
  std::vector<CountedFile> files_;
  Result<void> listed_;
};

void print_ejected(const EjectOptions& options, TreeMirror& mirror) {
  mirror.keeping().print_notes();
  fmt::print("{} is now a plain folder with {}. Changes in it are not shared.\n", printable(options.to),
             mirror.count().words());
  if (options.to != options.directory) fmt::print("{} is no longer mounted.\n", printable(options.directory));
  if (mirror.failures() > 0) fmt::print("The folder is NOT complete; see the lines above.\n");
  fmt::print(
      "The cluster keeps all files, their history and snapshots, and this host is still a member.\n"
      "To take the host out and get its disk space back, see LEAVE KINFS in kinfs-howto(7).\n");
}

int copy_and_unmount(const EjectOptions& options, std::optional<OpenPath> mount, const Staging& staging,
                     const Status& status) {
  TreeMirror mirror(staging.copies, options.suid);
  LocalCopies local(options.directory);
  const auto may_go_on = [&]() -> Result<void> {
    if (mirror.failures() == 0 || options.force) return {};
    return fail(Errc::kNotFound, "not all files can be copied; correct that, or add --force to go on without them");
  };
  for (const auto& gap : gaps_of_mount(options.directory, status)) mirror.note(tl::unexpected(gap));
  if (const auto ready = may_go_on().and_then([&] { return survey_for_eject(*mount, staging.copies, status); });
      !ready) {
    staging.remove_if_empty();
    return give_up(ready.error());
  }
  (void)std::fflush(stdout);
  mirror.update(*mount);
  const auto secure = [&] { return may_go_on().and_then([&] { return staging.sync(); }); };
  const auto code = secure().and_then([&] {
    return options.end_mount(options.directory, [&] {
      local.list();
      catch_up(mirror, *mount);
      local.keep_copied(mirror, *mount);
      mount.reset();
      if (options.to != options.directory) staging.keep_closed();
      return secure();
    });
  });
  const auto done = code.and_then([&](int) { return staging.put_in_place(); });
  if (done) {
    local.note(status, options.to);
    print_ejected(options, mirror);
    return std::max<int>(*code, mirror.failures() > 0 ? kExitAttention : kExitDone);
  }
  complain(done.error().text);
  complain(fmt::format("{} {} the same command continues with the copies in {}", printable(options.directory),
                       mount ? "stays mounted, and" : "is unmounted; once it is mounted again,",
                       printable(staging.folder.path())));
  return exit_code_of(done.error().code);
}

}  // namespace

int eject(EjectOptions options) {
  options.directory = absolute_path(options.directory);
  options.to = options.to.empty() ? options.directory : absolute_path(options.to);
  if (::chdir("/") != 0) return give_up(failure_at("enter", "/").value());
  auto mount = OpenPath::folder(options.directory);  // comes first, because it starts an automount
  if (const auto begun = options.to + kEjectSuffix; !fs::mounted_at(options.directory) && path_exists(begun)) {
    complain(fmt::format("an earlier run has left {}; mount the directory again, and the same command continues",
                         printable(begun)));
  }
  const auto status =
      options.check_mount(options.directory).and_then([&] { return check_eject_target(options); }).and_then([&] {
        return Session::through_mount(options.directory).status();
      });
  if (!status || !mount) return give_up(status ? mount.error() : status.error());
  use_own_unfinished_name();
  const auto staging = Staging::open(options.to);
  return staging ? copy_and_unmount(options, std::move(*mount), *staging, *status) : give_up(staging.error());
}

}  // namespace kinfs::daemon
