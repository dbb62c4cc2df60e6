// Keeps the contents of all files at and below the pinned paths on a roaming host, except at evicted paths below them.
//
// It works in passes. A pass walks the pinned directories in the own store, tells the node which files it must not
// evict, and asks for their missing blocks, which the node then keeps. A large file or a directory that is saved in one
// of these directories calls for another pass. Each pass first moves the pins to where their folders are now.
//
// Threading: the thread of the node.
#pragma once

#include <cstdint>
#include <functional>
#include <map>
#include <optional>
#include <set>
#include <string>
#include <utility>
#include <vector>

#include "daemon/host/tree/pins.h"
#include "daemon/host/tree/tree_fetcher.h"
#include "fs/merge/siblings.h"
#include "fs/rows/env.h"

namespace kinfs::daemon {

struct PinProgress {
  bool is_done = true;              // all pinned contents are here
  std::uint64_t passes = 0;         // that have ended with all they found here
  std::size_t files = 0;            // large ones, as the last pass found them
  std::size_t files_missing = 0;    // of these
  std::uint64_t bytes_to_come = 0;  // of these; an estimate
  std::optional<Error> obstacle;    // of the last pass
  std::set<std::string> not_found;  // pinned paths
};

class PinKeeper : public Service {
 public:
  using PinCall = std::function<void(std::optional<std::set<Bytes>>, std::uint64_t)>;  // Node::pin
  using PinMoreCall = std::function<void(const Bytes&)>;                               // Node::pin_more
  PinKeeper(NodeAccess& access, fs::Env& env, Pins& pins, Pins& evictions, PinCall pin, PinMoreCall pin_more)
      : access_(access),
        env_(env),
        pins_(pins),
        evictions_(evictions),
        pin_(std::move(pin)),
        pin_more_(std::move(pin_more)) {}
  /// Call it at the start, and when a pin was added or removed.
  void pins_changed();
  void saved(const Batch& batch) override;
  /// Does a few milliseconds of work.
  void tick() override;
  std::int64_t tick_ms() const override { return 10; }
  PinProgress progress() const;
  void report(Status& status) const override;
  /// Whether no pass is under way, so that ticks may be rare.
  bool idle() const override { return !pass_; }

 private:
  struct Pass {
    std::vector<std::pair<fs::DirectoryId, Bytes>> pages;  // to read, from that sort key on
    std::set<fs::DirectoryId> seen;
    std::set<Bytes> watched;  // replaces watched_ at the end of the walk
    std::size_t rows = 0;
    bool is_walked = false;
    std::int64_t walked_ms = 0;
    std::map<BlockTree, std::uint64_t> trees;  // with their bytes
    std::set<fs::NamePlace> evicted;           // see FolderTrail::target()
    std::optional<Error> obstacle;
  };

  void begin();
  const Bytes& watch(const fs::DirectoryId& directory);
  bool find(const std::string& path);
  void take(const fs::Shown& shown);
  void walk();
  void end_walk();
  void fetched(const BlockTree& tree, const Result<void>& outcome);

  NodeAccess& access_;
  fs::Env& env_;
  Pins& pins_;
  Pins& evictions_;
  const PinCall pin_;
  const PinMoreCall pin_more_;
  TreeFetcher fetcher_{access_};
  std::uint64_t bytes_ = 0;  // of the pinned files
  bool is_due_ = false;  // a pass
  bool has_new_paths_ = false;
  std::int64_t next_ms_ = 0;
  std::optional<Pass> pass_;
  std::set<Bytes> watched_;               // partition keys of the directories on the pinned paths, and below them
  std::set<Bytes> saved_;                 // files that came into watched directories since the last pass began
  bool has_new_directory_ = false;        // likewise
  std::set<BlockTree> whole_;             // pinned, and here
  PinProgress progress_;
};

}  // namespace kinfs::daemon
