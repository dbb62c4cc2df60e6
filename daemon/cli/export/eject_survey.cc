#include "daemon/cli/export/eject_survey.h"

#include <linux/magic.h>
#include <sys/vfs.h>

#include <set>

#include "daemon/cli/import/import_survey.h"
#include "daemon/cli/local/ignored_files.h"
#include "daemon/cli/local/local_calls.h"
#include "daemon/cli/tree/file_attributes.h"
#include "daemon/cli/tree/file_count.h"

namespace kinfs::daemon {
namespace {

struct TreeSurvey {
  std::uint64_t block_bytes;
  std::string host;  // empty outside of a mount
  std::uint64_t blocks = 0, inodes = 0;
  std::vector<std::string> elsewhere;
  std::set<ino_t> linked;
  FileCount count{"counting"};

  void add(const OpenPath& folder) {
    if (!host.empty()) add_unshown(folder, host, elsewhere);
    for (const auto& name : folder.names().value_or(std::vector<std::string>())) {
      const auto st = folder.status(name);
      if (!st) continue;
      if (!S_ISDIR(st->st_mode)) {
        add_file(*st);
      } else if (const auto inner = folder.open_folder(name)) {
        ++inodes;
        ++blocks;
        add(*inner);
      }
    }
  }

  void add_file(const FileStatus& st) {
    if (st.st_nlink > 1 && !linked.insert(st.st_ino).second) return;
    const std::uint64_t bytes = S_ISREG(st.st_mode) ? std::min(st.st_size, st.st_blocks * S_BLKSIZE) : 0;
    ++inodes;
    blocks += (bytes + block_bytes - 1) / block_bytes;
    count.add(1, bytes);
  }
};

}  // namespace

Result<void> survey_for_eject(const OpenPath& mount, const OpenPath& copies, const Status& status) {
  struct statfs disk {};
  if (::fstatfs(copies.fd(), &disk) != 0) return failure_at("find the free space of", copies.path());
  const auto block_bytes = std::max<std::uint64_t>(disk.f_frsize, S_BLKSIZE);
  // NFS names the size of its messages as that of a block.
  const auto unit = disk.f_type == NFS_SUPER_MAGIC ? 4096 : block_bytes;
  TreeSurvey wanted{unit, status.node.name}, present{unit, ""};
  wanted.add(mount);
  present.add(copies);
  const auto refuse = [&](const std::string& needed, const std::string& left) {
    return fail(Errc::kNoSpace,
                fmt::format("the plain files need {}, but their disk has only {} to spare; make room, or "
                            "name a folder on another disk with --to",
                            needed, left));
  };
  auto free = disk.f_bavail * block_bytes;
  // The daemon must still be able to save.
  if (FileStatus store{};
      ::stat(status.disk.path.c_str(), &store) == 0 && store.st_dev == copies.status().value_or(FileStatus{}).st_dev)
    free = std::min(free, room_for_blocks(status.disk.path));
  // A total of zero means that the file system does not count.
  if (disk.f_blocks != 0 && wanted.blocks > present.blocks + free / unit)
    return refuse(bytes_words((wanted.blocks - present.blocks) * unit), bytes_words(free));
  if (disk.f_files != 0 && wanted.inodes > present.inodes + disk.f_ffree)
    return refuse(fmt::format("{} inodes", wanted.inodes - present.inodes), std::to_string(disk.f_ffree));
  add_unarrived(status, wanted.elsewhere);
  print_paths("This mount does not show these, so they are left out", wanted.elsewhere, SIZE_MAX);
  return {};
}

}  // namespace kinfs::daemon
