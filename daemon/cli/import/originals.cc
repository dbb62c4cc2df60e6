#include "daemon/cli/import/originals.h"

#include <fcntl.h>

#include <filesystem>

#include "daemon/cli/tree/writer_check.h"
#include "fs/format/file_time.h"
#include "storage/base/printable.h"

namespace kinfs::daemon {
namespace {

Result<void> remove_out_of_reach(const OpenPath& folder, const std::string& name, const FileStamp& stamp) {
  const auto path = folder.path_of(name);
  auto hold = folder.open_folder(kRemovalFolder);
  if (!hold) return pass(std::move(hold));
  const Writable writable(*hold);  // whatever a default ACL says
  if (hold->status(name)) return stays(hold->path_of(name), "is in the way; move it away");
  if (::renameat(folder.fd(), name.c_str(), hold->fd(), name.c_str()) != 0) return failure_at("remove", path);
  const bool is_regular = S_ISREG(hold->status(name).value_or(FileStatus{}).st_mode);
  // The file is closed again first: NFS and FUSE would only rename an open one.
  if (is_regular && !open_unwritten(*hold, name)) return stays(path, "is in use; end the program that has it");
  if (hold->status(name).map(stamp_of) != stamp) return stays(path, "was changed meanwhile");
  if (::unlinkat(hold->fd(), name.c_str(), 0) != 0) return failure_at("remove", path);
  return {};
}

}  // namespace

OriginalStamp original_stamp_of(const FileStatus& st) { return {stamp_of(st), fs::stored_time(st.st_ctim)}; }

Result<OpenPath> open_originals(const std::string& path) {
  const std::filesystem::path whole(path);
  return OpenPath::folder(whole.parent_path()).and_then([&](const OpenPath& above) {
    return above.open_folder(whole.filename());
  });
}

Result<OpenPath> open_folder_of(const OpenPath& top, const std::string& path) {
  const auto slash = path.find('/');
  if (slash == std::string::npos) return top.open_folder(".");
  auto next = top.open_folder(path.substr(0, slash));
  if (!next || slash == path.rfind('/')) return next;
  return open_folder_of(*next, path.substr(slash + 1));
}

std::string last_name_of(const std::string& path) { return path.substr(path.rfind('/') + 1); }

Result<OpenPath> open_unwritten(const OpenPath& folder, const std::string& name) {
  auto file = folder.open(name, O_RDONLY);
  if (!file || !has_writer(*file)) return file;
  return fail(Errc::kBusy, printable(file->path()) + " is open for writing; end the program that has it");
}

Result<void> remove_original(const OpenPath& top, const std::vector<std::string>& paths, const OriginalStamp& stamp) {
  for (const auto& path : paths) {
    auto folder = open_folder_of(top, path);
    if (!folder) return pass(std::move(folder));
    const auto name = last_name_of(path);
    // The first rename alters the time of change, so later checks go without it.
    if (path == paths.front() && folder->status(name).map(original_stamp_of) != stamp)
      return stays(top.path_of(path), "was changed meanwhile");
    const Writable writable(*folder);
    if (::mkdirat(folder->fd(), kRemovalFolder, S_IRWXU) != 0 && errno != EEXIST)
      return failure_at("make", folder->path_of(kRemovalFolder));
    auto done = remove_out_of_reach(*folder, name, stamp.first);
    if (::unlinkat(folder->fd(), kRemovalFolder, AT_REMOVEDIR) != 0) undo_removal(*folder);
    if (!done) return done;
  }
  return {};
}

void undo_removal(const OpenPath& folder) {
  const auto hold = folder.open_folder(kRemovalFolder);
  if (!hold) return;
  const Writable outer(folder), inner(*hold);
  for (const auto& name : hold->names().value_or(std::vector<std::string>())) {
    // A file system without that flag says EINVAL, once the kernel has found the name free.
    if (::renameat2(hold->fd(), name.c_str(), folder.fd(), name.c_str(), RENAME_NOREPLACE) != 0 && errno == EINVAL)
      ::renameat(hold->fd(), name.c_str(), folder.fd(), name.c_str());
  }
  ::unlinkat(folder.fd(), kRemovalFolder, AT_REMOVEDIR);
}

}  // namespace kinfs::daemon
