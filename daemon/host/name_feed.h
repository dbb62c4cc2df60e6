// Tells the mounts of this host which names have changed in its store, for the programs that watch them
// (fs/watch/relay.h). It has a socket of its own, on which the daemon sends unasked: a request that waits for changes
// would have to be renewed, and so would wake a host at rest. No data depends on the feed.
//
// The changes of the last seconds are kept for a mount that connects anew.
//
// Threading: the thread of the loop.
#pragma once

#include <cstdint>
#include <deque>
#include <map>
#include <optional>
#include <string>
#include <vector>

#include "cluster/net/event_loop.h"
#include "fs/watch/descriptor.h"
#include "fs/watch/name_change.h"
#include "storage/disk/store.h"

namespace kinfs::daemon {

class NameFeed {
 public:
  /// Listens beside `socket`, which this daemon must own already. If that fails, it logs why, and does nothing.
  NameFeed(cluster::EventLoop& loop, const Reader& store, const std::string& socket);
  ~NameFeed();
  NameFeed(const NameFeed&) = delete;
  NameFeed& operator=(const NameFeed&) = delete;

  /// The store is about to take `batch`.
  void saving(const Batch& batch);
  /// Call it next, for each row that the batch puts.
  void note(const RowKey& key, const Row& before, const Row& row);
  /// The store has taken it.
  void saved();
  /// Whether the feed needs no timer.
  bool idle() const { return !has_news_; }

 private:
  struct Noted {
    fs::NameChange change;
    std::optional<ClientId> author;
    std::int64_t at_ms = 0;
  };
  struct Mount {
    fs::Descriptor socket;
    std::optional<ClientId> client = {};  // nullopt: it has not said hello yet
    std::uint64_t next = 0;               // the number of the next change to send
  };
  void accept();
  void hear(int fd);
  void tick();
  void send(Mount& mount);

  cluster::EventLoop& loop_;
  const Reader& store_;
  const std::string path_;
  fs::Descriptor listener_;
  bool is_full_ = false;                                  // no descriptor was left for a mount
  std::map<int, Mount> mounts_;                           // by descriptor
  std::int64_t left_ms_ = cluster::EventLoop::mono_ms();  // when a mount went last
  std::vector<Noted> saving_;
  std::deque<Noted> noted_;
  std::uint64_t first_ = 0;  // the number of the first of them
  bool has_news_ = false;
};

}  // namespace kinfs::daemon
