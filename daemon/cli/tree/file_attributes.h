// Copies and compares the attributes of any kind of file: owner, mode, times, extended attributes and ACLs. The files
// may be open with O_PATH, as symbolic links, sockets and devices must be.
#pragma once

#include <sys/stat.h>

#include <map>

#include "daemon/cli/tree/open_path.h"
#include "storage/base/bytes.h"

namespace kinfs::daemon {

using FileStatus = struct stat;

/// The attributes that a copy must get.
enum class Keep : std::uint8_t {
  kAll,
  /// A user who may not give the copy away keeps it, without set-ID bits. A label (is_label()) may be left out.
  kWhatUserMay,
  /// Besides, anything that the target's file system cannot store is left out. Without its ACL, a copy gets a mode
  /// that lets no further user in.
  kWhatDiskCan,
};

/// Holds that choice for the copies of one command, and counts what they lack.
class Keeping {
 public:
  explicit Keeping(Keep keep) : keep_(keep) {}
  Keep keep() const { return keep_; }
  /// `what` is a phrase such as "the mode", and `path` is the original's.
  void leave_out(const std::string& what, const std::string& path);
  /// Prints one note for each thing that was left out, with the first file and the number of the others.
  void print_notes() const;

 private:
  Keep keep_;
  std::map<std::string, std::pair<std::string, std::uint64_t>> left_out_;
};

/// Whether an extended attribute belongs to a disk or a security module rather than to the file, as btrfs.compression
/// and security.selinux do.
bool is_label(std::string_view name);
Result<std::map<std::string, Bytes>> read_xattrs(const OpenPath& file);

/// Gives `to` the attributes of `from`.
Result<void> copy_attributes(const OpenPath& from, const OpenPath& to, Keeping& keeping);
/// Does the same with the status that `from` had before it was read, which changes the time of access.
Result<void> copy_attributes(const OpenPath& from, const FileStatus& st, const OpenPath& to, Keeping& keeping);

/// Names an attribute, such as "mode", that `copy` does not have as kWhatUserMay gives it; empty if there is none. The
/// time of access and labels do not count.
Result<std::string> differing_attribute(const OpenPath& original, const OpenPath& copy);
/// That function returns this only if nothing else differs.
inline constexpr const char* kDifferingTime = "time of modification";
/// Gives `to` the extended attributes "user.*" of `from` that it lacks. If there are any, an error in `allowed` is
/// returned instead.
Result<void> add_user_xattrs(const OpenPath& from, const OpenPath& to, const Result<void>& allowed);
/// Whether folder `to` lets nobody in whom `from` keeps out.
bool is_as_closed(const OpenPath& from, const OpenPath& to);
/// Fails with kRefused if files from folder `from` could reach more users in folder `to`.
Result<void> check_keeps_private(const OpenPath& from, const OpenPath& to);

}  // namespace kinfs::daemon
