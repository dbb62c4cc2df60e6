#include "daemon/cli/history/instant.h"

#include <fmt/format.h>

#include "fs/past/instant.h"

namespace kinfs::daemon {
namespace {

fs::Instant instant_through(Session& session, std::uint64_t number) {
  const auto ask = [&session](std::string command, std::vector<std::string> arguments) {
    return session.client().admin(std::move(command), std::move(arguments));
  };
  return fs::Instant(ask, number);
}

void set_paused(const std::vector<std::string>& mounts, bool pauses) {
  settle::Request request;
  request.set_pauses(pauses);
  for (const auto& mount : mounts) (void)call_mount_at(mount, request);
}

}  // namespace

Result<std::uint64_t> take_instant(Session& session, const std::vector<std::string>& mounts) {
  auto instant = instant_through(session, 0);
  if (auto begun = session.call([&](Client&) { return instant.catch_up(); }); !begun) return pass(std::move(begun));
  for (const auto& host : instant.awaited()) {
    complain(fmt::format("note: this host is still catching up with {}, so the backup may lack its latest changes",
                         printable(host)));
  }
  set_paused(mounts, true);
  const auto frozen = session.call([&](Client&) { return instant.freeze(); });
  set_paused(mounts, false);
  if (!frozen) (void)end_instant(session, instant.number());
  return frozen.map([&](Unit) { return instant.number(); });
}

Result<void> end_instant(Session& session, std::uint64_t number) {
  auto instant = instant_through(session, number);
  return session.call([&](Client&) { return instant.end(); }).map([](Unit) {});
}

}  // namespace kinfs::daemon
