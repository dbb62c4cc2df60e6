// Rows and versions: the state that a replica keeps for one key, and the merge of two replicas' states.
//
// A row is a set of live versions and one causal context: everything that the row has ever seen. The context holds
// two interval sets (see interval_set.h): dots by node, and events by client. A put names the versions that it
// supersedes by leaving them out of the state that it sends (see `superseding`). No other version is removed.
//
// A dotted version vector set (Almeida et al. 2014, "Scalable and Accurate Causality Tracking for Eventually
// Consistent Stores") would not do: its compact form discards per-node prefixes, but discarding one sibling must
// not discard another one by the same node. The rule here is that of the optimized OR-set (Bieniusa et al. 2012).
//
// Invariants:
//  - every live version's dot and event are covered by the row's context;
//  - versions are sorted by (dot, digest) and unique;
//  - merge is commutative, associative and idempotent (tests/storage/model/version_property_test.cc holds it
//    against a twin that keeps whole histories).
#pragma once

#include <compare>
#include <cstdint>
#include <optional>
#include <string>
#include <vector>

#include "storage/base/bytes.h"
#include "storage/base/interval_set.h"

namespace kinfs {

enum class NodeId : std::uint64_t {};    // first 8 bytes of SHA-256 of the node's public key
enum class ClientId : std::uint64_t {};  // one mount, or one daemon acting for its command line

/// Returns the 16 hexadecimal digits by which users and logs name a host.
std::string id_in_hex(NodeId node);

/// Hybrid logical clock (Kulkarni et al. 2014): milliseconds since 1970 << 16 | logical counter.
struct Hlc {
  std::uint64_t value = 0;
  auto operator<=>(const Hlc&) const = default;
  std::int64_t physical_ms() const { return static_cast<std::int64_t>(value >> 16); }
  static Hlc from_ms(std::int64_t ms) { return {static_cast<std::uint64_t>(ms) << 16}; }
};

/// One write by one node. The counter is node-wide and never used twice, whatever happens to the node.
struct Dot {
  /// Added to the counter of an *undated* write, whose clock may be below a floor. No floor applies to
  /// it until it has got a date (dot_dates.h). The mark is in the dot because contexts keep dots for good.
  static constexpr std::uint64_t kFirstUndated = kMaxSequenceNumber / 2;

  NodeId node{};
  std::uint64_t counter = 0;  // 0: not assigned yet
  auto operator<=>(const Dot&) const = default;
};

/// One intention of one client. A retry carries the same id and is the same event. Within one client events
/// are ordered by (boot, sequence), and a client has at most one event in flight for one row.
struct EventId {
  ClientId client{};
  std::uint64_t boot = 0;  // greater after each start of the client
  std::uint64_t sequence = 0;
  auto operator<=>(const EventId&) const = default;
};

struct Ancestor {
  EventId event;
  Hlc hlc;
  Bytes root;  // digest of the content, as the file layer defines it
  bool operator==(const Ancestor&) const = default;
};

inline constexpr std::size_t kMaxLineage = 16;
inline constexpr std::size_t kMaxFactsBytes = 64 << 10;

/// Content stored in blocks: a hash tree whose root, nodes and leaves are all blocks. A node is the concatenation
/// of its children's hashes: a hole is all zeros, and holes at the end are left out.
struct BlockTree {
  static constexpr std::uint64_t kFanOut = 256;
  static constexpr std::uint64_t kLeafBytes = 256 << 10;  // of content, below one leaf
  static constexpr std::uint8_t kMostLevels = 8;

  Bytes file_id;           // as in the keys of its blocks
  std::uint8_t level = 0;  // of the root; 0: the root is a leaf
  Digest256 root{};
  auto operator<=>(const BlockTree&) const = default;
};

struct Version {
  Dot dot;
  EventId event;
  Hlc hlc;
  std::int64_t time_ns = 0;       // writer's wall clock, for people
  std::string host;               // writer's host name
  bool tombstone = false;         // a marker: the key was removed; `value` may say how
  std::vector<Ancestor> lineage;  // only read (fs/format/lineage.h); newest first, at most kMaxLineage
  Bytes value;
  std::optional<BlockTree> tree = {};  // the blocks that `value` refers to: they are kept while the version lives
  Bytes facts = {};                   // at most kMaxFactsBytes; only fs/format looks into them
  std::optional<Hlc> name_made = {};  // set if the version changes no name: when its name was made; 0: unknown

  /// Whether the version says anything of those before it.
  bool tells_past() const { return !lineage.empty() || !facts.empty(); }

