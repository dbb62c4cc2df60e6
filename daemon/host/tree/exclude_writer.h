// Adds the lines of fs/format/exclude_lines.h to a file info/exclude, and makes no conflict by that.
//
//  - Two hosts that add the lines put equal bytes, which are one version.
//  - The new version keeps Facts::content of the one before, as a change of attributes does. So an edit or a removal
//    that another host has made meanwhile replaces it, and the lines are added to that edit.
//  - A sibling that has nothing but the lines, or another version with them, is superseded.
//
// Threading: the thread of the node.
#pragma once

#include <functional>
#include <set>
#include <string>

#include "daemon/host/tree/exclude_search.h"
#include "fs/content/block_cache.h"
#include "fs/format/exclude_lines.h"
#include "fs/rows/row_client.h"

namespace kinfs::daemon {

class ExcludeWriter {
 public:
  ExcludeWriter(Client& client, fs::Env& env) : client_(client), env_(env) {}

  /// Changes the patterns of the siblings that git is to show.
  using Showing = std::function<Task<Result<Unit>>(std::set<std::string>* shown)>;
  /// Makes the file and its folder if they are missing. Asks `showing` only if the file has the general pattern
  /// already, which must not wait for it. Does nothing if the file is too large. Fails as `showing`, reads and puts do,
  /// and with kBusy if the row is no longer as in `file`.
  Task<Result<Unit>> add_lines(ExcludeFile file, Showing showing);
  void tick() { rows_.tick(); }

 private:
  Task<Result<Unit>> make_info(ExcludeFile* file);
  Task<Result<Unit>> make_file(ExcludeFile file);
  /// Puts `kept` with `text` as its bytes, in the place of `dots`.
  Task<Result<Unit>> rewrite(ExcludeFile file, fs::Shown kept, std::vector<Dot> dots, std::string text);
  Task<Result<Unit>> put(const ExcludeFile& file, const std::vector<Dot>& dots, Version version);

  Client& client_;
  fs::Env& env_;
  fs::RowClient rows_{client_, env_, kVolumeHome};
  fs::BlockCache blocks_{fs::kMostExcludeBytes};
};

}  // namespace kinfs::daemon
