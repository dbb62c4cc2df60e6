#include "daemon/cli/setup/new_code.h"

#include <fmt/format.h>

#include <algorithm>

#include "daemon/base/meet_call.h"
#include "daemon/cli/common/process.h"
#include "daemon/cli/common/progress.h"
#include "daemon/cli/setup/admission.h"
#include "daemon/cli/setup/host_config.h"
#include "daemon/cli/setup/launcher.h"
#include "daemon/join/key_file.h"
#include "storage/base/whole_file.h"

namespace kinfs::daemon {
namespace {

Result<void> meet_inviter(Session& session, const cluster::Invitation& invitation) {
  constexpr std::int64_t kMeetInviterMs = 20'000;
  const MeetRequest request{invitation.host, invitation.address, invitation.public_key,
                            cluster::numeric_addresses(invitation.address)};
  Result<MeetResponse> answer;
  const bool has_ended = wait_until(kMeetInviterMs, [&] {
    answer = session.ask<MeetCall>(request);
    return !answer || answer->has_met;
  });
  if (has_ended) return answer.map([](const MeetResponse&) {});
  return fail(
      Errc::kUnavailable,
      fmt::format(
          "kinfsd has not met {} at {}. Check the network, and that no disk is full; then run this again{}",
          printable(invitation.host), printable(invitation.address),
          invitation.dials.empty() ? "" : ". If that host has never heard of this one, get a code without --dial"));
}

/// The data directory has the members. The configuration says whom to ask for them if that is emptied.
Result<void> list_members(const Config& config, const std::string& file, const std::vector<Member>& others) {
  const auto text = with_members(read_small(file), others);
  if (auto parsed = parse_config(text, file, config.name); !parsed) return pass(std::move(parsed));
  return write_whole_file(absolute_path(file), text, 0644);
}

}  // namespace

bool lists_inviter(const Config& config, const cluster::Invitation& invitation) {
  return std::ranges::count(config.members, invitation.public_key, &MemberConfig::public_key) != 0;
}

Result<void> take_new_code(const Config& config, const std::string& file, cluster::Invitation invitation) {
  auto session = Session::open(config.socket);
  const auto status = session ? session->status() : tl::unexpected(session.error());
  if (!status) return tl::unexpected(status.error());
  if (auto paused = pause_words(*status); !paused.empty()) return fail(Errc::kUnavailable, std::move(paused));
  // With --dial, the daemon has the port at which this command would wait. The other host dials its members anyway.
  if (!invitation.dials.empty()) return meet_inviter(*session, invitation);
  auto keys = read_key_file(config.key_file);
  if (!keys) return pass(std::move(keys));
  const auto limit = session->ask<FloorLimitCall>({});
  if (!limit) return tl::unexpected(limit.error());
  // A host that was shut out, or removed while it was off, learns that here.
  auto others = ask_to_admit(invitation,
                             {.member = member_of(*keys, config.name, config.address),
                              .roams = status->node.roaming,
                              .only_asks = true,
                              .floor_limit = Hlc{limit->clock}},
                             config.listen);
  if (!others) return pass(std::move(others));
  if (auto met = meet_inviter(*session, invitation); !met) return met;
  if (const auto listed = lists_inviter(config, invitation) ? Result<void>() : list_members(config, file, *others);
      !listed)
    complain(fmt::format("note: the configuration still names the earlier hosts: {}", listed.error().text));
  return {};
}

}  // namespace kinfs::daemon
