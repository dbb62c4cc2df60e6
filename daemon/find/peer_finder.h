// Finds members whose addresses have changed, and tells the transport where to dial. See "Finding hosts" in
// man/internals/network.md.
//
// While all members answer and no address changes, it sends nothing.
//
// Threading: the loop's thread.
#pragma once

#include <optional>

#include "cluster/net/zmq_transport.h"
#include "daemon/base/config.h"
#include "daemon/base/meet_call.h"
#include "daemon/base/packed_call.h"
#include "daemon/find/address_book.h"
#include "daemon/find/beacon.h"
#include "daemon/find/last_seen.h"
#include "daemon/host/host.h"

namespace kinfs::daemon {

/// Takes the entries of the caller and of the members that it misses, and returns those that differ at the receiver.
struct AddressesCall : PackedCall<std::vector<AddressEntry>, std::vector<AddressEntry>> {
  static constexpr const char* kName = "addresses";
};

class PeerFinder : public Service {
 public:
  /// Reads the file `addresses` in the data directory. If that is missing or damaged, it begins without addresses.
  PeerFinder(cluster::EventLoop& loop, const Config& config, Host& host, cluster::ZmqTransport& transport,
             Platform& platform, std::function<bool()> is_paused);

  std::vector<Command> commands() override;
  /// Tells where and when other hosts were reached. After a crash, the times may be up to an hour too early.
  void report(Status& status) const override;
  void tick() override;
  std::int64_t tick_ms() const override { return 250; }
  void close() override;

 private:
  /// Pauses that double while nothing changes.
  struct Backoff {
    std::int64_t first_ms = 0, most_ms = 0;
    std::int64_t pause_ms = 0, next_ms = 0;
    void restart() { pause_ms = next_ms = 0; }
    /// If it returns true, the next pause has begun.
    bool is_due(std::int64_t now_ms);
  };
  struct Peer {
    Member member;
    bool is_up = false;
    bool is_told = false;  // this host's addresses, since these or the connection last changed
    cluster::ZmqTransport::Ends ends;
    std::vector<std::string> announced_from;  // the latest first
    std::vector<std::string> invited_from;    // by its last code
    Backoff waking{1000, 600'000};            // a peer may be heard for weeks, and take no connection
  };
  using Entries = std::vector<AddressEntry>;

  void look_at_peers();
  void look_at_ends(Peer& peer);
  void interfaces_changed();
  std::vector<cluster::InterfaceAddress> own_addresses() const;
  void tell_own_addresses();
  void announce();
  void heard(ByteView datagram, const std::string& from);
  void exchange();
  void call(NodeId node);
  void answer(const Call& call, const Entries& theirs, const Respond<AddressesCall>& respond);
  void take(const Entries& entries, NodeId from);
  Result<MeetResponse> meet(const MeetRequest& inviter);
  void tell_transport(NodeId node);
  Bytes content_to_store();
  void save();

  const Config& config_;
  Host& host_;
  cluster::ZmqTransport& transport_;
  Platform& platform_;
  const std::function<bool()> is_paused_;
  const std::string file_;
  const NodeId self_;
  Bytes own_key_;
  AddressBook book_;
  LastSeen last_seen_{{}, {}};
  std::map<NodeId, Peer> peers_;
  std::optional<cluster::InterfaceWatch> interfaces_;  // if the daemon listens at all addresses
  std::vector<cluster::InterfaceAddress> routed_;      // their shareable addresses, at the last change
  std::optional<Beacon> beacon_;
  Backoff announcing_{1000, 60'000}, asking_{2000, 600'000};
  std::size_t asked_ = 0;  // hosts are asked in turn
  std::int64_t reached_ms_ = 0, saved_reached_ms_ = 0, next_save_ms_ = 0;
  bool is_unsaved_ = false, is_saving_ = false;
};

}  // namespace kinfs::daemon
