// Copies a tree of files. Each command that does so derives from TreeCopy, and overrides the steps where it differs.
//
// Invariants:
//  - A copy gets its name when it is whole, and replaces nothing. So a second run continues the first.
//  - No symbolic link is followed, and no other file system is entered.
//  - A name that fails is reported once, and later passes skip it. The other names go on.
//  - Memory grows with the failures and the files that have several names, and not with the tree.
#pragma once

#include <functional>
#include <map>
#include <set>
#include <tuple>

#include "daemon/cli/tree/file_copy.h"

namespace kinfs::daemon {

/// An original of any kind, and the place of its copy.
struct CopyItem {
  const OpenPath& from;
  std::string name;
  FileStatus st;  // of the original, before it was read
  const OpenPath& to;
  std::string new_name;

  std::string source() const { return from.path_of(name); }
  std::string target() const { return to.path_of(new_name); }
};

/// Changes when a file is written or replaced.
using FileStamp = std::tuple<ino_t, off_t, time_t, long>;
inline FileStamp stamp_of(const FileStatus& st) {
  return {st.st_ino, st.st_size, st.st_mtim.tv_sec, st.st_mtim.tv_nsec};
}

/// Whether the copy has the type of the original, and its bytes, link target or device. The bytes come from the file
/// system, and not from the kernel's cache; see also is_safe_copy(). Fails if one of the two cannot be read.
Result<bool> has_same_content(const CopyItem& item);
/// Whether the copy is a device, or a program with set-ID bits or capabilities. The original cannot tell, because
/// another host can change it at any time.
Result<bool> is_privileged_copy(const CopyItem& item);

class TreeCopy {
 public:
  /// All copies lie below `top`.
  TreeCopy(const OpenPath& top, Keep keep) : top_(top), keeping_(keep) {}
  TreeCopy(const TreeCopy&) = delete;
  virtual ~TreeCopy() = default;

  /// Copies a file, or a folder with its contents. Failures below a folder are only reported.
  virtual Result<void> copy(const CopyItem& item);
  /// Copies the contents of `from` into `to`. With `sets_times`, `to` then gets the times of `from`.
  virtual Result<void> fill(const OpenPath& from, const OpenPath& to, bool sets_times);

  /// Counts and prints the error, if there is one. An error that repeats the last one is only counted.
  void note(const Result<void>& done);
  std::size_t failures() const { return failures_; }
  /// The number of files, links and folders that copy() has made.
  std::size_t made() const { return made_; }
  Keeping& keeping() { return keeping_; }

 protected:
  using Step = std::function<Result<void>(const CopyItem&)>;
  using FolderStep = std::function<Result<void>(const OpenPath& from, const OpenPath& to)>;

  // Passes that verify or remove are made of the next two calls.
  /// Calls `step` for each name in `from`, and reports its failures. Fails if `from` cannot be listed.
  Result<void> each_name(const OpenPath& from, const OpenPath& to, const Step& step);
  /// Opens an original folder and its copy, and calls `step` with them.
  static Result<void> descend(const CopyItem& item, const FolderStep& step);
  /// Returns the path of a name in `to`, from the top on.
  std::string below(const OpenPath& to, const std::string& name) const;
  /// Returns that path for the copy of another name of the same file; null if there is none.
  const std::string* first_copy(const CopyItem& item) const;
  /// Call this before copies are removed or replaced.
  void forget_first_copies() { first_copies_.clear(); }

  /// Returns the name that `name` gets in `to`; empty to pass over it.
  virtual std::string name_for(const OpenPath& /*from*/, const std::string& name, const OpenPath& /*to*/) {
    return name;
  }
  /// Makes an empty folder under a free name.
  virtual Result<void> make_folder(const CopyItem& item);
  /// Makes any other file under a free name, if possible as a link to first_copy().
  virtual Result<void> make_file(const CopyItem& item);
  /// Deals with a name that is taken, unless both are folders. Returns whether the file there is a copy of the
  /// original, so that further names may become links to it.
  virtual Result<bool> meet(const CopyItem& item, const FileStatus& present) = 0;
  /// Only copies of one group become links to each other. It is asked for files with several names.
  virtual int link_group(const CopyItem& /*item*/) const { return 0; }
  /// Whether the failure of a name needs no report.
  virtual bool excuses(const OpenPath& /*from*/, const std::string& /*name*/, const Error& /*error*/) const {
    return false;
  }
  /// Hears up to which offset the current file is copied.
  virtual void copied(off_t /*offset*/) {}

 private:
  const OpenPath& top_;
  Keeping keeping_;
  std::map<FileStamp, std::map<int, std::string>> first_copies_;  // by original and link group
  std::set<std::string> failed_;                                  // paths of originals
  std::string last_error_;
  std::size_t failures_ = 0, made_ = 0;
};

}  // namespace kinfs::daemon
