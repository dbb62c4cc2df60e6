// Raises the format level (storage/model/format_level.h) when all programs of all members can read the next one.
//
// Each message says which level its sender's daemon reads, which one its mounts read too, and at which level the
// cluster is. A node remembers the last word of each member on disk, and passes the words on with gossip, so members
// never need to be on together. Any node that has a good word of all members raises the level. The others take it over
// from the first message, before they save the rows of that message.
//
// The level lies beside the layouts, and not in them. A cluster with a fixed list of hosts stores no layouts, and a new
// layout would make each write wait for two quorums until the last laptop has seen it.
//
// Threading: none.
#pragma once

#include <cstdint>
#include <map>
#include <optional>
#include <vector>

#include "cluster/core/core.h"

namespace kinfs::cluster {

class LevelKeeper {
 public:
  explicit LevelKeeper(Core& core) : core_(core) {}
  /// Takes over `meta`, the record of this start, and enters the level of a new cluster into it. `is_new`: the disk is
  /// new. Fails with kRefused if the disk is at a level that this daemon does not read.
  Result<void> start(NodeMeta& meta, bool is_new);
  /// Notes the levels in a message. Returns false if one of the two daemons cannot read the cluster's level. The
  /// message must then be dropped, so each side keeps its changes as during a cut.
  bool accepts(const Message& message);
  /// See Node::meet_client.
  void meet_client(FormatLevel reads);
  void tick();

  /// For gossip.
  const LevelWords& words() const { return words_; }
  LevelView view() const;

 private:
  std::vector<NodeId> members() const;
  std::optional<HostLevels> reads_of(NodeId member) const;
  FormatLevel common_level() const;
  bool take(NodeId member, const LevelWord& word);
  void announce();
  void save(FormatLevel level);

  Core& core_;
  LevelWords words_;                                   // of the other members
  std::map<FormatLevel, std::int64_t> older_clients_;  // mono_ms until which a mount of that level may be running
  FormatLevel elsewhere_ = {};  // the highest level that a member has named; this daemon may not read it
};

}  // namespace kinfs::cluster
