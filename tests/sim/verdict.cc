#include "sim/verdict.h"

#include <fmt/format.h>

#include "daemon/host/host.h"

namespace kinfs::sim {

Result<daemon::Status> fresh_status(World& world, std::size_t host) {
  world.wake(host);
  world.run_until([&] { return !world.up(host) || world.node(host).knows_peers(); }, 5'000'000);
  if (!world.up(host)) return fail(Errc::kUnavailable, "the host does not run");
  world.input(host, [](daemon::Host& asked) { (void)asked.fresh_status(); });
  return world.daemon_of(host).status();
}

Result<void> check_verdict(World& world, std::size_t host, const std::vector<std::string>& words) {
  auto status = fresh_status(world, host);
  if (!status) return pass(std::move(status));
  std::string verdict = status->is_safe() ? "is safe" : "has";
  for (const auto& problem : status->problems)
    verdict +=
        fmt::format(" {}{}{}", daemon::name_of(problem.kind), problem.subject.empty() ? "" : ":", problem.subject);
  if (verdict == fmt::format("{}", fmt::join(words.begin() + 2, words.end(), " "))) return {};
  return fail(Errc::kInvalid, "it " + verdict);
}

}  // namespace kinfs::sim
