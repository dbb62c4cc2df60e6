// The hosts that are shut out because they were stolen: the form on disk and in messages. For the meaning see
// cluster/core/members/bans.h.
#pragma once

#include <map>
#include <set>

#include "storage/base/result.h"
#include "storage/model/version.h"

namespace kinfs {

struct Ban {
  /// The hosts that the cluster had when the theft was reported. Any other host that the banned one lets in is banned.
  std::set<NodeId> known;
  std::set<NodeId> heard;  // the hosts that have this ban on their disks
  bool operator==(const Ban&) const = default;
};
using Bans = std::map<NodeId, Ban>;

/// Merges in any order, any number of times. A ban never ends, `heard` grows, and `known` shrinks: a second report of
/// one theft cannot vouch for a host that the thief has let in since the first.
Bans merge(const Bans& a, const Bans& b);

/// Equal bans have equal bytes, and no bans have none.
Bytes encode_bans(const Bans& bans);
/// Fails with kCorrupt for bytes that encode_bans did not make.
Result<Bans> decode_bans(ByteView bytes);

}  // namespace kinfs
