// Remembers which originals an import has brought into the mount, so that a later run leaves their copies alone.
//
// The record only keeps an original from being copied again. It never justifies a removal, so a lost or wrong record
// loses no file. It is a text file that grows by lines of "KIND KEY TIME MODE", and has no names of files.
#pragma once

#include <map>
#include <set>

#include "daemon/cli/common/session.h"
#include "daemon/cli/tree/file_attributes.h"

namespace kinfs::daemon {

class ImportRecord {
 public:
  using Key = Digest128;
  enum class Mark : char {
    kBegun = 'b',      // the copy is about to get a free name
    kCancelled = 'c',  // it has not got that name
    kMade = 'm',       // the mount has the file or folder
    kSetApart = 'a',   // see ImportPlan::set_apart
  };
  /// An original folder as it was at first. The removal of its files changes both.
  struct Folder {
    std::int64_t mtime_ns = 0;
    mode_t mode = 0;
  };

  /// Returns the key of an original at `path` below the top. A file gets a new one with another size, time, mode or
  /// owner. The time of change does not count, because the import itself alters it.
  static Key key_of(const std::string& path, const FileStatus& st);

  /// Reads the record of the import at `directory`, if there is one. With `writes`, marks are appended to it; without
  /// this call they stay in memory. Fails with kRefused if another user could have written it.
  /// `store` is from store_of(); the marks of copies in any other one do not count.
  Result<void> open(const std::string& directory, const Key& store, bool writes);
  /// Names the volume in the store of the daemon with this status. A new host or a new disk gets another name.
  static Key store_of(const Status& status, const std::string& volume);
  bool empty() const { return begun_.empty() && made_.empty(); }

  /// Whether the mount has had a copy for certain. `is_present`: it has something under the name now.
  bool has_arrived(const Key& key, bool is_present) const;
  /// Whether that holds for the original `name` at `path` and all below it, although the mount lacks the name.
  bool has_all_arrived(const OpenPath& from, const std::string& name, const std::string& path) const;
  bool is_set_apart(const Key& key) const { return apart_.contains(key); }
  /// Returns null unless the import has made the folder, or is about to.
  const Folder* folder(const Key& key) const;

  Result<void> mark(Mark mark, const std::string& path, const FileStatus& st);
  /// A digest of the original's attributes that its key does not cover, as last marked; else 0.
  std::int64_t attributes(const Key& key) const;
  Result<void> mark_attributes(const Key& key, std::int64_t digest);
  /// Returns when the marks are on disk.
  Result<void> sync();
  /// Does the same, and notes that all copies so far are on disk. Until then, kMade holds only while the mount's
  /// process lives, because a power cut may keep the mark and lose the copy.
  Result<void> commit();

 private:
  void take(char kind, const Key& key, const Folder& folder);
  Result<void> append(char kind, const Key& key, const Folder& folder);

  std::string path_;
  Descriptor file_;
  Key store_{}, mount_{};
  std::set<Key> begun_, made_, apart_;
  std::map<Key, Folder> folders_;
  std::map<Key, std::int64_t> attributes_;
  std::vector<Key> uncommitted_;  // of `made_`
};

}  // namespace kinfs::daemon
