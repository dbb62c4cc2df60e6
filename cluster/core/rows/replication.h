// The part that all writes share: sends a state to those that are to keep it, finds stand-ins for those that are down,
// and notices when W owners have it.
//
// Once a write is saved or sent, it may be carried out. From then on no answer says that nothing was done.
//
// Sloppy quorum (DeCandia et al. 2007, section 4.6): for a keeper that is suspected, or does not answer in time, the
// next healthy host of the preference list keeps the state with a hint. Where no host is left, the coordinator keeps
// the hint. A coordinator that keeps nothing of it stands in first, since its copy must reach an owner. Hints give
// durability and availability, never visibility: only owners count toward W. A write that too few owners confirmed is
// *degraded*.
//
// A full host (upkeep/room.h) is left out of the writes of blocks, and gets no hints. If the coordinator is full, an
// owner that has the block keeps the hints in its place.
//
// A roaming host (layout.h) is all the owners that a write of its own clients has. The others get it by the journal.
//
// An *exclusive* write goes to the other owners first, and each takes it only if it has nothing that the writer has not
// seen. The write stands once a majority has it, this node among them, or can have it. Only then it is saved here. So
// where an owner keeps it out, mostly no host has it.
#pragma once

#include <cstdint>
#include <functional>
#include <optional>
#include <utility>
#include <vector>

#include "cluster/core/leases/write_gate.h"
#include "cluster/core/network/network.h"
#include "cluster/core/rows/outbox.h"

namespace kinfs::cluster {

class Replication : Uses<Run, const Ring, const OwnDisk, Effects, Network> {
 public:
  struct Plan {
    std::uint64_t id = 0;
    std::vector<NodeId> preference;  // who is to keep the state, then the hosts that can stand in for them
    std::size_t keepers = 0;         // the number of those in `preference` who are to keep it
    OwnerQuorums quorums;            // one for each active layout
    bool self_keeps = false;         // this node is to keep it
    bool is_withheld = false;        // not even the holders of leases get a copy (withholding.h)
    bool sync = false;
    HeldBytes held;  // of `body`
    /// Builds the message for a target; `hint_for` is empty for keepers.
    std::function<Body(std::vector<NodeId> hint_for)> body;
    /// If it is set, it builds the message for owners instead. That may have patches, unless `is_whole`.
    std::function<Body(bool is_whole)> body_for_owner;
    /// Told to keepers without a vote, and no answer is waited for; nullopt: they are sent `body`, as the owners are.
    std::optional<Outbox::Entry> told;
    std::optional<ClientId> writer;      // of the rows
    std::optional<NodeId> forwarded_by;  // is sent the rows before the answer: it may be cut off right after that
    /// Saves hints for these keepers here, as `origin`. Null: this node has no room, and saves nothing. Then the write
    /// fails unless one of `needs_one_of` takes it, and the first of these is asked to keep `hints`.
    std::function<void(std::uint64_t origin, const std::vector<NodeId>&)> keep_hints;
    std::vector<NodeId> needs_one_of, hints;
    /// Called once, when W owners of each active layout have confirmed, or when no answer is awaited any more.
    std::function<void(std::uint64_t origin, bool degraded)> answer;
    /// Called instead of `answer` when the write failed.
    std::function<void(const Error&)> fail;

    // For an exclusive write alone:
    /// The answer of this node as a keeper; nullopt: it lacks rows.
    std::function<std::optional<WriteRowsReply>()> look_here;
    /// The write stands: saves the state here as `origin`, and calls confirmed_here(). Fails if that cannot be done.
    std::function<Result<void>(const Plan& plan, std::uint64_t origin)> stands;
    /// Other owners may have the state, and this node does not.
    std::function<void()> left_open;
    /// Called instead of `stands`, and ends the write: too many owners keep it out. `perhaps_put`: others have taken
    /// it.
    std::function<void(const std::vector<WriteRowsReply>& why, bool perhaps_put)> kept_out;
  };

  Replication(Uses shared, Outbox& outbox, WriteGate& gate) : Uses(shared), outbox_(outbox), gate_(gate) {}
  /// Returns a plan by the layouts that are active now. The caller adds the functions.
  Plan plan(std::uint64_t id, ItemKind kind, std::uint16_t partition, bool sync) const;
  /// Returns a plan by which the write goes to this node and its journal alone.
  Plan plan_alone(std::uint64_t id, bool sync) const;
  /// Returns the suspected keepers for which this node keeps the hints. The caller saves these with the state, in one
  /// batch.
  std::vector<NodeId> hinted_here(const std::vector<NodeId>& preference, std::size_t keepers) const;
  /// Sends the state (step 3 of put). The caller has saved it as origin `plan.id`, with the hints for hinted_here().
  /// When that save fails, nothing is sent, and `plan.fail` is called. An exclusive write is saved later (`stands`).
  void begin(Plan plan);
  /// This node has saved the state, and synced it if the plan says so.
  void confirmed_here(std::uint64_t id);
  std::size_t size() const { return under_way_.size(); }
  std::size_t unanswered() const { return under_way_.size() - answered_; }
  /// Whether a write with a lower id than `id` is under way.
  bool has_before(std::uint64_t id) const;

 private:
  struct UnderWay {
    Plan plan;
    OpenCalls pending;
    std::size_t next_stand_in = 0;  // index into preference
    bool stands_in = false;         // this node stands in for a keeper
    std::vector<NodeId> confirmed;  // keepers
    bool here = false;              // confirmed_here() was called
    /// Answers of owners that keep an exclusive write out; set until the write stands.
    std::optional<std::vector<WriteRowsReply>> against;
    std::uint64_t origin = 0;    // that saved the state here
    bool decided_alone = false;  // an exclusive write stands although too few owners could look
    bool perhaps_taken = false;  // an owner that gave no answer in time may have an exclusive write
    bool answered = false;
    std::uint64_t hint_round = 0;     // the round in which this node last kept a hint,
    std::uint64_t hint_origin = 0;    // and the origin that saved it
    std::uint32_t hint_syncs = 0;     // syncs of that origin
    std::uint32_t hints_syncing = 0;  // syncs of hints, of all rounds, that are not done
    bool hint_lost = false;           // a hint could not be saved: a keeper may never get the state
    std::size_t next_hinter = 0;      // index into `confirmed`, of the next one that is asked to keep Plan::hints
    std::optional<Error> failure;     // the last one of a host in Plan::needs_one_of
    std::optional<Error> no_room;     // for an exclusive write: here, and on each host that has answered since
  };
  void ask_keeper(UnderWay& op, NodeId keeper);
  /// `hint_for` is empty for a keeper, unless it is to keep Plan::hints.
  void ask(UnderWay& op, NodeId node, std::vector<NodeId> hint_for);
  void answered(std::uint64_t id, const std::vector<NodeId>& hint_for, const Outcome& got);
  void stand_in(UnderWay& op, std::vector<NodeId> keepers);
  void keep_hints(UnderWay& op, const std::vector<NodeId>& keepers);
  void hint_failed(std::uint64_t id);
  void settle(std::uint64_t id);
  void answer(const UnderWay& op, std::uint64_t origin, bool degraded);
  void decide(std::uint64_t id);
  void stand(std::uint64_t id);
  void cover_absent(UnderWay& op);
  void not_here(std::uint64_t id, const Error& error);

  Outbox& outbox_;
  WriteGate& gate_;
  std::unordered_map<std::uint64_t, UnderWay> under_way_;
  std::size_t answered_ = 0;  // entries of under_way_ whose asker has its answer
};

}  // namespace kinfs::cluster
