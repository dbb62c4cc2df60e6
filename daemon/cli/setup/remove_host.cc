#include "daemon/cli/setup/remove_host.h"

#include <fmt/format.h>
#include <fmt/ranges.h>

#include <algorithm>
#include <map>
#include <set>
#include <vector>

#include "daemon/cli/common/conflict_search.h"
#include "daemon/cli/common/instances.h"
#include "daemon/cli/common/process.h"
#include "daemon/cli/common/progress.h"
#include "daemon/cli/common/session.h"
#include "daemon/cli/common/thefts.h"
#include "daemon/cli/setup/handing_over.h"
#include "daemon/cli/setup/last_copies.h"
#include "daemon/cli/setup/only_server.h"
#include "daemon/cli/setup/other_hosts.h"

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

int report_ban(const Status& status, const Status::Stolen& stolen, bool was_near) {
  const auto& name = stolen.name;
  const auto gaps = gaps_of(stolen);
  fmt::print("{} is shut out {}: its keys are refused, and its connections are closed.\n", name,
             gaps.empty() ? "on all hosts" : "on the hosts that have heard of it");
  fmt::print(
      "{}\n",
      stolen.is_theft
          ? "The files that are on its disk stay readable to the thief: change the passwords and keys among them."
          : "Its files and its unsent work stay on its disk; see `A host that was removed` in kinfs-howto(7).");
  fmt::print(
      "Tokens that were created on it {}. See `kinfs token list`, and revoke any that its user should not keep.\n",
      stolen.ends_tokens ? "have ended" : "stay valid");
  if (!status.cluster.by_invitation) {
    fmt::print("The configuration lists the hosts of this cluster, so {} still counts as a host that is down.\n", name);
  } else if (stolen.is_theft) {
    fmt::print(
        "Each host withdraws its open invitations when it hears of this.{}\n",
        was_near
            ? fmt::format(" The other hosts replace the copies that {} had; `kinfs status` shows the progress.", name)
            : "");
  }
  // A server has invited all others.
  for (const auto& host : stolen.is_theft || !was_near ? stolen.let_in : Status::Names()) {
    fmt::print("{0} joined by an invitation of {1}, and stays a member. To shut it out too: kinfs remove-host {0}\n",
               host, name);
  }
  (void)std::fflush(stdout);
  for (const auto& gap : gaps) complain(gap);
  const auto is_gap = [](const Problem& one) {
    return one.kind == Problem::Kind::kBanUnheard || one.kind == Problem::Kind::kBanUnenforced;
  };
  return !gaps.empty() && std::ranges::any_of(status.problems, is_gap) ? kExitAttention : kExitDone;
}

bool is_near_host(const Status& status, const std::string& host) {
  return std::ranges::any_of(status.ring.value_or(Status::Ring()).hosts, [&](const Status::Ring::Share& one) {
    return (one.name == host || one.id == host) && !one.roaming && one.owned != 0;
  });
}

/// Returns the shares in which the command is to shut the host out, each with what to call it there.
Result<std::map<std::string, std::string>> shares_of_host(const ShutOutOptions& options, const OtherHosts& hosts) {
  std::map<std::string, std::string> out;
  std::set<std::string> machines;
  for (const auto& one : hosts.all) {
    if ((one.name != options.host && one.id != options.host) ||
        (!options.has_no_share && one.share != own_instance_name()))
      continue;
    out[one.share] = options.host;
    machines.insert(one.machine);
  }
  if (options.has_no_share && !hosts.unasked.empty()) {
    return fail(Errc::kInvalid,
                fmt::format("the share {} does not answer, and may have another host of that name; add {}",
                            hosts.unasked.front(), instance_options()));
  }
  if (out.empty() && !options.has_no_share) out[own_instance_name()] = options.host;  // perhaps a former member
  if (out.empty()) {
    return fail(Errc::kNotFound, fmt::format("no share that answers has a member called {}; for a former one, add {}",
                                             printable(options.host), instance_options()));
  }
  if (out.size() > 1 && (machines.size() > 1 || machines.contains(""))) {
    std::vector<std::string> choices;
    choices.reserve(out.size());
    for (const auto& [share, host] : out) choices.push_back("--share " + share);
    return fail(Errc::kInvalid,
                fmt::format("several shares have a host called {}, which may be different machines; add {}",
                            printable(options.host), fmt::join(choices, " or ")));
  }
  for (const auto& one : hosts.all) {
    if (options.is_theft && machines.size() == 1 && !one.machine.empty() && machines.contains(one.machine) &&
        !one.is_stolen)
      out.try_emplace(one.share, one.id);
  }
  return out;
}

