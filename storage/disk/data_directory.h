// Checks that a data directory belongs to kinfs, has the right version, and is free. See rocks_store.h.
#pragma once

#include <cstdint>
#include <string>

#include "storage/base/descriptor.h"
#include "storage/base/result.h"

namespace kinfs {

/// Advice for a person whose data directory is damaged.
inline constexpr const char* kBeginEmpty =
    "If the other hosts are well, move the directory away and start kinfsd again with the same configuration and "
    "key: it begins empty and takes back all that they have. Until then fewer copies exist, so keep the other "
    "hosts running; what only this host had is in the directory that was moved away";

/// A file in a data directory that is to begin a cluster by invitation. A directory that kinfs has not claimed yet
/// may hold only this file. kinfsd removes the file once the cluster exists on disk, so a directory that is emptied
/// later begins no second cluster.
inline constexpr const char* kFoundingFile = "founding";
/// Puts it into the directory `path`, which is there.
Result<void> allow_founding(const std::string& path);

/// Returns the entry of `path` that makes it another program's directory, which claim() would refuse; empty if
/// there is none, or no directory. Fails with kIo or kAccess if the directory cannot be read.
Result<std::string> foreign_entry(const std::string& path);

/// Returns the number in the file FORMAT of `directory`, and changes nothing. Fails with kFormat unless this
/// release opens that format.
Result<std::uint32_t> stored_format(const std::string& directory);

/// A locked data directory. The lock ends with the object.
class DataDirectory {
 public:
  /// Locks the directory and checks its format. A foreign directory stays as it was, to the byte. One of an earlier
  /// format has kFormatNumber on disk when this returns, so no earlier release opens what is written afterwards.
  static Result<DataDirectory> claim(const std::string& path);

  /// Whether the directory is new and commit() has not been called: the contents are incomplete, and may be made
  /// anew.
  bool fresh() const { return fresh_; }
  /// Marks the contents of a new directory as complete, on disk.
  Result<void> commit();
  const std::string& path() const { return path_; }

 private:
  explicit DataDirectory(std::string path) : path_(std::move(path)) {}
  Result<void> lock();
  Result<void> check_format();

  std::string path_;
  Descriptor lock_;
  bool fresh_ = false;
};

/// Whether the file system of `folder` is known to have no holes, so that erased blocks keep their space. Writes a
/// temporary file there, or in the nearest folder above that exists.
bool lacks_holes(const std::string& folder);

/// Whether the disk of the data directory at `path` refuses all writes.
bool is_on_read_only_disk(const std::string& path);
inline constexpr const char* kReadOnlyAdvice =
    "Linux makes a disk read-only after an error, which `dmesg` shows. Reboot, so that the disk is checked; if it is "
    "failing, see `kinfs help replace-disk`";

}  // namespace kinfs
