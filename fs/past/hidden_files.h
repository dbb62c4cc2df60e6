// The files that a host stores and that its mounts do not show, as a tree for a backup. The history is not among them.
//
//   hosts/HOST/PATH    the own files of another host
//   shared/PATH        shared files that an own file or folder of this host covers
//   snapshots/PATH     each version that only snapshots have, once; its name has the time and the host of its save
//   missing/NAME       an empty folder for each snapshot that has not reached this host whole
//
// A folder exists only if something lies in it. All folders are private to the user of the mount, so no rights of other
// users are checked. The tree is read at the first call, and never changes: it is meant for an instant (instant.h).
//
// Threading: inside the strand.
#pragma once

#include <map>
#include <string>
#include <unordered_set>
#include <vector>

#include "fs/past/views.h"

namespace kinfs::fs {

inline constexpr const char* kOfOtherHostsFolder = "hosts";
inline constexpr const char* kCoveredFolder = "shared";
inline constexpr const char* kOfSnapshotsFolder = "snapshots";
inline constexpr const char* kMissingSnapshotsFolder = "missing";

class HiddenFiles {
 public:
  /// `top` is that of the volume. `uid` and `gid` are the stored numbers of the mount's user. If that user `owns_all`,
  /// each file is theirs and readable, since only root could read the files of others.
  struct Terms {
    DirectoryId top{};
    std::uint32_t uid = 0, gid = 0;
    bool owns_all = false;
  };
  HiddenFiles(Client& client, Snapshots& snapshots, Terms terms)
      : client_(client), snapshots_(snapshots), terms_(terms) {}

  /// As PastViews::children(). A folder has its path as PastNode::record.name. The first call reads all rows of the
  /// volume, and fails as a scan does.
  Task<Result<PastNodes>> children(PastNode parent, std::string name);

 private:
  struct File {
    DirectoryId directory{};
    Bytes record;  // a packed PastVersion, abridged; empty for a folder
    Bytes snapshot = {};
  };
  /// A directory, or the body of a linked file, that is still to be read.
  struct Unread {
    DirectoryId id{};
    std::string path;  // in the volume
    std::string root;  // the folder of this tree that gets its files; empty: mounts show them
    bool is_body = false;
  };
  struct Tree {
    std::map<std::string, std::map<std::string, File>> folders;  // by path, which is empty or begins with a slash
    std::unordered_set<std::uint64_t> versions;                  // that the backup has
    /// Also makes the folders above. A file whose name is taken gets another one.
    void add(const std::string& path, File file);
  };
  void take_row(const Unread& at, const std::string& name, const Row& row, Tree& tree, std::vector<Unread>& left) const;
  Task<Result<Unit>> read_live(Tree* tree);
  Task<Result<Unit>> read_snapshots(Tree* tree);
  PastNode node_of(const std::string& folder, const std::string& name, const File& file) const;

  Client& client_;
  Snapshots& snapshots_;
  const Terms terms_;
  std::optional<Tree> tree_;
};

}  // namespace kinfs::fs