/// Names the shares in which that machine may still be a member. Returns whether there are any.
bool tell_of_other_shares(const ShutOutOptions& options, const OtherHosts& hosts,
                          const std::map<std::string, std::string>& done) {
  const auto* command = options.is_theft ? "remove-host --stolen" : "remove-host";
  const auto is_done = [&done](const HostInShare& one) {
    return done.contains(one.share) && (done.at(one.share) == one.name || done.at(one.share) == one.id);
  };
  std::set<std::string> machines;
  for (const auto& one : hosts.all) {
    if (is_done(one)) machines.insert(one.machine);
  }
  bool has_any = false;
  for (const auto& one : hosts.all) {
    const bool is_same = !one.machine.empty() && machines.contains(one.machine);
    const bool may_be_same = one.name == options.host && (one.machine.empty() || machines.contains(""));
    if (is_done(one) || (options.is_theft ? one.is_stolen : one.is_shut_out) || (!is_same && !may_be_same)) continue;
    complain(fmt::format("{0} is still in the share {1}. To shut it out there too, run: kinfs {2} {3} --share {1}",
                         is_same ? "the same machine" : "a host with that name, perhaps the same machine,", one.share,
                         command, pasteable(one.name)));
    has_any = true;
  }
  for (const auto& share : hosts.unasked) {
    if (!done.contains(share))
      complain(fmt::format(
          "the share {0} does not answer, so it is not known whether {1} is in it; see `kinfs status --share {0}`",
          share, printable(options.host)));
    has_any |= !done.contains(share);
  }
  return has_any;
}

/// Waits some seconds for the members in reach to confirm the ban, and for the change of members to begin.
Result<std::pair<Status, Status::Stolen>> await_ban(Session& session, const std::string& host) {
  constexpr std::int64_t kConfirmMs = 15'000;
  Result<Status> status;
  std::optional<Status::Stolen> stolen;
  wait_until(kConfirmMs, [&] {
    status = session.status();
    stolen = status ? stolen_entry(*status, host) : std::nullopt;
    if (!stolen) return true;
    const auto is_it = [&stolen](const Status::Host& one) { return id_in_hex(id_of_host(one)) == stolen->id; };
    const bool stays =
        status->cluster.by_invitation && status->tasks.empty() && std::ranges::any_of(status->hosts, is_it);
    return !stays && !may_confirm_soon(*status, *stolen);
  });
  if (!status) return pass(std::move(status));
  if (!stolen) return fail(Errc::kInternal, "kinfsd does not list that host as shut out; run this again");
  return std::pair(std::move(*status), std::move(*stolen));
}

int shut_out_of_share(const ShutOutOptions& options) {
  using enum cluster::ChangeMemberRequest::Change;
  const auto socket = socket_path_of(options.socket);
  const auto& host = options.host;
  auto session = Session::open(socket);
  const auto before = session ? session->status() : tl::unexpected(session.error());
  if (!before) return give_up(before.error());
  const auto member = std::ranges::find_if(before->hosts, [&host](const Status::Host& one) {
    return one.name == host || id_in_hex(id_of_host(one)) == host;
  });
  // Afterwards the hosts forget in which local folders it had files. But the count may take minutes, so a host that
  // could do harm meanwhile is banned first.
  const bool is_urgent = options.is_theft || (member != before->hosts.end() && member->is_up());
  auto loss = is_urgent ? "" : loss_words(socket, host);
  const auto banned = session->change_member({host, options.is_theft ? kBan : kRemove, options.force, 1, ""});
  if (!banned) return give_up(banned.error());
  // An earlier host of that name may be shut out too.
  const auto awaited = await_ban(*session, member != before->hosts.end() ? id_in_hex(id_of_host(*member)) : host);
  if (!awaited) return give_up(awaited.error());
  const auto& [status, stolen] = *awaited;
  const bool was_near = is_near_host(*before, host);
  const int code = report_ban(status, stolen, was_near);
  if (is_urgent) loss = loss_words(socket, stolen.name, /*is_gone=*/true);
  if (!loss.empty()) complain(loss);
  if (status.cluster.by_invitation && is_only_server(*before, host)) {
    print_steps_to_new_server(*before);  // laptops own nothing, so no copies move until a new server joins
  } else if (status.cluster.by_invitation && !options.is_theft && (was_near || code == kExitDone)) {
    if (auto followed = follow_change(socket, false); !followed) return give_up(followed.error());
    fmt::print("{} is no longer a member.\n", printable(stolen.name));
    if (was_near) {
      fmt::print(
          "The other hosts have replaced its copies from their own{}.\n"
          "Unsent changes and history that only it had are not among them.\n",
          loss.empty() ? "" : ", as far as they had any");
    }
  }
  tell_of_daily_backup(*before, host);
  return code;
}

}  // namespace

int shut_out(const ShutOutOptions& options) {
  if (!instance_at(socket_path_of(options.socket)) && !options.has_no_share) return shut_out_of_share(options);
  if (!options.socket.empty() || instances().size() < 2) return shut_out_of_share(options);
  const auto hosts = hosts_of_all_shares();
  const auto shares = shares_of_host(options, hosts);
  if (!shares)
    return shares.error().code == Errc::kInvalid ? wrong_usage(shares.error().text) : give_up(shares.error());
  int code = kExitDone;
  for (const auto& [share, host] : *shares) {
    const InstanceScope scope(share);
    fmt::print("In the share {}:\n", share);
    (void)std::fflush(stdout);
    code = std::max(code, shut_out_of_share({"", host, options.is_theft, options.force}));
  }
  const bool may_be_left = tell_of_other_shares(options, hosts, *shares);
  return may_be_left && options.is_theft ? std::max<int>(code, kExitAttention) : code;
}

}  // namespace kinfs::daemon
