#include "daemon/cli/setup/setup.h"

#include <fmt/format.h>
#include <unistd.h>

#include <algorithm>
#include <optional>
#include <random>

#include "cluster/net/zmq_transport.h"
#include "daemon/cli/common/conflict_search.h"
#include "daemon/cli/common/host_status.h"
#include "daemon/cli/common/instances.h"
#include "daemon/cli/common/process.h"
#include "daemon/cli/common/session.h"
#include "daemon/cli/setup/admission.h"
#include "daemon/cli/setup/new_code.h"
#include "daemon/cli/setup/new_host.h"
#include "daemon/cli/setup/nodes.h"
#include "daemon/cli/setup/old_disk.h"
#include "daemon/cli/setup/only_server.h"
#include "daemon/join/key_file.h"

namespace kinfs::daemon {
namespace {

constexpr std::int64_t kSeenMs = 20'000;
constexpr double kSlowLineMs = 2;

std::string new_cluster_id() {
  std::random_device device;
  return fmt::format("kinfs-{:08x}{:08x}", device(), device());
}

/// The steps of `kinfs join` up to the configuration.
Result<void> be_admitted(NewHost& host, cluster::Invitation& invitation, bool roaming) {
  const auto addresses = addresses_of(invitation);
  // Find every local problem before the invitation is used.
  if (auto planned = host.plan(invitation.cluster_id, invitation.copies, addresses.front()); !planned) {
    if (!invitation.dials.empty()) {
      planned.error().text +=
          fmt::format("\nkinfs: {} dials {}; for another address or port, invite again with --dial HOST:PORT",
                      invitation.host, invitation.dials);
    }
    return planned;
  }
  if (host.is_dry_run()) return {};
  if (auto made = host.make_data_dir(); !made) return made;
  if (auto forbidden = host.forbid_founding(); !forbidden) return forbidden;
  auto keys = host.keys();
  if (!keys) return pass(std::move(keys));
  auto others =
      ask_to_admit(invitation, {member_of(*keys, host.config().name, host.address()), roaming}, host.config().listen);
  return others ? host.write_config(*others) : pass(std::move(others));
}

/// Whether another host of this host's cluster has printed the code.
bool is_from_fellow_member(const Config& config, const cluster::Invitation& invitation) {
  const auto keys = read_key_file(config.key_file);
  return config.cluster_id == invitation.cluster_id && (!keys || keys->public_key != invitation.public_key);
}

/// For a member whose daemon or mount was not running. The host of an earlier code need not be in reach.
Result<void> meet_again(const NewHost& host, const cluster::Invitation& invitation) {
  const bool is_listed = lists_inviter(host.config(), invitation);
  if (is_listed && host.is_unfinished()) return {};
  auto taken = take_new_code(host.config(), host.config_file(), invitation);
  return !taken && is_listed && taken.error().code == Errc::kUnavailable ? Result<void>() : taken;
}

/// A member of that cluster keeps the name under which it has joined.
std::string share_for(const cluster::Invitation& invitation) {
  for (const auto& one : instances()) {
    const auto config = load_config(one.config_file);
    if (config && config->cluster_id == invitation.cluster_id) return one.name;
  }
  return invitation.share;
}

/// The steps of `kinfs init` up to the configuration.
Result<void> found_cluster(NewHost& host, std::uint32_t copies) {
  if (auto planned = host.plan(new_cluster_id(), copies, ""); !planned || host.is_dry_run()) return planned;
  if (auto keys = host.keys(); !keys) return pass(std::move(keys));
  if (auto allowed = host.allow_founding(); !allowed) return allowed;
  return host.write_config({});
}

/// Ends a command that has failed after it wrote the configuration.
int stop_half_done(int code) {
  complain("the setup is not finished; correct that, then run the same command again");
  return code;
}

int stop_half_done(const Error& error) {
  return error.code == Errc::kExists ? give_up(error) : stop_half_done(give_up(error));
}

/// Returns the names of the near hosts that the daemon does not see after some time. Laptops are often closed, and a
/// host that was removed as lost is not in the configuration.
std::vector<std::string> unseen(const Config& config) {
  std::vector<std::string> names;
  wait_until(kSeenMs, [&] {
    const auto status = status_at(config.socket);
    if (!status) return false;
    names.clear();
    for (const auto& h : status->hosts) {
      const auto key = from_hex(h.public_key).value_or("");
      if (!h.is_up() && !h.roaming && std::ranges::count(config.members, key, &MemberConfig::public_key) != 0)
        names.push_back(h.name);
    }
    return names.empty();
  });
  return names;
}

bool is_new_server(const Config& config) {
  const auto status = status_at(config.socket).value_or(Status());
  return is_only_server(status, status.node.id);
}

/// Laptops evict old versions, so the only server takes their histories. Returns whether it has done so.
bool take_over_as_server(const Config& config) {
  const auto taken = take_history_back(config);
  if (!taken) complain(taken.error().text);
  const auto status = status_at(config.socket).value_or(Status());
  tell_of_absent_laptops(status);
  return taken.has_value();
}

bool roams(const Config& config) { return status_at(config.socket).value_or(Status()).node.roaming; }

/// A laptop may be closed right after the command, and works alone only with its first copy. A large one takes longer.
void await_small_copy(const Config& config) {
  constexpr std::int64_t kSmallCopyMs = 3000;
  wait_until(kSmallCopyMs,
             [&] { return status_at(config.socket).value_or(Status()).own_copy.first_copy_percent == 100; });
}

void say_how_it_works(bool is_to_roam, const Config& config, const cluster::Invitation& invitation) {
  if (is_to_roam && !roams(config)) {
    return complain(fmt::format(
        "{0} does not roam, since it has joined without --roaming; run `kinfs nodes {0} --roaming yes`", config.name));
  }
  if (is_to_roam)
    fmt::print(
        "you can work while the files are copied to this host; `kinfs sync` shows its progress, and waits for it\n");
  const auto line_ms = is_to_roam || !invitation.dials.empty() || is_new_server(config)
                           ? std::nullopt
                           : cluster::round_trip_ms(invitation.address);
  if (!line_ms || *line_ms < kSlowLineMs) return;
  fmt::print(
      "the line to {0} is slow, {1:.0f} ms there and back, and programs here wait for it. To work on a local copy at "
      "full speed, run `kinfs nodes {2} --roaming yes`\n",
      invitation.host, *line_ms, config.name);
}

/// The whole of `kinfs join` on a member that runs, and has its mount.
int join_as_member(const NewHost& host, const JoinOptions& options, const cluster::Invitation& invitation) {
  const auto& config = host.config();
  if (auto taken = take_new_code(config, host.config_file(), invitation); !taken) {
    if (taken.error().code == Errc::kRefused) {
      taken.error().text +=
          "\nkinfs: this host keeps its files. If it is no member any more, see `A host that was removed` in "
          "kinfs-howto(7)";
    }
    return give_up(taken.error());
  }
  fmt::print(
      "{} is a member of cluster {} already, and reaches {} now. It keeps its files; `kinfs sync` waits until "
      "all changes are exchanged\n",
      config.name, config.cluster_id, printable(invitation.host));
  const bool has_history = !is_new_server(config) || take_over_as_server(config);
  const auto& wanted = options.host;
  if (wanted.importer == nullptr && !wanted.evicts && wanted.id_options.empty() && !wanted.people.keeps_numbers &&
      !wanted.people.names_persons() && (!options.roaming || roams(config)))
    return has_history ? kExitDone : kExitAttention;
  complain("this host was set up already, so the other options have changed nothing");
  return kExitAttention;
}

}  // namespace

int init(const InitOptions& options) {
  auto host = NewHost::look(options.host);
  if (!host) return give_up(host.error());
  const auto& config = host->config();
  const auto copies = static_cast<std::uint32_t>(options.copies);
  // The configuration of a host that joined lists other hosts.
  const auto ready = host->is_configured() ? host->resume(config.members.empty() && config.quorum.n == copies)
                                           : found_cluster(*host, copies);
  if (!ready) return give_up(ready.error());
  if (host->is_dry_run()) return host->finish_dry_run();
  if (auto started = host->start(); !started) return stop_half_done(started.error());
  fmt::print("{} is the first host of cluster {}; others reach it at {}\n", config.name, config.cluster_id,
             config.address);
  if (const auto code = host->finish(); code != kExitDone) return stop_half_done(code);
  const bool names_folder = !own_instance().empty() && !options.host.mount.empty();
  fmt::print("to add a host: `{}` here prints an invitation code; run `kinfs join CODE` there\n",
             names_folder ? "kinfs invite " + pasteable(absolute_path(options.host.mount))
                          : of_instance("kinfs", " --share ") + " invite");
  return kExitDone;
}

int join(const JoinOptions& options) {
  auto invitation = invitation_of(options.word);
  if (!invitation) return wrong_usage(invitation.error().text);
  auto wanted = options.host;
  if (wanted.config.empty() && variable_or(kInstanceVariable).empty())
    (void)choose_instance(share_for(*invitation), "", InstanceBy::kAnyName);  // the name of a code is a good one
  if (wanted.address.empty()) wanted.address = invitation->dials;
  auto host = NewHost::look(wanted);
  if (!host) return give_up(host.error());
  const auto& config = host->config();
  // A near host would be given its share at once, so it roams until it has that from its own files.
  const bool becomes_near = wanted.importer != nullptr && !options.roaming;
  const bool is_member = host->is_configured();
  if (is_member && config.cluster_id != invitation->cluster_id)
    complain(fmt::format("this code is for another cluster, {}", printable(invitation->cluster_id)));
  const auto ready = is_member ? host->resume(is_from_fellow_member(config, *invitation), /*may_be_done=*/true)
                               : be_admitted(*host, *invitation, options.roaming || becomes_near);
  if (!ready) return give_up(ready.error());
  if (host->is_done()) return join_as_member(*host, options, *invitation);
  if (host->is_dry_run()) return host->finish_dry_run();
  const auto meet = [&] { return is_member ? meet_again(*host, *invitation) : Result<void>(); };
  if (auto started = host->start(meet); !started) return stop_half_done(started.error());
  fmt::print("{} has joined cluster {} as one of {} hosts; they reach it at {}\n", config.name, config.cluster_id,
             config.members.size() + 1, config.address);
  if (options.roaming) await_small_copy(config);
  if (wanted.importer == nullptr || !options.roaming) say_how_it_works(options.roaming, config, *invitation);
  if (const auto words = size_limit_words(config.members.size() + 1); !words.empty()) fmt::print("{}\n", words);
  const auto names = unseen(config);
  if (!names.empty()) {
    complain(
        fmt::format("{} cannot be reached now. If it is switched on, check that a firewall does not block the port on "
                    "both sides, and that other hosts can reach this one at {}",
                    fmt::join(names, ", "), config.address));
  }
  if (const auto code = host->finish(); code != kExitDone) return stop_half_done(code);
  if (becomes_near && roams(config)) {
    complain(fmt::format("{0} has roamed during the import; running `kinfs nodes {0} --roaming no`", config.name));
    if (const auto code = nodes({.socket = config.socket, .host = config.name, .roaming = false}); code != kExitDone)
      return code;
  }
  const bool has_history = !is_new_server(config) || take_over_as_server(config);
  return names.empty() && has_history ? kExitDone : kExitAttention;
}

}  // namespace kinfs::daemon
