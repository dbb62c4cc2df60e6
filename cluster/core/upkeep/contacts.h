// Knows what each other member may need of the blocks here, so that the rest can be erased while that member is away.
//
// A member needs a tree of blocks if it has a version that names the tree, or may make one. It learns of versions only
// while it is in contact with other members. So for each member this node keeps:
//  - the trees that the member named in its last inventory (inventory.h), and that were not live here;
//  - the trees that were live here at any time between that inventory and the member's departure;
//  - the blocks that the member sent shortly before, since their version may be still to come;
//  - after a power cut during the contact, the last blocks of any sender, for the same reason.
// A laptop that is away for a month therefore holds only what was live when it left, and no two laptops need to meet.
// No clocks of two hosts are compared.
//
// Each node keeps such a record of each member that it has met. If another member has taken a later inventory, this
// node leaves the absent one to it: that member names the trees in its own inventories.
//
// A fixed list of more hosts than copies begins its records with the first large file. It may serve only keys on a
// thousand hosts, and each inventory would then name them all.
//
// Threading: none.
#pragma once

#include <cstdint>
#include <map>
#include <optional>
#include <vector>

#include "cluster/core/effects/effects.h"

namespace kinfs::cluster {

class Contacts : Uses<Run, const Ring, OwnDisk, Effects> {
 public:
  explicit Contacts(Uses shared) : Uses(shared) {}
  /// Ends the contacts of the last run, and enters that into `meta`, the record of this start. `is_new`: the disk is.
  void start(NodeMeta& meta, bool is_new);
  void tick();
  /// `node` has sent a message with that clock. Call it before anything else is saved for the message.
  void heard(NodeId node, Hlc clock);
  /// `node` has sent a block that was put `age_ms` ago. Call it before the block is saved.
  void sent_block(NodeId node, std::uint64_t age_ms);
  /// Enters a complete inventory of `node`, and saves it together with `batch`. The inventory began at `began_at`, and
  /// at `clock` of `node`. `theirs` are the contacts of `node` at that time.
  void listed(NodeId node, std::uint64_t began_at, Hlc clock, const std::vector<ContactClocks>& theirs, Batch batch);

  bool are_kept() const { return book_.is_kept; }
  const std::map<NodeId, Contact>& all() const { return book_.members; }
  std::vector<ContactClocks> clocks() const;
  /// Whether this node's inventory of `theirs.node` is later than the contact that `theirs` describes.
  bool knows_better(const ContactClocks& theirs) const;
  /// Makes this node's record of `theirs.node` last as long as `theirs` would; listed() saves that. Returns false if it
  /// cannot, because the other host has a later inventory, or alone is still in contact.
  bool stand_for(const ContactClocks& theirs);
  /// The members for which `ref` must stay, beyond the time for which any reference stays. None for a live one.
  std::vector<NodeId> keepers_of(const TreeRef& ref) const;
  /// The members for which a block with that time (Store::put_block) must stay.
  std::vector<NodeId> senders_of(std::uint64_t put_at) const;

 private:
  void keep_all_for(NodeId node, Hlc clock);
  bool forget_former_members();
  struct Heard {
    Hlc clock;
    std::int64_t mono_ms = 0;
  };
  std::uint64_t next_departure();
  bool may_return(NodeId node) const;
  bool may_be_kept();
  void begin(Hlc clock, bool has_past);
  void save(std::uint64_t origin, Batch batch = {});

  ContactBook book_;
  bool has_large_files_ = false;  // this start has met a reference to one
  std::map<NodeId, Heard> heard_;
  std::map<NodeId, std::uint64_t> listed_at_;  // Contact::listed_at of this start; it outlives the record
};

}  // namespace kinfs::cluster
