// kinfs join on a host that is a member already: it learns the key and the address of the host that has printed the
// code, and keeps all of its data. A laptop needs that if the hosts that it knows are gone.
#pragma once

#include <string>

#include "cluster/wire/invitation.h"
#include "daemon/base/config.h"

namespace kinfs::daemon {

/// Whether the configuration names the host that has printed the code.
bool lists_inviter(const Config& config, const cluster::Invitation& invitation);
/// Returns when the running daemon of `config`, which is read from `file`, has met that host, and knows it for good.
/// It is safe to repeat. Fails with kRefused if one of the two hosts refuses the other, and with kUnavailable if they
/// do not reach each other.
Result<void> take_new_code(const Config& config, const std::string& file, cluster::Invitation invitation);

}  // namespace kinfs::daemon
