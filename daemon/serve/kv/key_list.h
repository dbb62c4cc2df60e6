// Lists the keys of a volume, in the order of the ring:
//
//   keys VOLUME TYPE PREFIX PARTITION [AFTER]   {keys[], partition, after}
//
// Keys in the answer are in base64. `partition` and `after` are the arguments for the next page; `after` may be absent,
// and `partition` is absent on the last page.
//
// Threading: the loop's thread.
#pragma once

#include "daemon/host/peer_calls.h"
#include "daemon/serve/kv/node_calls.h"

namespace kinfs::daemon {

inline constexpr std::string_view kKeysCommand = "keys";

/// Returns a page from this host's store. Fails with kUnavailable if that lacks rows of the first partition.
Result<std::string> list_own_keys(NodeAccess& access, const std::vector<std::string>& arguments);
/// The same, but asks the owners in that case.
Task<Result<std::string>> list_keys(NodeAccess& access, PeerCalls& peers, cluster::AdminRequest command);

}  // namespace kinfs::daemon
