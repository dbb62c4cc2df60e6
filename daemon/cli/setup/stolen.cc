#include "daemon/cli/setup/stolen.h"

#include <fmt/format.h>
#include <fmt/ranges.h>

#include <algorithm>
#include <vector>

#include "daemon/cli/common/process.h"
#include "daemon/cli/common/thefts.h"
#include "daemon/cli/setup/last_copies.h"
#include "daemon/cli/setup/only_server.h"

namespace kinfs::daemon {
namespace {

/// Returns the entry of that host in the status.
std::optional<Status::Stolen> stolen_entry(const Status& status, const std::string& host) {
  for (const auto& entry : status.stolen) {
    if (entry.name == host || entry.id == host) return entry;
  }
  return {};
}

/// Whether a member may confirm the ban in a moment.
bool may_confirm_soon(const Status& status, const Status::Stolen& stolen) {
  constexpr std::uint64_t kStartS = 3;  // until then a host that was not seen may still answer
  const auto& names = stolen.not_heard;
  return std::any_of(status.hosts.begin(), status.hosts.end(), [&](const Status::Host& host) {
    const bool is_near = host.is_up() || !host.reached_by.empty() ||
                         (host.state == Status::Host::State::kUnseen && status.uptime_s < kStartS);
    return is_near && std::find(names.begin(), names.end(), host.name) != names.end();
  });
}

int report_theft(const Status& status, const Status::Stolen& stolen) {
  const auto& name = stolen.name;
  const auto gaps = gaps_of(stolen);
  fmt::print("{} is shut out {}: its keys are refused, and its connections are closed.\n", name,
             gaps.empty() ? "on all hosts" : "on the hosts that have heard of the theft");
  fmt::print("The files that are on its disk stay readable to the thief: change the passwords and keys among them.\n");
  fmt::print(
      "Tokens that were created on it have ended. See `kinfs token list`, and revoke any that it knew or that you do "
      "not know.\n");
  if (status.cluster.by_invitation) {
    fmt::print(
        "Each host withdraws its open invitations when it hears of the theft. The other hosts replace the copies that "
        "{} had; `kinfs status` shows the progress.\n",
        name);
  } else {
    fmt::print("The configuration lists the hosts of this cluster, so {} still counts as a host that is down.\n", name);
  }
  for (const auto& host : stolen.let_in) {
    fmt::print("{0} joined by an invitation of {1}, and stays a member. If it is not yours: kinfs leave --stolen {0}\n",
               host, name);
  }
  (void)std::fflush(stdout);
  for (const auto& gap : gaps) complain(gap);
  return gaps.empty() ? kExitDone : kExitAttention;
}

}  // namespace

int shut_out(const std::string& socket, const std::string& host) {
  constexpr std::int64_t kConfirmMs = 15'000;
  auto session = Session::open(socket);
  if (!session) return give_up(session.error());
  auto status = session->status();
  if (!status) return give_up(status.error());
  const auto before = *status;
  const auto banned = session->change_member({host, cluster::ChangeMemberRequest::Change::kBan, false, 1, ""});
  if (!banned) return give_up(banned.error());
  std::optional<Status::Stolen> stolen;
  wait_until(kConfirmMs, [&] {
    status = session->status();
    stolen = status ? stolen_entry(*status, host) : std::nullopt;
    return !stolen || !may_confirm_soon(*status, *stolen);
  });
  if (!status) return give_up(status.error());
  if (!stolen) return give_up({Errc::kInternal, "kinfsd does not list that host as stolen; run this again"});
  const int code = report_theft(*status, *stolen);
  if (const auto loss = loss_words(socket, stolen->name, /*is_gone=*/true); !loss.empty()) complain(loss);
  if (before.cluster.by_invitation && is_only_server(before, host)) print_steps_to_new_server(before);
  tell_of_daily_backup(before, host);
  return code;
}

}  // namespace kinfs::daemon
