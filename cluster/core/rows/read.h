// Coordinates reads of a row or of a page of rows: Dynamo's four steps (DeCandia et al. 2007, section 4.5), and read
// repair (section 5), which here includes replicas that had nothing.
//
// Nearly all reads find all replicas alike, which saves twice:
//  - The question carries the digest of this node's data. A replica with the same data answers only that it is the
//  same.
//  - Only R replicas are asked, first those that answered fastest lately. The rest are asked when one is late, fails or
//    has other data, and in one of kAskAllOneIn reads anyway. So a replica that is behind is found sooner or later, and
//    a slow one can show that it has become faster. All are asked when anti-entropy is turned off.
//
// A row counts as absent only when R owners say so or, while this host is cut off, when its own replica does. Otherwise
// the answer is kUnavailable: never "no such file", never a short listing.
//
// A roaming host (layout.h) answers its clients from its own replica alone. So does a near host while it is current
// (leases/lease_holder.h).
//
// A host that joins has no replica until the change of members is done. It keeps what it reads, as owners do. For what
// is absent it goes by the host that admitted it, while that one answers, so that it can work while other hosts are
// away. Any other owner may be behind on what the new host has seen.
#pragma once

#include <cstdint>
#include <map>
#include <optional>
#include <unordered_map>
#include <variant>
#include <vector>

#include "cluster/core/base/reconcile.h"
#include "cluster/core/leases/lease_holder.h"
#include "cluster/core/network/network.h"
#include "cluster/core/rows/forward.h"
#include "cluster/core/upkeep/horizon.h"

namespace kinfs::cluster {

inline constexpr std::uint32_t kAskAllOneIn = 8;
// A replica counts as late after kLateMs at least, and after 1/kLateShare of the read's time at most.
inline constexpr std::int64_t kLateMs = 20;
inline constexpr std::int64_t kLateShare = 4;

class ReadCoordinator : Uses<Run, const Ring, OwnDisk, const Backlog, const GuardRows, Effects, Network> {
 public:
  ReadCoordinator(Uses shared, const Horizon& horizon, const LeaseHolder& leases, const Forwarder& forwarder)
      : Uses(shared), horizon_(horizon), leases_(leases), forwarder_(forwarder) {}
  void get(const Asker& asker, GetRequest request);
  void scan(const Asker& asker, ScanRequest request);
  /// Asks further replicas for the reads that are slow.
  void tick();
  std::size_t size() const { return under_way_.size(); }
  std::size_t unanswered() const { return under_way_.size() - answered_; }
  /// Whether an unanswered read goes by another layout than `layout`.
  bool goes_by_another(const LayoutId& layout) const;

 private:
  struct Found {
    NodeId node{};
    bool owner = false;  // counts for the quorum
    bool same = false;   // the same page as the first one found; `page` is empty
    RowPage page;
    PartitionStat stat;
    Hlc floor = {};
    bool lacks = false;  // the owner may have lost rows: its page is shown, and repaired from the others
  };
  struct UnderWay {
    Asker asker;
    std::variant<GetRequest, ScanRequest> request;
    std::vector<Found> found;
    OpenCalls pending;
    std::vector<NodeId> more;        // not asked yet
    std::vector<NodeId> ahead;       // are waited for beyond the quorum (Forwarder::hosts_ahead)
    std::optional<Digest128> known;  // of the page that was found first
    bool told = false;               // the questions carry `known`
    LayoutId layout;                 // in which the quorum is counted
    std::vector<NodeId> owners;      // in that layout
    std::vector<NodeId> keepers;     // and all that keep the rows
    bool keeps = false;              // this node keeps the rows by the latest layout, and has no vote in `layout`
    bool has_all = false;            // this node has all rows of the partition, as an owner or as another keeper
    std::uint32_t quorum = 0;
    std::int64_t asked_ms = 0;
    std::int64_t deadline_ms = 0;
    bool answered = false;
    HeldBytes held;  // of `found`
  };
  void begin(const Asker& asker, std::variant<GetRequest, ScanRequest> request);
  bool read_here(UnderWay& op, bool owner, bool alone);
  void choose(UnderWay& op, Shard shard, std::size_t others);
  void ask(std::uint64_t id, UnderWay& op, NodeId node);
  void ask_rest(std::uint64_t id, UnderWay& op);
  template <class T>
  void answered(std::uint64_t id, const Response<T>& got);
  void go_on_without(std::uint64_t id);
  void settle(std::uint64_t id);
  void answer(std::uint64_t id, UnderWay& op, bool degraded);
  bool has_replica(const UnderWay& op) const;
  void repair(const UnderWay& op, std::optional<NodeId> only);
  std::vector<FlooredPage> differing(const UnderWay& op) const;
  void took(NodeId node, std::int64_t ms);
  std::int64_t usual_ms(NodeId node) const;

  const Horizon& horizon_;
  const LeaseHolder& leases_;
  const Forwarder& forwarder_;
  std::unordered_map<std::uint64_t, UnderWay> under_way_;
  std::map<NodeId, std::int64_t> took_;  // average time of recent answers, in 1/8 ms
  std::size_t answered_ = 0;             // entries of under_way_ whose asker has its answer
};

}  // namespace kinfs::cluster
