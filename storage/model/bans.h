// The hosts that are shut out: the form on disk and in messages. For the meaning see cluster/core/members/bans.h.
#pragma once

#include <map>
#include <set>

#include "storage/base/result.h"
#include "storage/model/version.h"

namespace kinfs {

struct Ban {
  /// The hosts that the cluster had at the ban. Any other host that a stolen one lets in is banned.
  std::set<NodeId> known;
  std::set<NodeId> heard;  // the hosts that have this ban on their disks
  bool is_theft = true;    // else only the key is refused: its changes, and the hosts that it let in, stay valid
  bool operator==(const Ban&) const = default;
};
using Bans = std::map<NodeId, Ban>;

/// Merges in any order, any number of times. A ban never ends, `heard` grows, and `known` shrinks: a second report of
/// one theft cannot vouch for a host that the thief has let in since the first. A theft replaces a removal, and
/// must be heard anew.
Bans merge(const Bans& a, const Bans& b);

/// Equal bans have equal bytes, and no bans have none.
Bytes encode_bans(const Bans& bans);
/// Fails with kCorrupt for bytes that encode_bans did not make.
Result<Bans> decode_bans(ByteView bytes);

}  // namespace kinfs
