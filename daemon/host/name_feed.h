// Tells the mounts of this host which names have changed in its store, for the programs that watch them
// (fs/watch/relay.h). No data depends on the feed.
//
// The changes of the last seconds are kept for a mount that connects anew.
//
// Threading: the thread of the host.
#pragma once

#include <cstdint>
#include <deque>
#include <functional>
#include <map>
#include <optional>
#include <vector>

#include "daemon/host/service.h"
#include "fs/rows/env.h"
#include "fs/watch/name_change.h"

namespace kinfs::daemon {

class NameFeed : public Service {
 public:
  NameFeed(const Reader& store, fs::Env& env, fs::ReadingHost self = {})
      : store_(store), env_(env), self_(std::move(self)) {}

  /// Takes at most fs::kChangesOfPacket. Returns false if the mount has no room for them now; then call resume() later.
  using Send = std::function<bool(const std::vector<fs::NameChange>&)>;
  /// A mount has connected. No other connected mount has the number `mount`.
  void connect(int mount, Send send) { mounts_[mount] = {std::move(send)}; }
  /// Begins to send to a connected mount. Returns false if that has said hello before.
  bool follow(int mount, const fs::FeedHello& hello);
  void resume(int mount) { send(mounts_.at(mount)); }
  void disconnect(int mount);

  void saving(const Batch& batch) override;
  void changing(const RowKey& key, const Row& before, const Row& after) override;
  void saved(const Batch& batch) override;
  /// Sends the news. Both halves of a move are usually sent together.
  void tick() override;
  bool idle() const override { return !has_news_; }
  void close() override { tick(); }

 private:
  struct Noted {
    fs::NameChange change;
    std::optional<ClientId> author;
    std::int64_t at_ms = 0;
  };
  struct Mount {
    Send send;
    std::optional<ClientId> client = {};  // nullopt: it has not said hello yet
    std::uint64_t next = 0;               // the number of the next change to send
  };
  void send(Mount& mount);

  const Reader& store_;
  fs::Env& env_;
  fs::ReadingHost self_;
  std::map<int, Mount> mounts_;
  std::int64_t left_ms_ = env_.mono_ms();  // when a mount went last
  std::vector<Noted> saving_;
  std::deque<Noted> noted_;
  std::uint64_t first_ = 0;  // the number of the first of them
  bool has_news_ = false;
};

}  // namespace kinfs::daemon
