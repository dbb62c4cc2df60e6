#include "fs/files/shared.h"

#include <utility>

namespace kinfs::fs {

Result<Inode*> Shared::inode_of(std::uint64_t node) {
  auto* inode = inodes.find(node);
  if (inode == nullptr) return fail(Errc::kNotFound, "the file is no longer there");
  return inode;
}

Result<DirectoryId> Shared::directory_of(std::uint64_t node) {
  auto inode = inode_of(node);
  if (!inode) return pass(std::move(inode));
  if (!(*inode)->directory()) return fail(Errc::kNotDirectory, (*inode)->name + " is no directory");
  return DirectoryId((*inode)->id);
}

}  // namespace kinfs::fs
