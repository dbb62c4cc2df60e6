#include "daemon/host/status/clone_report.h"

#include <fmt/format.h>

#include "daemon/base/status.h"

namespace kinfs::daemon {

std::vector<Command> CloneReport::commands() {
  const auto dismiss = [this](const Arguments&) -> Result<Bytes> {
    node_.dismiss_clones();
    return Bytes("{}");
  };
  return {{"dismiss-clones", Access::kAdmins, answer_with(dismiss)}};
}

void CloneReport::report(Status& status) const {
  for (const auto host : node_.cloned()) {
    const auto name = node_.name_of(host);
    status.problems.push_back(
        {Problem::Kind::kClone, name,
         fmt::format("two machines use the key of {}{}, so each misses changes, and removed files free no space", name,
                     host == node_.self() ? " (this is one of them)" : ""),
         "run `kinfs invite` on another host, then `kinfs new-key CODE --name NAME` and `kinfs sync` on the machine "
         "that is the copy; it keeps its files. If one of the two is gone for good, run `kinfs status "
         "--dismiss-clones`"});
  }
}

}  // namespace kinfs::daemon
