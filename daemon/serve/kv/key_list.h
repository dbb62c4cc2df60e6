// Lists the keys of a volume, in the order of the ring.
//
// Threading: the loop's thread.
#pragma once

#include "daemon/base/key_calls.h"
#include "daemon/host/peer_calls.h"
#include "daemon/serve/kv/node_calls.h"

namespace kinfs::daemon {

/// Returns a page from this host's store. Fails with kUnavailable if that lacks rows of the first partition.
Result<KeysCall::Response> list_own_keys(NodeAccess& access, const KeysCall::Request& request);
/// The same, but asks the owners in that case.
Task<Result<KeysCall::Response>> list_keys(NodeAccess& access, PeerCalls& peers, KeysCall::Request request);

}  // namespace kinfs::daemon
