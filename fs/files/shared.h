// The objects that the parts of the file layer share: one set for each mount.
#pragma once

#include <cstdint>
#include <map>
#include <set>
#include <vector>

#include "client/client.h"
#include "fs/content/block_cache.h"
#include "fs/files/calls.h"
#include "fs/files/inode_table.h"
#include "fs/files/second_tries.h"
#include "fs/rows/link_rows.h"
#include "fs/rows/row_client.h"

namespace kinfs::fs {

inline constexpr std::size_t kBlockCacheBytes = 64 << 20;
inline constexpr const char* kNoHandle = "opened through a process that has died since: open it again";

struct Shared {
  Shared(Client& client_, Env& env_, VolumeId volume_);

  /// Fails with kNotFound if the kernel does not know `node`.
  Result<Inode*> inode_of(std::uint64_t node);
  /// Fails with kNotDirectory if `node` is a file.
  Result<DirectoryId> directory_of(std::uint64_t node);
  /// Notes that the kernel may keep the name or the attributes of `inode` for `valid_ms`.
  void kernel_keeps(Inode& inode, std::uint32_t valid_ms) {
    inode.kept_until_ms = std::max(inode.kept_until_ms, env.mono_ms() + valid_ms);
    if (valid_ms > FreshnessRules::kKernelMs) inode.is_kept_long = true;
  }
  /// The file of `node` is gone. Returns it as the second try of `thread` has found it. If the call is a first try,
  /// returns null; the caller then fails with kNotFound.
  const SecondTries::Sighting* last_sighting(std::uint64_t node, std::uint32_t thread);
  /// Makes the kernel drop its pages of `node`: soon, and at the latest at the next open.
  void drop_pages(std::uint64_t node);
  /// Notes that the versions `dots` are gone from `row`. `saver`: the program that has renamed a file over them.
  void note_unlinked(const RowState& row, const std::vector<Dot>& dots, std::optional<Caller> saver = {});
  /// Notes that `from` is gone from `row`, and goes on as `now` under another name.
  void note_moved(const RowState& row, const Shown& from, const Entry& now);
  /// Notes that `entry`, if it is a pointer, is in no row. While an undoing is owed, it may still be in one.
  void give_back(const Entry& entry);
  StaleName name_of(const Inode& inode) const { return {inodes.node_of(inode.at.directory), inode.name}; }

  Client& client;
  Env& env;
  VolumeId volume;
  bool is_read_only = false;  // the kernel refuses changes, but passes locks on
  RowClient rows;
  BlockCache blocks{kBlockCacheBytes};
  std::size_t written_bytes = 0;  // of all open files: written and not sent
  InodeTable inodes;
  SecondTries second_tries{env};
  std::vector<std::uint64_t> stale_pages;  // nodes whose pages the kernel must drop
  std::vector<StaleName> stale_names;      // names that the kernel must look up anew
  std::multiset<RowId> restored_names;     // that Reviver is moving or removing; see Facts::is_restored
  std::map<DirectoryId, RowId> restored_folders;  // the names of those that restores work in, unknown to the kernel
  std::set<RowId> doubted_rows;  // with names that the kernel knows, and that may lead elsewhere; for Follower
  std::vector<std::pair<Unlinked, std::optional<Caller>>> unlinked;  // for Links; with the program that saves over them
  std::unordered_map<std::uint64_t, std::pair<RowId, Moment>> promised;  // by node: a name that Links has not put yet
};

}  // namespace kinfs::fs
