// The socket of the feed of names (daemon/host/name_feed.h). The daemon sends on it unasked: a request that waits for
// changes would have to be renewed, and so would wake a host at rest.
//
// Threading: the loop's thread.
#pragma once

#include <map>
#include <string>

#include "cluster/net/event_loop.h"
#include "daemon/host/name_feed.h"
#include "storage/base/descriptor.h"

namespace kinfs::daemon {

class FeedServer : public Service {
 public:
  /// Listens beside `socket`, which this daemon must own already. If that fails, it logs why, and does nothing.
  FeedServer(cluster::EventLoop& loop, NameFeed& feed, const std::string& socket);
  ~FeedServer() override;
  FeedServer(const FeedServer&) = delete;
  FeedServer& operator=(const FeedServer&) = delete;

  void tick() override;

 private:
  void accept();
  void hear(int fd);
  bool send(int fd, const std::vector<fs::NameChange>& changes);

  cluster::EventLoop& loop_;
  NameFeed& feed_;
  const std::string path_;
  Descriptor listener_;
  bool is_full_ = false;  // no descriptor was left for a mount
  std::map<int, Descriptor> mounts_;
};

}  // namespace kinfs::daemon
