// Has a daemon hand its history over (daemon/base/history_handover.h), and shows the progress.
#pragma once

#include <string>

#include "daemon/base/status.h"
#include "storage/base/result.h"
#include "storage/model/version.h"

namespace kinfs::daemon {

NodeId id_of_host(const Status::Host& host);

struct HandoverOptions {
  bool moves_blocks = false;  // see HandoverRequest
  bool may_drop = false;      // the user has agreed to lose versions
  std::string way_out;        // ends a refusal
  std::optional<Status::Host> roamer = {};  // its history is meant, since it is to roam
};
/// Returns words for what stays behind; none if nothing does. Without `may_drop`, it fails with kRefused instead.
Result<std::string> hand_history_over(const std::string& socket, const HandoverOptions& options);
/// Has the daemon adopt the history of `giver`, and names the versions that do not fit.
Result<void> take_history_of(const std::string& socket, const Status::Host& giver);

}  // namespace kinfs::daemon
