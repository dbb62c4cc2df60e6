// Reads a git repository in the host's own store, by paths. It follows no symbolic link, and runs no program.
//
// Threading: the thread of the node.
#pragma once

#include <string>
#include <vector>

#include "daemon/host/tree/row_index.h"
#include "fs/content/block_cache.h"
#include "fs/rows/row_state.h"

namespace kinfs::daemon {

class GitFolder {
 public:
  /// `own` has HEAD and the index, and `common` the refs and objects. They differ for a linked working tree. The
  /// references must outlive this object.
  GitFolder(const Reader& store, Client& client, fs::BlockCache& blocks, fs::DirectoryId own, fs::DirectoryId common)
      : store_(store), client_(client), blocks_(blocks), own_(own), common_(common) {}

  /// Returns the names of a row; for a hard link, those of its file. A damaged row counts as absent.
  fs::View view(const std::string& path) const;
  /// Returns the names of the rows in a folder, also those of removed files.
  std::vector<std::string> rows_in(const std::string& folder) const;

  /// Returns `length` bytes, or fewer at the end. Fails with kNotFound if there is no such regular file, and as reads
  /// of blocks do.
  Task<Result<Bytes>> read(const std::string& path, std::uint64_t offset, std::size_t length);
  /// Returns a whole file. Fails likewise, and with kRefused if it is too large for a daemon.
  Task<Result<Bytes>> read(fs::Entry file);
  /// Returns the hash of each version of a ref, or else the one in packed-refs; none if there is no such ref.
  Task<Result<std::vector<std::string>>> values_of(std::string ref);

 private:
  std::optional<fs::DirectoryId> folder_at(const std::string& path) const;
  fs::View view_in(const fs::DirectoryId& folder, const std::string& name) const;
  Task<Result<Bytes>> read_part(std::optional<fs::Entry> file, std::uint64_t offset, std::size_t length);

  const Reader& store_;
  Client& client_;
  fs::BlockCache& blocks_;
  fs::DirectoryId own_, common_;
};

}  // namespace kinfs::daemon
