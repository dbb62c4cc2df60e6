#include "daemon/cli/setup/importing.h"

#include <fcntl.h>
#include <fmt/format.h>
#include <fmt/ranges.h>
#include <sys/stat.h>
#include <sys/wait.h>

#include <array>
#include <csignal>

#include "daemon/base/config.h"
#include "daemon/cli/common/conflict_search.h"
#include "daemon/cli/common/host_status.h"
#include "daemon/cli/common/mounts.h"
#include "daemon/cli/common/session.h"
#include "daemon/cli/common/user_mounts.h"
#include "daemon/cli/setup/folders.h"
#include "fs/mount/kept_ids.h"
#include "storage/base/descriptor.h"
#include "storage/base/whole_file.h"

namespace kinfs::daemon {
namespace {

/// Lies in a private folder, because its map of user numbers may be wrong yet. A child process takes it off when this
/// object or its process ends, as by Ctrl-C at a question.
class PlanMount {
 public:
  explicit PlanMount(const std::string& directory) : folder_(directory + ".kinfs-plan"), path_(folder_ + "/mount") {
    take_off();  // what a power cut has left
  }
  PlanMount(const PlanMount&) = delete;
  ~PlanMount() {
    alive_ = Descriptor();
    if (child_ > 0) ::waitpid(child_, nullptr, 0);
  }
  Result<std::string> start(const Importer::Target& target);

 private:
  void take_off() const;
  bool start_child();

  const std::string folder_, path_;
  Descriptor alive_;
  pid_t child_ = 0;
};

void PlanMount::take_off() const {
  if (has_kinfs_at(path_)) (void)unmount(path_, /*detach=*/true);
  if (const Descriptor folder(::open(folder_.c_str(), O_PATH | O_NOFOLLOW | O_CLOEXEC)); folder)
    ::unlinkat(folder.get(), "mount", AT_REMOVEDIR);
  ::rmdir(folder_.c_str());
}

bool PlanMount::start_child() {
  std::array<int, 2> ends{};
  if (::pipe2(ends.data(), O_CLOEXEC) != 0) return false;
  const Descriptor watched(ends[0]);
  alive_ = Descriptor(ends[1]);
  (void)std::fflush(nullptr);
  child_ = ::fork();
  if (child_ != 0) return child_ > 0;
  alive_ = Descriptor();
  for (const int signal : {SIGINT, SIGTERM, SIGHUP}) (void)std::signal(signal, SIG_IGN);
  if (char none = 0; ::read(watched.get(), &none, 1) == 0) take_off();
  ::_exit(0);
}

Result<std::string> PlanMount::start(const Importer::Target& target) {
  constexpr std::int64_t kStartMs = 60'000;
  auto helper = find_program("mount.kinfs");
  if (!helper) return helper;
  if (!start_child() || ::mkdir(folder_.c_str(), S_IRWXU) != 0 || ::mkdir(path_.c_str(), S_IRWXU) != 0)
    return file_error("cannot make", folder_, errno);
  auto options = fs::id_options_in(target.options);
  options.push_back("socket=" + target.socket);
  const auto status = status_at(target.socket);
  if (!status) return tl::unexpected(status.error());
  options.push_back("host=" + status->node.name);
  auto code = run_program({*helper, target.volume, path_, "-o", fmt::format("{}", fmt::join(options, ","))}, kStartMs);
  if (!code) return pass(std::move(code));
  if (*code != kExitDone) return fail(Errc::kRefused, "cannot mount the volume beside the folder");
  // A daemon that has just started may refuse reads for a moment.
  wait_until(kStartMs / 4, [this] {
    return mount_answers(path_, kStartMs) || (::access(path_.c_str(), R_OK) != 0 && errno == EACCES);
  });
  return path_;
}

int agree_beside(Importer& importer, const std::string& directory, Importer::Target& target) {
  PlanMount mount(directory);
  target.show = [&] { return target.is_mounted ? Result<std::string>(directory) : mount.start(target); };
  const int code = importer.agree(target);
  target.show = {};
  return code;
}

}  // namespace

int begin_import(Importer& importer, const std::string& directory, Importer::Target& target) {
  const auto originals = directory + kImportSuffix;
  const bool is_begun = path_exists(originals);
  if (const int code = agree_beside(importer, directory, target); code != kExitDone) {
    complain(is_begun ? "the files that are not in the mount yet are in " + printable(originals)
                      : "nothing was removed or shared: " + printable(directory) + " is as it was");
    return code;
  }
  if (importer.is_dry_run()) return end_dry_run();
  if (const auto kept = target.is_mounted ? Result<void>() : keep_id_maps(target.socket, target.volume, target.options);
      !kept) {
    complain(kept.error().text);
  }
  if (is_begun) return kExitDone;
  const auto record = directory + kImportRecordSuffix;  // would speak of other originals
  if (::unlink(record.c_str()) != 0 && errno != ENOENT)
    return give_up(file_error("cannot remove", record, errno).value());
  if (const auto moved = rename_synced(directory, originals); !moved) return give_up(moved.error());
  complain(fmt::format("your files stay in {} until their copies are verified; then {} is back", printable(originals),
                       printable(directory)));
  return kExitDone;
}

int run_import(Importer& importer, const std::string& directory, const Importer::Target& target) {
  if (target.is_mounted) return importer.run(directory);
  ::rmdir(directory.c_str());  // the mount point of an earlier run
  // The status then tells of an import that has stopped.
  (void)remember_user_mount(target.socket, target.volume, directory, fmt::format("{}", fmt::join(target.options, ",")),
                            /*is_lasting=*/false);
  PlanMount mount(directory);
  const auto place = mount.start(target);
  const int code = place ? importer.run(*place) : give_up(place.error());
  if (code == kExitDone) return code;
  complain(
      fmt::format("{0} is absent until the import is complete. To work in it meanwhile, stop each program that mirrors "
                  "it, and run: "
                  "mkdir {0}; {1} mount --keep {2} {0}",
                  pasteable(directory), kinfs_command(target.socket), pasteable(target.volume)));
  return code;
}

int end_dry_run() {
  fmt::print("The checks have passed, and nothing was changed. To import, leave --dry-run out.\n");
  return kExitDone;
}

}  // namespace kinfs::daemon
