#include "daemon/cli/setup/other_hosts.h"

#include "daemon/cli/common/instances.h"
#include "daemon/cli/people/register.h"

namespace kinfs::daemon {

OtherHosts hosts_of_all_shares() {
  OtherHosts out;
  for (const auto& share : instances()) {
    auto session = Session::open(share.socket);
    const auto status = session.and_then([](Session& open) { return open.status(); });
    if (!status) {
      out.unasked.push_back(share.name);
      continue;
    }
    auto known = read_register(*session).value_or(Register());
    const auto add = [&](const std::string& name, const std::string& id, const Status::Stolen* ban) {
      const auto is_listed = [&](const HostInShare& one) { return one.id == id; };
      if (id != status->node.id && std::ranges::none_of(out.all, is_listed))
        out.all.push_back(
            {share.name, name, id, known.hosts[id].machine, ban != nullptr, ban != nullptr && ban->is_theft});
    };
    for (const auto& one : status->stolen) add(one.name, one.id, &one);
    for (const auto& one : status->ring.value_or(Status::Ring()).hosts) add(one.name, one.id, nullptr);
  }
  return out;
}

}  // namespace kinfs::daemon
