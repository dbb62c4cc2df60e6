// Talks to the host that has issued an invitation, for kinfs join and kinfs replace-disk.
#pragma once

#include <string>
#include <vector>

#include "cluster/net/guest.h"
#include "cluster/wire/key_pair.h"

namespace kinfs::daemon {

/// Reads a code as it was pasted; with "-", from standard input. Fails with kInvalid.
Result<cluster::Invitation> invitation_of(const std::string& word);
/// Returns the addresses of the host that invites, the one that is more likely to work first.
std::vector<std::string> addresses_of(const cluster::Invitation& invitation);
Member member_of(const cluster::KeyPair& keys, const std::string& name, const std::string& address);
/// Returns the other members, and leaves the address that has answered in `invitation`. Waits while the cluster is
/// busy. `listen` is node.listen of this host. Fails with kRefused or kUnavailable.
Result<std::vector<Member>> ask_to_admit(cluster::Invitation& invitation, const cluster::AdmitRequest& request,
                                         const std::string& listen);

}  // namespace kinfs::daemon
