// Answers the requests about the daemon itself: its status, the ring, counters, cuts, invitations, and events for
// the command line.
//
// Commands and their arguments (AdminRequest); every answer is one JSON object:
//   status                    Host::status(), as daemon/base/status_json.h writes it
//   public-status             the same without names of files; mounts pass it on to any user
//   ring                      {partitions, layout{number,hash}, hosts[{name,first,owned}]}
//   ring VOLUME HEX           the same with key{volume,partition,owners[]}; VOLUME is a number, HEX the partition key
//   counters                  {node{...}, transport{...}, clients_of_others{...}, daemon{...}}
//   cut NAME...               drops all traffic with exactly these hosts from now on; without a NAME, with none
//   line [NAME=NUMBER...]     the status, after Line::set
//   line-for-user [...]       the same for a user of a mount, with the public status; a near host refuses changes
//   others                    {public_key, secret_key, ready, hosts[{name, address, public_key}]}: lets a client of
//                             this host go on without this daemon, see cluster/net/introduction.h
//   ready                     {ready}: for clients of other hosts, see the same header
//   scrub                     {passes, done, blocks, rows, damaged, ...}: begins a pass over all rows and blocks
//   catch-up [SINCE]          {since, left[], obstacle{host,error}}: see Node::catch_up. SINCE is the `since` of the
//                             first answer; without it, now
//   invite SECONDS            {word, expires}: an invitation code, valid for so long
//   dial-guest ID ADDRESS     {}: see Reception::dial
//   invitations               {host, invitations[{id,issued,expires}]}: those by which a host can still join
//   withdraw ID|all           {host, withdrawn}: withdraws invitations, and says how many
//   identity ROW              {client, boot, sequence, previous, host, time_ms}: lends an event for one write by the
//                             command line, see IdentityPool; time_ms as Node::time_ms
//   identity-done CLIENT BOOT SEQUENCE [unused|anew]
//                             gives the event back: after the put; unused: without a put; anew: perhaps used
//
// Threading: the loop's thread.
#pragma once

#include <cstdint>
#include <functional>
#include <map>
#include <set>
#include <string>
#include <unordered_map>
#include <vector>

#include "cluster/core/node.h"
#include "cluster/net/zmq_transport.h"
#include "daemon/base/config.h"
#include "daemon/host/service.h"
#include "daemon/join/reception.h"
#include "daemon/serve/line.h"
#include "storage/disk/store.h"

namespace kinfs::daemon {

/// Lends events to runs of the command line. Each run writes one row, once.
///
/// A row's context, and a counter, remember every boot of every client that ever wrote them. So runs that follow
/// each other share one client and one boot, and the pool remembers, as a mount does, the last event on each row:
/// then all these runs take one interval in the context. Two runs at once get two clients. A run that never gives
/// its event back keeps its client until none of its requests can still be under way. The next run then begins a
/// new boot, because nobody knows whether the event was used. The pool is not on disk, and the daemon's disk may
/// have been replaced, so each start of the daemon lends clients of its own.
class IdentityPool {
 public:
  /// `run`: the name of this start of the daemon, used by no other start of any daemon (RunFile::name).
  explicit IdentityPool(Bytes run) : run_(std::move(run)) {}

  struct Lent {
    EventId event;
    std::uint64_t previous = 0;  // sequence of that client's last event on the row; 0: none in this boot
  };
  /// Lends an event for the row that the bytes `row` name. Fails with kBusy when kMaxSlots events are lent.
  Result<Lent> lend(ByteView row, std::int64_t mono_ms);
  enum class Use {
    kPut,
    kNone,     // the event was not used
    kUnknown,  // perhaps used, or the row does not know `previous`: the next run begins a new boot
  };
  /// Does nothing when the event is no longer lent.
  void give_back(const EventId& event, Use use);

  static constexpr std::uint32_t kMaxSlots = 1024;
  static constexpr std::int64_t kKeepMs = 120'000;  // longer than any command waits for its answer
  static constexpr std::size_t kMaxRows = 100'000;  // remembered for the first client, which nearly all runs use

 private:
  struct Slot {
    ClientId client{};
    std::uint64_t boot = 0;
    std::uint64_t sequence = 0;
    std::int64_t out_until_ms = 0;                             // 0: not lent
    std::uint64_t row = 0, previous = 0;                       // of the last event
    std::unordered_map<std::uint64_t, std::uint64_t> last_of;  // by a hash of the row; a collision costs a boot
  };
  Bytes run_;
  std::uint64_t started_ = 0;
  std::map<std::uint32_t, Slot> slots_;
};

/// The part of the daemon's sockets that Admin needs. Tests pass functions of their own.
struct CutSwitch {
  std::function<void(std::set<NodeId>)> set_cut;
  std::function<const std::set<NodeId>&()> cut;
  std::function<const cluster::TransportCounters&()> counters;
  std::function<const cluster::UnixServerCounters&()> client_counters;  // of other hosts
  std::function<const cluster::UnixServerCounters&()> own_client_counters;
  Line* line = nullptr;
};

class Admin : public Service {
 public:
  /// `reception` is null where the configuration lists the hosts.
  Admin(const Config& config, cluster::Node& node, CutSwitch transport, const cluster::KeyPair& keys, Bytes run,
        std::function<Status()> host_status, Reception::Invite invite, Reception* reception = nullptr);

  std::vector<Command> commands() override;
  /// Tells of the configuration, the data directory and the sockets.
  void report(Status& status) const override;

 private:
  std::string shown_status(bool with_paths) const;
  Result<std::string> set_line(const std::vector<std::string>& arguments);
  Result<std::string> ring(const std::vector<std::string>& arguments) const;
  Result<std::string> counters() const;
  Result<std::string> scrub();
  Result<std::string> catch_up(const std::vector<std::string>& arguments);
  Result<std::string> set_line_for_user(const std::vector<std::string>& arguments);
  Result<std::string> set_cut(const std::vector<std::string>& names);
  std::string others() const;
  Result<std::string> invite(const std::vector<std::string>& arguments);
  Result<std::string> dial_guest(const std::vector<std::string>& arguments);
  std::string invitations() const;
  Result<std::string> withdraw(const std::vector<std::string>& arguments);
  /// Whether other hosts can be reached, judged by their answers since start.
  struct Reach {
    bool reads = false;    // enough hosts answer for every read
    bool settled = false;  // every running host has had time to answer
  };
  Reach reach() const;
  Result<std::string> identity(const std::vector<std::string>& arguments);
  Result<std::string> identity_done(const std::vector<std::string>& arguments);
  std::string name_of(NodeId node) const { return node_.name_of(node); }

  const Config& config_;
  cluster::Node& node_;
  CutSwitch transport_;
  NodeId self_;
  cluster::KeyPair client_keys_;
  std::function<Status()> host_status_;
  Reception::Invite invite_;
  Reception* reception_;
  IdentityPool identities_;
  std::int64_t started_ms_;
};

}  // namespace kinfs::daemon