  bool operator==(const Version&) const = default;
  /// Returns the digest of the canonical encoding of every field but the dot. Copies of one event have equal
  /// digests.
  Digest256 digest() const;
};

/// One start of one client: the sequence within which its events are numbered.
struct ClientBoot {
  ClientId client{};
  std::uint64_t boot = 0;
  auto operator<=>(const ClientBoot&) const = default;
};

class CausalContext {
 public:
  bool covers(const Dot& dot) const { return nodes_.covers(dot.node, dot.counter); }
  bool covers(const EventId& event) const { return clients_.covers({event.client, event.boot}, event.sequence); }
  /// Whether the row has seen `version`. The contexts of files take in each dot with its event, so a dot alone was used
  /// twice, by a replayed machine. If it counted, two saves could supersede each other. Tokens of keys have only dots.
  bool has_seen(const Version& version) const {
    return covers(version.event) || (version.facts.empty() && covers(version.dot));
  }
  /// Covers `dot`, and every counter of its node above `after`. The caller vouches that the counters between were
  /// given to other rows, or are covered already. `after` = counter - 1 vouches for nothing.
  void add(const Dot& dot, std::uint64_t after) { nodes_.add({dot.node, after, dot.counter}); }
  void add(const EventId& event, std::uint64_t after) {
    clients_.add({{event.client, event.boot}, after, event.sequence});
  }
  void add(const Dot& dot) { add(dot, dot.counter == 0 ? 0 : dot.counter - 1); }
  void add(const EventId& event) { add(event, event.sequence == 0 ? 0 : event.sequence - 1); }
  void add(const Interval<NodeId>& interval) { nodes_.add(interval); }
  void add(const Interval<ClientBoot>& interval) { clients_.add(interval); }
  /// Adds an interval in the order of nodes() and clients(); returns false if it does not lie behind all others.
  bool append(const Interval<NodeId>& interval) { return nodes_.append(interval); }
  bool append(const Interval<ClientBoot>& interval) { return clients_.append(interval); }
  void merge(const CausalContext& other) {
    nodes_.merge(other.nodes_);
    clients_.merge(other.clients_);
  }
  bool empty() const { return nodes_.empty() && clients_.empty(); }
  /// Returns the greatest counter seen of `node`, without the mark of undated dots; 0 if there is none.
  std::uint64_t counter_of(NodeId node) const;

  /// Returns less if `other` has seen everything that this context has, and more. Events are not compared: equal
  /// dots mean equal histories.
  std::partial_ordering compare(const CausalContext& other) const;
  bool operator==(const CausalContext&) const = default;

  // For the codec.
  const std::vector<Interval<NodeId>>& nodes() const { return nodes_.entries(); }
  const std::vector<Interval<ClientBoot>>& clients() const { return clients_.entries(); }

 private:
  IntervalSet<NodeId> nodes_;
  IntervalSet<ClientBoot> clients_;
};

struct Row {
  CausalContext context;
  std::vector<Version> versions;  // sorted by dot, then digest
  Hlc gone;                       // the greatest clock that the row has seen, if no version here has it; else 0

  bool empty() const { return versions.empty() && context.empty(); }
  /// Returns the greatest clock of any version that the row has, or had and still knows of.
  Hlc latest() const;
  /// Returns the least clock of the row's versions; latest() if it has none.
  Hlc oldest() const;
  /// Whether the row holds only the fact of a removal. Such a row can be dropped once no host can bring the removed
  /// versions back. A tombstone with a value says more, and is kept.
  bool is_grave() const;
  /// Whether a version is no tombstone.
  bool is_live() const;
  /// Whether a version refers to blocks.
  bool has_blocks() const;
  bool operator==(const Row&) const = default;

  const Version* find(const Dot& dot) const;
  bool has_event(const EventId& event) const;
  /// Returns a hash of context, dots and version digests: equal exactly if the states are.
  Digest128 fingerprint() const;
};

/// Returns the least state that has seen everything that both have seen. A version stays if both sides have it, or
/// if the other side has never seen it. If two versions have one dot and different digests (a broken disk, a cloned
/// node), both stay.
Row merge(const Row& a, const Row& b);

class DotDates;

/// Merges the states of two hosts with floors. A host has also seen every version with a clock at or below its
/// floor: if such a version is neither in its row nor in its context, it was removed there
/// (cluster/core/upkeep/reaper.h). For an undated version, the floor must also have reached its date in `dates`.
struct FlooredRow {
  const Row& row;
  Hlc floor;
};
Row merge(const FlooredRow& a, const FlooredRow& b, const DotDates& dates);

/// Returns `shown` as a writer sends it: the same context, without the versions whose dots are in `superseded`.
/// Merging this into any replica removes exactly those versions, wherever and whenever it arrives.
Row superseding(const Row& shown, const std::vector<Dot>& superseded);

/// Adds `version` to `row` under `dot`. Covers dot and event, and the numbers before them down to `dot_after` and
/// `event_after` (see CausalContext::add). The caller makes sure that the dot is new.
void add_version(Row& row, Version version, const Dot& dot, std::uint64_t dot_after, std::uint64_t event_after);
/// Does the same, but vouches for no earlier number.
void add_version(Row& row, Version version, const Dot& dot);

/// Whether two versions with one dot have different digests. Such a clash is reported, never resolved by guessing.
bool has_dot_clash(const Row& row);

}  // namespace kinfs
