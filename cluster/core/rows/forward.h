// Puts that this node hands to an owner, since it does not own the partition, cannot read its copy of the row, or
// has a full disk.
//
// The put goes to the first healthy owner, and to the next one when that does not answer. Retrying is safe, since a
// request carries its events. An owner that did not answer may have done the put: from then on no error says that
// nothing was done.
//
// A keeper reads its own puts from its own replica, even if they were degraded. A full one may lack such a put,
// and so may a whole quorum. So its reads also ask the owner that has done the put (hosts_ahead()).
#pragma once

#include <cstdint>
#include <functional>
#include <map>
#include <set>
#include <unordered_map>
#include <vector>

#include "cluster/core/network/network.h"
#include "cluster/core/upkeep/anti_entropy.h"

namespace kinfs::cluster {

class Forwarder : Uses<Run, const Ring, Network> {
 public:
  /// `coordinate` is called when no owner is left to ask: then this node coordinates the put itself.
  Forwarder(Uses shared, const AntiEntropy& anti_entropy, std::function<void(const Asker&, PutRequest)> coordinate)
      : Uses(shared), anti_entropy_(anti_entropy), coordinate_(std::move(coordinate)) {}
  void put(const Asker& asker, PutRequest request);
  std::size_t size() const { return under_way_.size(); }
  /// Returns the healthy owners that have done degraded puts while this host was full, and whose rows it has not taken
  /// since. It compares with all others when it has room again.
  std::vector<NodeId> hosts_ahead() const;

 private:
  struct UnderWay {
    Asker asker;
    PutRequest request;
    std::vector<NodeId> left;  // healthy owners that were not asked yet, best last
    OpenCalls asked;
    HeldBytes held;  // the request, here and in the transport's queues
  };
  void ask_next(std::uint64_t id);
  void answered(std::uint64_t id, const Response<ForwardReply>& got);

  const AntiEntropy& anti_entropy_;
  std::function<void(const Asker&, PutRequest)> coordinate_;
  std::unordered_map<std::uint64_t, UnderWay> under_way_;
  std::map<NodeId, std::int64_t> degraded_ms_;  // the time of the last degraded answer of each owner
};

/// Tells whether a forwarded request comes for the first time, so that each is carried out once at most. The network
/// may deliver one again after its sender has told a client that it was refused.
class ForwardsTaken {
 public:
  /// Notes the request. Keeps the last kWindow ids of each sender; an older id counts as seen, which is safe, since a
  /// request without an answer may or may not have been done.
  bool first_time(NodeId from, std::uint64_t id);

 private:
  static constexpr std::size_t kWindow = 4096;
  std::map<NodeId, std::set<std::uint64_t>> taken_;
};

}  // namespace kinfs::cluster
