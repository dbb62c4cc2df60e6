// Asks each member that is present which trees of blocks it needs, so that this node can do without the member later
// (contacts.h).
//
// An inventory goes through the member's references, page by page. Nearly all of them are live, and equal to those
// here; one digest stands for these. The member names the others: trees that its programs may have open, and trees that
// it keeps for third members. Each named tree that is not live here gets a reference (TreeRef::kept_for), which the
// next inventory drops again. A member passes on only what was named to it first-hand, so no tree is kept in a circle.
//
// Each question also has the sum of the rows of files here. A member with the same sum gives a *short* answer, which
// leaves out its settled files (tree_refs.h): their trees are in its rows, and so were live here during the inventory.
//
// In a large cluster, nearly each member would name each tree for each absent one. There a node makes no reference for
// a need that its own record covers, and roaming hosts, which own no blocks, are not told the needs of third members.
//
// An inventory is taken when a member comes, and later only while something here is kept for it. It follows a sweep
// (tree_refs.h), which has noticed all versions that have gone until then.
//
// Threading: none.
#pragma once

#include <cstdint>
#include <map>
#include <optional>
#include <set>
#include <vector>

#include "cluster/core/network/network.h"
#include "cluster/core/upkeep/contacts.h"
#include "cluster/core/upkeep/tree_refs.h"

namespace kinfs::cluster {

class Inventory : Uses<Run, const Ring, const OwnDisk, Network> {
 public:
  Inventory(Uses shared, Contacts& contacts, TreeRefs& refs) : Uses(shared), contacts_(contacts), refs_(refs) {}
  /// Call it after TreeRefs::tick.
  void tick();
  /// Answers the question of another node.
  void list_needs(const Message& message, const ListNeeds& question);

 private:
  /// One inventory under way.
  struct Walk {
    std::uint64_t began_at = 0;  // age of this node
    std::uint32_t stamp = 0;     // Pong::needs_stamp at that time
    ListNeeds question;
    OpenCalls asked;
    Hlc clock;                            // of the first answer
    std::vector<ContactClocks> contacts;  // in the first answer
    std::int64_t needs = 0;               // in all answers
    std::set<Need> named;                 // and not live here
    std::vector<TreeRef> kept;            // references here that this inventory replaces
  };
  struct Member {
    std::optional<Walk> walk;
    std::optional<std::uint32_t> stamp;  // Walk::stamp of the last complete inventory; none: none since it came
    std::int64_t next_ms = 0;
  };
  /// The references here in the range of one answer.
  struct OwnPage {
    Digest128 live{};
    std::set<Need> live_trees;  // without a member
    std::vector<TreeRef> kept;  // see Walk
    std::map<Need, std::vector<NodeId>> keepers;  // for whom each tree stays by this node's own record
  };

  bool is_due(NodeId node, const Member& member) const;
  void ask(NodeId node, Walk& walk);
  void answered(const Response<ListNeedsReply>& got);
  Result<OwnPage> read_own(NodeId node, const Walk& walk, const ListNeedsReply& reply) const;
  void take_needs(Walk& walk, const ListNeedsReply& reply, const OwnPage& own);
  void finish(NodeId node, Member& member);
  void give_up(Member& member) const;
  std::vector<NodeId> needers_of(const TreeRef& ref) const;

  Contacts& contacts_;
  TreeRefs& refs_;
  std::map<NodeId, Member> members_;  // that are present
  std::uint64_t sweeps_ = 0;          // TreeRefs::sweeps in the last tick
};

}  // namespace kinfs::cluster
