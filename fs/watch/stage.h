// Decides which calls replay a change, and shows the replayer (replayer.h) the tree as it was before that change. The
// kernel removes only a name that is there, and makes only one that is not.
//
// A name that is gone leads to a *prop*: a node that stands for no file. If a program watches the file itself, the name
// leads to the file's real node, so that the watch gets its event. The kernel may keep none of these answers, so no
// other program sees them. Nothing here puts a row.
//
// Threading: inside the strand.
#pragma once

#include <cstdint>
#include <optional>
#include <string>
#include <vector>

#include "fs/files/filesystem.h"
#include "fs/watch/change_queue.h"
#include "fs/watch/replayer.h"
#include "fs/watch/watched_nodes.h"

namespace kinfs::fs {

/// One call, and the state before it.
struct Scene {
  struct Name {
    std::uint64_t parent = 0;
    std::string name;
    std::uint64_t node = 0;  // 0: the name is absent
    bool is_looked_up = false;
  };
  ReplayOrder order;
  std::vector<Name> names = {};             // that the call makes, removes or moves
  std::vector<std::uint64_t> folders = {};  // on the way to them
  bool hides_known = false;                 // the kernel knows the new name already, and loses it for a moment
};

class Stage {
 public:
  explicit Stage(Filesystem& filesystem);

  /// Whether the kernel holds a watched node to which the change is news.
  bool concerns(const NameChange& change, const WatchedNodes& watched) const;
  /// Returns the number of directories from the top down to `id`.
  std::size_t depth_of(const DirectoryId& id) const;
  /// The present rows of a change; null for one that cannot be had.
  struct Rows {
    RowPtr at, to;
    bool is_empty = false;  // the directory that was removed
    bool is_open = false;   // a program is writing the file, and its close will be another change
  };
  /// Fetches these, so that a watcher finds the new state when it looks.
  static Task<Rows> fetch(Filesystem* filesystem, NameChange change);
  /// Returns the scenes for `change`. Leaves out an event that is no longer true, unless one in `later` will correct
  /// it.
  std::vector<Scene> plan(const NameChange& change, const Rows& rows, const WatchedNodes& watched,
                          const ChangeQueue& later);
  /// Sets the scene that the replayer sees from now on. An empty one shows the tree as it is.
  void show(Scene scene);

  // --- the requests of the replayer; nullopt: the file system answers as usual ---
  /// Node 0 means that the name is absent. Counts a lookup.
  std::optional<Attr> lookup(std::uint64_t parent, std::string_view name);
  std::optional<Attr> getattr(std::uint64_t node) const;
  /// Returns 0 if the scene has this call, which counts as done then; else an errno.
  int perform(ReplayOrder::Call call, std::uint64_t parent, std::string_view name);
  Attr new_prop(bool is_directory);
  static bool is_prop(std::uint64_t node);

 private:
  struct Spot;
  std::optional<Spot> find_spot(const RowId& at, const std::string& name, const RowPtr& row,
                                const WatchedNodes& watched) const;
  std::uint64_t node_that_goes(const Spot& from, const NameChange& change, bool is_real);
  std::vector<Scene> plan_arrival(const Spot& spot, const NameChange& change);
  std::vector<Scene> plan_move(const Spot& from, const Spot& to, const NameChange& change);
  std::optional<Attr> show_node(std::uint64_t node, std::uint64_t parent, std::string_view name);

  Filesystem& filesystem_;
  InodeTable& inodes_;
  Scene scene_;
  bool is_second_try_ = false;
  std::uint64_t props_;
};

}  // namespace kinfs::fs
