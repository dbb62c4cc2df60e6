#include "daemon/cli/setup/umount.h"

#include <fmt/format.h>
#include <poll.h>
#include <sys/stat.h>
#include <unistd.h>

#include <algorithm>
#include <cerrno>
#include <cstring>
#include <optional>
#include <sstream>

#include "daemon/base/config.h"
#include "daemon/cli/common/fstab.h"
#include "daemon/cli/common/mounts.h"
#include "daemon/cli/common/process.h"
#include "daemon/cli/common/session.h"
#include "daemon/cli/common/user_mounts.h"
#include "fs/mount/shutdown.h"
#include "storage/base/bytes.h"
#include "storage/base/lost_note.h"
#include "storage/base/whole_file.h"

namespace kinfs::daemon {
namespace {

constexpr std::int64_t kAnswerMs = 5000;
constexpr int kShutdownLookMs = 250;
constexpr std::size_t kMostNoteBytes = 16 << 20;

/// Says so if the file system is still mounted at one of its former `places`. Its process then goes on serving.
bool is_still_mounted(const kinfs::fs::Mounted& unmounted, const std::vector<MountPlace>& places) {
  const auto left = std::find_if(places.begin(), places.end(), [&](const MountPlace& place) {
    const auto all = kinfs::fs::mount_table(place.process);
    return std::any_of(all.begin(), all.end(), [&](const kinfs::fs::Mounted& m) {
      return m.device == unmounted.device && m.directory == place.directory;
    });
  });
  if (left == places.end()) return false;
  complain(fmt::format("{} is unmounted; the same files are still mounted at {}{}, and the mount goes on there",
                       unmounted.directory, printable(left->directory),
                       left->process == "self" ? "" : " in the namespace of process " + left->process));
  return true;
}

}  // namespace

int umount(const UmountOptions& options, const std::string& socket_option) {
  const auto directory = absolute_path(options.directory);
  const auto there = kinfs::fs::mounted_at(directory);
  const auto socket = there ? socket_of_mount(directory, "") : socket_path_of(socket_option);
  const auto forget = [&] { return !options.keeps && forget_user_mount(socket, directory); };
  if (!there) {
    if (forget()) return complain(printable(directory) + " is no longer expected to be mounted"), kExitDone;
    return give_up({Errc::kRefused, fmt::format("nothing is mounted at {}", directory)});
  }
  if (there->type != kinfs::fs::kMountType) {
    return give_up(
        {Errc::kRefused, fmt::format("the file system at {} is {}, not kinfs; use umount", directory, there->type)});
  }
  for (kinfs::fs::ShutdownWait shutdown; !shutdown.is_over();) ::poll(nullptr, 0, kShutdownLookMs);
  const auto all = mount_processes_of(*there);
  const auto* process = all.empty() ? nullptr : &all.back();
  struct stat owner {};
  if (process != nullptr) (void)::stat(fmt::format("/proc/{}", process->process.pid).c_str(), &owner);
  const bool is_served = process != nullptr || mount_answers(directory, kAnswerMs);
  // Look before unmounting: afterwards a new file system may get the device.
  const auto places = places_of_device(there->device);
  if (auto done = unmount(directory, /*detach=*/options.while_hidden != nullptr); !done) return give_up(done.error());
  if (options.while_hidden) options.while_hidden();
  forget();
  const auto kept = options.keeps ? UserMount() : user_mounts(socket)[directory];
  if (!kept.is_own && !kept.unit.empty() && !fstab_decides(socket, kept.volume, directory))
    complain(fmt::format("note: {} mounts it again at the next boot, unless you disable that unit", kept.unit));
  if (!is_served) return kExitDone;
  if (is_still_mounted(*there, places)) return options.while_hidden ? kExitAttention : kExitDone;
  if (process == nullptr) {
    complain(fmt::format(
        "{} is unmounted; the process that served it was not found, and may still be saving the last changes",
        directory));
    return kExitAttention;
  }
  // The mount now publishes what was written. That can take long, if the hosts are slow.
  std::int64_t waited_s = 0;
  catch_interrupts();
  while (!wait_for_end(process->process, 1000)) {
    if (interrupted()) {
      complain(fmt::format("{} is unmounted; its process {} goes on saving the last changes", directory,
                           process->process.pid));
      return kExitAttention;
    }
    ++waited_s;
    if (waited_s % 10 == 0) {
      complain(fmt::format("saving the last changes in {} ({} s so far; after Ctrl-C this continues in the background)",
                           directory, waited_s));
    }
  }
  // If the process was killed, its guardian writes the note.
  constexpr std::int64_t kNoteMs = 2000;
  for (const auto& other : all) (void)wait_for_end(other.process, kNoteMs);
  const auto note = lost_note(process->process.pid, owner.st_uid);
  const auto lost = read_whole_file(note, kMostNoteBytes);
  if (!lost) return kExitDone;
  ::unlink(note.c_str());
  return give_up({Errc::kUnavailable, printable(*lost)});
}

}  // namespace kinfs::daemon
