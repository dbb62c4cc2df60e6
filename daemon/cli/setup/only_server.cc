#include "daemon/cli/setup/only_server.h"

#include <fmt/format.h>
#include <fmt/ranges.h>

#include <algorithm>
#include <vector>

#include "daemon/cli/common/conflict_search.h"
#include "daemon/cli/setup/handing_over.h"
#include "storage/base/instance.h"
#include "storage/base/printable.h"

namespace kinfs::daemon {

bool is_only_server(const Status& status, const std::string& host) {
  const auto shares = status.ring.value_or(Status::Ring()).hosts;
  const auto is_it = [&](const Status::Ring::Share& one) {
    return !one.roaming && (one.name == host || one.id == host);
  };
  // A host that was removed is listed until that change has ended, but owns nothing.
  const auto is_other_server = [&](const Status::Ring::Share& one) {
    return !one.roaming && one.owned != 0 && !is_it(one);
  };
  return std::ranges::any_of(shares, is_it) && std::ranges::none_of(shares, is_other_server);
}

void print_steps_to_new_server(const Status& status) {
  fmt::print(
      "The cluster has no server now. You can go on working; your changes wait on {0} for a new one:\n"
      "  1. On {0}, run `{1} invite --dial ADDRESS`, with the name or address of the new server.\n"
      "  2. On the new server, run `kinfs join CODE --mount DIR`. It gets the files from {0}.\n"
      "  3. On each other laptop, run `kinfs join CODE`, with a code from `kinfs invite` on the new server.\n"
      "     A laptop that is away can do that when it is back, and keeps its unsent work.\n"
      "If {0} has been away itself, the latest files appear when the other laptops are back.\n",
      status.node.name, of_instance("kinfs", " --share "));
}

void tell_of_absent_laptops(const Status& status) {
  std::vector<std::string> away;
  for (const auto& host : status.hosts) {
    if (host.roaming && !host.is_up()) away.push_back(printable(host.name));
  }
  if (away.empty()) return;
  fmt::print(
      "Not in reach now: {}. If a laptop knows no server any more, run `kinfs invite` on the server, and `kinfs join "
      "CODE` on the laptop. It keeps its files and its unsent work.\n",
      fmt::join(away, ", "));
}

void tell_of_daily_backup(const Status& status, const std::string& host) {
  const auto by_id =
      std::ranges::find(status.hosts, host, [](const Status::Host& one) { return id_in_hex(id_of_host(one)); });
  const auto& name = by_id != status.hosts.end() ? by_id->name : host;
  for (const auto& backup : status.backups) {
    if (!backup.daily || backup.host != name) continue;
    fmt::print("The daily backup of {} ends. Give another host its password, and run there: kinfs backup --daily {}\n",
               printable(name), backup.repository ? pasteable(*backup.repository) : "REPOSITORY");
  }
}

}  // namespace kinfs::daemon
