// The folder .kinfs of a mount, without a kernel: gives numbers to the nodes of views.h, and reads them.
//
// The kernel keeps no name and no attributes of these nodes, so each user's lookups come here.
// Threading: inside the strand.
#pragma once

#include <functional>
#include <map>
#include <memory>

#include "fs/content/file_content.h"
#include "fs/files/calls.h"
#include "fs/past/access_check.h"
#include "fs/past/hidden_files.h"

namespace kinfs::fs {

/// Set in the node ids and handles of a PastTree, and in no others.
inline constexpr std::uint64_t kPastBit = std::uint64_t{1} << 63;

class BlockHolder;

/// The user who makes a call.
using Viewer = settle::User;

class PastTree {
 public:
  /// For `uid` and `gid` see PastViews. Handles begin after `last_handle`.
  PastTree(Client& client, Env& env, RowClient& rows, PastReader::Ask ask, std::uint32_t uid, std::uint32_t gid,
           std::uint64_t last_handle);

  PastReader& reader() { return reader_; }
  PastViews& views() { return views_; }
  RowClient& rows() { return rows_; }
  Env& env() { return env_; }
  /// Lets .kinfs show the hidden files in place of the history. Call it before any lookup.
  void show_hidden_files(const HiddenFiles::Terms& terms) { hidden_.emplace(client_, reader_.snapshots(), terms); }
  /// Keeps the blocks of open files from giving way to a write. `holder` must outlive the calls of open().
  void hold_through(BlockHolder& holder) { holder_ = &holder; }
  bool shows_hidden_files() const { return hidden_.has_value(); }

  /// Returns .kinfs itself, whose lookups are not counted.
  Found top() const;
  /// These fail with kNotFound for a node that the kernel cannot know.
  Result<const PastNode*> node(std::uint64_t number) const;
  Result<Attr> getattr(std::uint64_t number) const;
  Task<Result<Found>> lookup(std::uint64_t parent, std::string name, Viewer viewer);
  void forget(std::uint64_t number, std::uint64_t lookups);
  /// Fails with kAccess unless the rights of now let the user read the node. The kernel checks those of then.
  Task<Result<Unit>> check_reading(std::uint64_t number, Viewer viewer);
  /// Opens a file or a folder. Also fails with kAccess if `executes` would give the program rights: it may have been
  /// replaced because of a flaw.
  Task<Result<std::uint64_t>> open(std::uint64_t number, Viewer viewer, bool executes);
  Task<Result<Bytes>> read(std::uint64_t handle, std::uint64_t offset, std::size_t size);
  /// See Filesystem::seek.
  Task<Result<std::optional<std::uint64_t>>> seek(std::uint64_t handle, std::uint64_t from, bool data);
  /// Returns some names after `cookie`, without attributes; none at the end.
  Task<Result<std::vector<Listed>>> list(std::uint64_t handle, std::uint64_t cookie);
  void release(std::uint64_t handle) { handles_.erase(handle); }

 private:
  struct Known {
    PastNode node;
    std::uint64_t lookups = 0;
  };
  struct Handle {
    std::uint64_t number = 0;
    Viewer viewer;
    std::shared_ptr<FileContent> content;
    std::vector<Listed> names;
    std::shared_ptr<const BlockTree> hold;
  };
  Result<std::shared_ptr<Handle>> handle_of(std::uint64_t handle) const;
  Task<Result<PastNodes>> visible(std::uint64_t parent, std::string name, Viewer viewer, std::int64_t least_ns);

  Client& client_;
  Env& env_;
  RowClient& rows_;
  PastReader reader_;
  PastViews views_;
  std::optional<HiddenFiles> hidden_;
  BlockHolder* holder_ = nullptr;
  BlockCache blocks_;
  std::map<std::uint64_t, Known> nodes_;
  std::map<std::uint64_t, std::shared_ptr<Handle>> handles_;
  std::uint64_t last_handle_;
};

}  // namespace kinfs::fs
