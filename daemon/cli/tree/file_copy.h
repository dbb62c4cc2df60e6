// Copies one file with its attributes and holes. A copy gets its name when it is whole.
#pragma once

#include <sys/stat.h>
#include <functional>
#include <optional>

#include "daemon/cli/tree/file_attributes.h"

namespace kinfs::daemon {

/// Hears up to which offset a file is copied.
using OnCopied = std::function<void(off_t)>;

/// Lets the owner change a read-only file or folder for a while.
class Writable {
 public:
  explicit Writable(const OpenPath& folder) : fd_(folder.fd()) {
    const auto st = folder.status();
    if (st && (st->st_mode & S_IWUSR) == 0 && ::fchmod(fd_, st->st_mode | S_IWUSR) == 0) mode_ = st->st_mode;
  }
  Writable(const Writable&) = delete;
  ~Writable() {
    if (mode_) ::fchmod(fd_, *mode_);
  }

 private:
  int fd_;
  std::optional<mode_t> mode_;
};

/// The name of a copy that is not whole yet.
const std::string& unfinished_name();
/// Makes that a name of this process alone, so that it needs no lock. Call it before any thread starts.
void use_own_unfinished_name();
/// Removes such copies of processes that have ended, as far as this user may.
void remove_leftovers(const OpenPath& folder);
void remove_unfinished(const OpenPath& folder);
/// Copies `name`, which has the status `st` and is no folder, to that name in `to`.
Result<void> copy_unfinished(const OpenPath& from, const std::string& name, const FileStatus& st, const OpenPath& to,
                             Keeping& keeping, const OnCopied& on_copied = {});
/// Gives the unfinished copy its name if `made` is no error, and removes it otherwise.
Result<void> finish_copy(Result<void> made, const OpenPath& folder, const std::string& name);
/// Fills the empty file `to`, which errors call `path`.
Result<void> copy_bytes(const OpenPath& from, const OpenPath& to, const std::string& path,
                        const OnCopied& on_copied = {});

/// Makes the folder `name` in `parent`, with the attributes of `like`. It is made under another name first, so no rule
/// for local folders applies to it.
Result<void> make_folder_like(const OpenPath& like, const OpenPath& parent, const std::string& name, Keeping& keeping);
/// Does the same under its own name, as its owner would. So the rules apply, and an equal folder of another host is
/// the same one. After an interrupt it may lack its ACLs and extended attributes.
Result<void> make_folder_in_place(const OpenPath& like, const OpenPath& parent, const std::string& name,
                                  Keeping& keeping);

/// Links `name` in `to` to the file at `path` below `folder`, and returns whether that succeeded.
bool link_below(const OpenPath& folder, const std::string& path, const OpenPath& to, const std::string& name);
Result<std::string> link_target(const OpenPath& folder, const std::string& name);
/// Whether both have the same bytes, and the blocks of the copy are on disk. Its folder's sync covers the rest.
Result<bool> is_safe_copy(const OpenPath& original, const OpenPath& copy);
/// Waits until the names in the folder are on disk, if its file system can do that.
Result<void> sync_folder(const OpenPath& folder);
/// Returns the refusal "PATH WHY".
tl::unexpected<Error> stays(const std::string& path, const std::string& why);

}  // namespace kinfs::daemon
