// Maps node ids to files and directories.
//
// A directory's number follows from its id. A file's number follows from the file's id where possible, and
// otherwise from its branch. Once the kernel knows a number, the number stays with the same line of versions,
// whatever else appears beside it or under its name: programs, handles and cached names hold on to the number. Two
// visible names never share a number.
//
// Invariants:
//  - an inode is in the table exactly while the kernel counts lookups for it (the root always is). Only forget()
//    removes an inode, so the table is as large as the kernel's own. A process that takes a mount over takes the
//    table along;
//  - a number is never given to another file while it is in the table. The inode of a removed or replaced file is
//    unbound: only its open handles still use it. A directory that is replaced by its local copy counts as the same;
//  - a directory that was removed through this mount gets another number if it comes back: the kernel makes no name in
//    the old inode any more.
//
// Threading: inside the strand. Pointers are valid until the next call of forget().
#pragma once

#include <cstdint>
#include <functional>
#include <optional>
#include <string>
#include <unordered_map>
#include <utility>
#include <vector>

#include "fs/format/entry.h"
#include "fs/rows/row_state.h"

namespace kinfs::fs {

/// The file or directory behind a node, and where this mount last saw it.
struct Place {
  FileType type = FileType::kRegular;
  Digest128 id{};    // of the directory or the file
  RowId at;          // the row that holds it
  std::string name;  // the name under which the row showed it: the row's own, or a sibling's
  EventId event{};   // of files: the latest version that the node stood for
};

/// The attributes of a file or directory, as the kernel was told them last.
struct ToldAttributes {
  std::uint32_t mode = 0, uid = 0, gid = 0;
  std::uint64_t size = 0;
  std::int64_t mtime_ns = 0;
};

struct Inode : Place {
  std::uint64_t node = 0;
  bool bound = true;
  std::uint64_t lookups = 0;
  std::uint64_t told = 0;  // a running number of the answers to lookups: the greatest is the latest; 0: absent since
  EventId cached{};        // the version of the bytes that the kernel may hold; zero: it may keep none
  EventId sized{};         // the version of the size that the kernel may hold; zero: unknown
  std::uint64_t transferred_bytes = 0;  // read and written since the kernel last dropped the pages; see UseReporter
  ToldAttributes attributes;
  std::optional<std::pair<std::uint32_t, FileId>> reached_by;  // of a linked file: thread and link of the last lookup
  Moment listed;  // of a directory: the kernel's listing is no older; Moment{}: it must drop the listing
  std::int64_t kept_until_ms = 0;  // by the kernel: its name or its attributes
  bool is_kept_long = false;  // by the kernel, perhaps: its row was followed. That time stands still in a sleep

  // Of a directory, for PathCheck. 0: unknown, or never.
  std::uint64_t rights = 0;            // Attr::rights, as the kernel got them last
  std::int64_t rights_changed_ms = 0;  // when it got other ones than before
  std::int64_t named_ms = 0;           // when it got the name last

  bool directory() const { return type == FileType::kDirectory; }
};

/// A node that may stand for one of the names of a row.
struct Standing {
  std::uint64_t node = 0;
  FileId file{};
  EventId event{};
  EventId pending{};  // of a put with an unknown outcome
  std::string name;
};

/// Returns the node for each name of `state`; 0 where there is none. A node stays with its version. If that version
/// is gone, the node moves to one that was made from it; among several, to the one with the same name.
std::vector<std::uint64_t> match(const RowState& state, const std::vector<Standing>& standing);

class InodeTable {
 public:
  InodeTable();
  /// Makes kRootNode the top of another volume than home. Call it before anything else.
  void set_top(const DirectoryId& top);
  /// Calls `changed` with each directory that the kernel gets to know, or that has moved; and with null once the kernel
  /// has forgotten it.
  void watch_directories(std::function<void(std::uint64_t node, const Place* place)> changed) {
    directory_changed_ = std::move(changed);
  }

  /// Returns the number of a directory, whether the directory is in the table or not.
  std::uint64_t node_of(const DirectoryId& directory) const;
  /// Returns the first number from `first` on that `taken` does not report as taken.
  static std::uint64_t free_number(std::uint64_t first, const std::function<bool(std::uint64_t)>& taken);

  /// Adds `node`, or moves it to `place`, and counts one more lookup.
  Inode& remember(std::uint64_t node, const Place& place);
  /// Moves `node` to `place` if it is in the table, without counting a lookup.
  void move(std::uint64_t node, const Place& place);
  /// Lets the node of a directory stand for another directory from now on.
  void rebind(std::uint64_t node, const Place& place);
  /// Notes that the file or directory of `node` is gone. The number stays taken until the kernel forgets it.
  void unbind(std::uint64_t node);
  Inode* find(std::uint64_t node);
  const Inode* find(std::uint64_t node) const;
  const std::unordered_map<std::uint64_t, Inode>& all() const { return inodes_; }  // by node
  /// Returns the bound inodes of files at row `at`.
  std::vector<const Inode*> files_at(const RowId& at) const;
  /// Returns the directory that row `at` held when last seen; nullopt if it held none.
  std::optional<DirectoryId> directory_at(const RowId& at) const;
  /// Returns the node of the file that the kernel got last for this name of row `at`; 0 if it got none.
  std::uint64_t told(const RowId& at, const std::string& name) const;
  /// Returns the file or directory that the kernel got last for this name of row `at`; null if the last answer was that
  /// there is none.
  const Inode* last_told(const RowId& at, const std::string& name) const;
  /// Notes that the kernel was told that this name of row `at` is not there.
  void told_absent(const RowId& at, const std::string& name);
  void forget(std::uint64_t node, std::uint64_t lookups);

  /// Returns the node id of the parent of `directory`: the root's for the root itself, and if the parent is
  /// unknown.
  std::uint64_t parent_of(const DirectoryId& directory) const;

 private:
  void index(const Inode& inode);
  void unindex(const Inode& inode);
  void forget_number(const Inode& inode);
  void tell(const Inode& inode, bool known) const;

  std::unordered_map<std::uint64_t, Inode> inodes_;
  std::unordered_multimap<std::size_t, std::uint64_t> rows_;                  // nodes by the hash of their row
  std::unordered_map<DirectoryId, std::uint64_t, DirectoryHash> renumbered_;  // that have not the number of their id
  std::uint64_t last_told_ = 0;
  std::function<void(std::uint64_t, const Place*)> directory_changed_;
  DirectoryId top_{};
};

}  // namespace kinfs::fs
