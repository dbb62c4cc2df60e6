// Compares the originals of an import with the cluster's rows, and gives a roaming host the blocks of the cluster's
// files from them (daemon/host/seeding.h). That only saves traffic: the import compares the bytes afterwards, wherever
// they come from.
//
// It needs no mount, so it also sees the files that a mount without the right map of user numbers would refuse.
#pragma once

#include "daemon/cli/common/session.h"
#include "daemon/cli/import/import_owners.h"
#include "daemon/cli/import/import_plan.h"
#include "fs/merge/siblings.h"

namespace kinfs::daemon {

class ImportSeed {
 public:
  /// Without `stores`, it changes nothing.
  ImportSeed(Session session, bool stores) : session_(std::move(session)), stores_(stores) {}

  /// Waits until this host has the cluster's names, and compares by hashes. From now on, a roaming host gets no large
  /// files unasked. Prints its progress; returns an exit code.
  int compare(const OpenPath& originals, const std::string& socket, const std::string& volume);
  bool roams() const { return roams_; }
  std::uint64_t equal_bytes() const { return equal_bytes_; }
  bool has_equal_files() const { return !equal_owners_.users.empty(); }
  /// The owners of the equal files; if there are none, those of the files that have one path.
  const OwnerPairs& owners() const { return has_equal_files() ? equal_owners_ : other_owners_; }
  /// Returns the equal large files, so that a plan need not fetch them.
  EqualPairs equal_pairs(const OpenPath& mount) const;

  /// Stores each block of the cluster's file at `path` that the original has at the same place. The file then counts as
  /// in use. A call for one file at a time, just before its original goes, needs no room for a second copy of all.
  void seed(const OpenPath& originals, const std::string& path);
  /// Lets the other large files come.
  void finish();

 private:
  void compare_file(const OpenPath& originals, const std::string& path, const fs::View& view);
  void keep_deferring();

  Session session_;
  const bool stores_;
  bool roams_ = false, has_failed_ = false;
  std::int64_t defer_again_ms_ = 0;
  std::multimap<std::string, std::pair<fs::FileId, BlockTree>> unseeded_;  // by path
  std::vector<std::pair<std::string, ChangeStamp>> equal_;
  std::uint64_t equal_bytes_ = 0;
  OwnerPairs equal_owners_, other_owners_;
  FileCount count_{"reading your files"};
};

}  // namespace kinfs::daemon
