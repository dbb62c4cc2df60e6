// Checks that a data directory belongs to kinfs, has the right version, and is free. See rocks_store.h.
#pragma once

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

/// A locked data directory. The lock ends with the object.
class DataDirectory {
 public:
  /// Locks the directory and checks its format. A foreign directory stays as it was, to the byte. A directory of an
  /// older format, down to `oldest_format`, gets the new format at commit(). A later one, up to `newest_format`, stays.
  static Result<DataDirectory> claim(const std::string& path, int format_version, int oldest_format, int newest_format);

  /// Whether the directory is new and commit() has not been called: the contents are incomplete, and may be made
  /// anew.
  bool fresh() const { return fresh_; }
  /// Marks the contents as complete, on disk. Call it before writing anything that an older format does not have.
  Result<void> commit();
  /// Gives the directory at least that format, on disk. Releases that do not know it refuse the directory from then on.
  Result<void> raise_format(int version);
  const std::string& path() const { return path_; }

 private:
  DataDirectory(std::string path, int version, int oldest, int newest)
      : path_(std::move(path)), version_(version), oldest_(oldest), newest_(newest) {}
  Result<void> lock();
  Result<void> check_format();

  std::string path_;
  int version_, oldest_, newest_;
  Descriptor lock_;
  bool fresh_ = false, older_ = false;
};

/// Whether the file system of `folder` is known to have no holes, so that erased blocks keep their space. Writes a
/// temporary file there, or in the nearest folder above that exists.
bool lacks_holes(const std::string& folder);

}  // namespace kinfs
