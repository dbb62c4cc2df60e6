#include "daemon/cli/common/evictions.h"

#include <fmt/format.h>

#include "daemon/cli/common/process.h"
#include "daemon/cli/common/volume_lookup.h"

namespace kinfs::daemon {

std::string one_copy_warning(const Status& status) {
  std::vector<std::string> near, full;
  for (const auto& host : status.hosts) {
    if (!host.roaming) near.push_back(host.name);
    if (!host.roaming && host.full) full.push_back(host.name);
  }
  if (status.quorum.n >= 2 + full.size()) return {};
  const auto why = near.size() == 1      ? near.front() + " is the only near host"
                   : status.quorum.n < 2 ? "this cluster keeps each large file on one near host"
                                         : fmt::format("the disk of {} is full", fmt::join(full, " and "));
  return fmt::format("warning: {}, so an evicted file may have only one copy. `kinfs copies` counts them", why);
}

Result<void> evict_all_volumes(const std::string& socket) {
  constexpr std::int64_t kLearnsMs = 20'000;  // the volumes come from the other hosts
  auto session = Session::open(socket);
  if (!session) return pass(std::move(session));
  Result<void> done;
  const auto evict = [&](const std::string& volume) {
    if (done) done = session->admin("evict", {kinfs::fs::path_prefix_of(volume) + "/"}).map([](const Json&) {});
  };
  wait_until(kLearnsMs, [&] {
    const auto volumes = file_volumes(*session);
    done = volumes.map([](const auto&) {});
    if (volumes) std::ranges::for_each(*volumes, evict);
    return done.has_value();
  });
  if (!done) return fail(done.error().code, "--evict: " + done.error().text);
  fmt::print("large files come to this host when you use them; `kinfs pin` fetches a folder\n");
  return session->status().map([](const Status& status) {
    if (const auto warning = one_copy_warning(status); !warning.empty()) complain(warning);
  });
}

}  // namespace kinfs::daemon
