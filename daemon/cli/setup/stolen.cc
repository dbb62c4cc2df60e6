#include "daemon/cli/setup/stolen.h"

#include <fmt/format.h>
#include <fmt/ranges.h>

#include <algorithm>
#include <vector>

#include "daemon/cli/common/process.h"
#include "daemon/cli/common/thefts.h"

namespace kinfs::daemon {
namespace {

/// Returns the entry of that host in the status.
Json stolen_entry(const Json& status, const std::string& host) {
  for (const auto& entry : status.at("stolen")) {
    if (entry.at("name") == host || entry.at("id") == host) return entry;
  }
  return {};
}

/// Whether a member may confirm the ban in a moment.
bool may_confirm_soon(const Json& status, const Json& stolen) {
  constexpr int kStartS = 3;  // until then a host that was not seen may still answer
  const auto names = names_in(stolen, "not_heard");
  return std::any_of(status.at("hosts").begin(), status.at("hosts").end(), [&](const Json& host) {
    const bool is_near = host.at("state") == "up" || !host.at("reached_by").empty() ||
                         (host.at("state") == "unseen" && status.at("uptime_s").get<int>() < kStartS);
    return is_near && std::find(names.begin(), names.end(), host.at("name").get<std::string>()) != names.end();
  });
}

int report_theft(const Json& status, const Json& stolen) {
  const auto name = stolen.at("name").get<std::string>();
  const auto gaps = gaps_of(stolen);
  fmt::print("{} is shut out {}: its keys are refused, and its connections are closed.\n", name,
             gaps.empty() ? "on all hosts" : "on the hosts that have heard of the theft");
  fmt::print("The files that are on its disk stay readable to the thief: change the passwords and keys among them.\n");
  fmt::print(
      "Tokens that were created on it have ended. See `kinfs token list`, and revoke any that it knew or that you do "
      "not know.\n");
  if (status.at("cluster").at("by_invitation").get<bool>()) {
    fmt::print(
        "Each host withdraws its open invitations when it hears of the theft. The other hosts replace the copies that "
        "{} had; `kinfs status` shows the progress.\n",
        name);
  } else {
    fmt::print("The configuration lists the hosts of this cluster, so {} still counts as a host that is down.\n", name);
  }
  for (const auto& host : names_in(stolen, "let_in")) {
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
  auto status = session->admin("status");
  if (!status) return give_up(status.error());
  if (!status->contains("stolen")) {
    return give_up({Errc::kUnsupported,
                    "the kinfsd of this host is of an older release, which cannot shut a host out: update kinfs and "
                    "restart kinfsd, or run this command on another member"});
  }
  const auto banned = session->change_member({host, cluster::ChangeMemberRequest::Change::kBan, false, 1, ""});
  if (!banned) return give_up(banned.error());
  try {
    wait_until(kConfirmMs, [&] {
      status = session->admin("status");
      return !status || !may_confirm_soon(*status, stolen_entry(*status, host));
    });
    return status ? report_theft(*status, stolen_entry(*status, host)) : give_up(status.error());
  } catch (const Json::exception& e) {
    return give_up_unreadable(e);
  }
}

}  // namespace kinfs::daemon
