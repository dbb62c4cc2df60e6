#include "daemon/cli/clone/new_key.h"

#include <fmt/format.h>
#include <strings.h>
#include <unistd.h>

#include <algorithm>
#include <cerrno>
#include <cstdio>

#include "cluster/net/zmq_transport.h"
#include "daemon/base/numbers.h"
#include "daemon/cli/clone/own_items.h"
#include "daemon/cli/common/fstab.h"
#include "daemon/cli/common/instances.h"
#include "daemon/cli/people/people.h"
#include "daemon/cli/setup/admission.h"
#include "daemon/cli/setup/host_config.h"
#include "daemon/cli/setup/new_host.h"
#include "daemon/cli/setup/remounts.h"
#include "daemon/join/invitations.h"
#include "daemon/join/key_file.h"
#include "storage/base/whole_file.h"

namespace kinfs::daemon {
namespace {

constexpr std::int64_t kHearOfKeyMs = 60'000;

/// The refusals of a member advise on `kinfs join`. Their advice to remove the old member would hit the original.
Error as_refusal_of_new_key(Error error) {
  auto& text = error.text;
  if (error.code == Errc::kExists)
    text = text.substr(0, text.find(';')) + "; give this machine its own --name and --address";
  constexpr std::string_view kJoin = "kinfs join";
  if (const auto at = text.find(kJoin); at != std::string::npos) text.replace(at, kJoin.size(), "kinfs new-key");
  return error;
}

class Rekeying {
 public:
  Rekeying(const Launcher& launcher, const Config& old) : launcher_(launcher), old_(old) {}
  /// Whether an earlier run has done all of admit().
  bool is_admitted() const { return path_exists(next_file()); }
  /// Changes nothing if the cluster refuses.
  Result<void> admit(cluster::Invitation invitation, const NewKeyOptions& options) const;
  /// Returns the exit code.
  int finish() const;

 private:
  std::string next_file() const { return launcher_.file() + kNewKeySuffix; }
  std::string next_key_file() const { return old_.key_file + kNewKeySuffix; }
  std::string mount_list() const { return next_file() + "-mounts"; }
  Result<Status> running_status() const;
  Result<Remounts> own_mounts() const;
  Result<void> check_inviter(const cluster::Invitation& invitation) const;
  Result<std::string> planned_text(const cluster::Invitation& invitation, const NewKeyOptions& options,
                                   const Status& status) const;
  Result<void> wait_for_own_layout(const Config& next) const;
  Result<int> replace_key(const Config& next) const;
  Result<void> start(const Config& next) const;
  bool mount_again(const std::string& more_options) const;

  const Launcher& launcher_;
  const Config& old_;
};

Result<Status> Rekeying::running_status() const {
  if (auto started = launcher_.start(old_, /*is_repeat=*/true); !started) return pass(std::move(started));
  return status_at(old_.socket);
}

Result<Remounts> Rekeying::own_mounts() const {
  end_private_views(old_);
  return mounts_to_end(old_, [](const auto&) { return true; });
}

/// The original may invite, although it has the same key.
Result<void> Rekeying::check_inviter(const cluster::Invitation& invitation) const {
  if (invitation.cluster_id != old_.cluster_id) {
    return fail(Errc::kRefused,
                fmt::format("this code is for another cluster; run `kinfs invite` on another host of cluster {}",
                            old_.cluster_id));
  }
  auto session = Session::open(old_.socket);
  auto open = session.and_then([](Session& own) { return own.admin("invitations"); });
  if (!open) return pass(std::move(open));
  const auto id = Invitations::id_of_key(cluster::key_pair_of(invitation.secret_key).public_key);
  if (std::ranges::none_of(open->at("invitations"), [&id](const Json& one) { return one.at("id") == id; })) return {};
  return fail(Errc::kRefused, "this code is from this machine; run `kinfs invite` on another one");
}

/// Returns the new configuration, still with the old list of members.
Result<std::string> Rekeying::planned_text(const cluster::Invitation& invitation, const NewKeyOptions& options,
                                           const Status& status) const {
  const auto name = options.name.empty() ? own_host_name() : options.name;
  if (::strcasecmp(name.c_str(), old_.name.c_str()) == 0)
    return fail(Errc::kInvalid, fmt::format("the other machine stays {}; name this one with --name", old_.name));
  if (auto good = check_name(name); !good)
    return fail(Errc::kInvalid, good.error().text + "; choose another one with --name");
  auto given = options.address.empty() ? invitation.dials : options.address;
  if (given.empty()) given = machine_address(addresses_of(invitation).front());
  if (given.empty()) return fail(Errc::kRefused, "this machine has no network address; connect it, or use --address");
  const auto address = decimal_address(full_address(given, parse_address(old_.listen)->second));
  if (auto good = check_dialled(address).and_then([&] { return check_family(old_.listen, address); }); !good)
    return pass(std::move(good));
  auto text = with_cluster_address(read_small(launcher_.file()), address);
  text = with_node_key(with_node_key(text, "name", name), "former_id", status.node.id);
  const auto next = parse_config(with_members(text, {}), launcher_.file(), name);
  if (next && next->name == name && next->address == address) return text;
  return fail(Errc::kRefused, fmt::format("cannot set node.name and cluster.address in {}; give each a line of its "
                                          "own, and remove any cluster.seeds and cluster.cut",
                                          launcher_.file()));
}

Result<void> Rekeying::admit(cluster::Invitation invitation, const NewKeyOptions& options) const {
  auto status = running_status();
  if (!status) return pass(std::move(status));
  if (!status->cluster.is_member) {
    return fail(Errc::kRefused,
                "this host is no member of its cluster; `kinfs status` says why. `kinfs reset` lets it "
                "join anew, and `kinfs export` gets its files out");
  }
  auto text = check_inviter(invitation).and_then([&] { return planned_text(invitation, options, *status); });
  if (!text) return pass(std::move(text));
  if (auto can_end = own_mounts(); !can_end) return pass(std::move(can_end));
  const bool is_first_try = !path_exists(next_key_file());
  auto keys = is_first_try ? make_key_file(next_key_file()) : read_key_file(next_key_file());
  auto next = parse_config(with_members(*text, {}), launcher_.file(), old_.name);
  if (!keys) return pass(std::move(keys));
  if (!next) return pass(std::move(next));
  const bool needs_port = !invitation.dials.empty();  // the inviter calls at node.listen
  if (auto stopped = needs_port ? launcher_.stop(old_) : Result<void>(); !stopped) return stopped;
  // Only a roaming host sends a journal in its order, so the role stays.
  const auto others =
      ask_to_admit(invitation, {member_of(*keys, next->name, next->address), status->node.roaming}, old_.listen);
  if (others) return write_whole_file(next_file(), with_members(*text, *others), 0644);
  if (const auto started = launcher_.start(old_, /*is_repeat=*/true); !started) complain(started.error().text);
  // After any other error, the cluster may have taken this key.
  const auto code = others.error().code;
  if (is_first_try && (code == Errc::kRefused || code == Errc::kExists)) ::unlink(next_key_file().c_str());
  return tl::unexpected(as_refusal_of_new_key(others.error()));
}

/// A daemon that does not know that it roams would hand its journal over in any order.
Result<void> Rekeying::wait_for_own_layout(const Config& next) const {
  auto status = running_status();
  if (!status) return pass(std::move(status));
  const auto has_heard = [&] {
    const auto now = status_at(old_.socket);
    return now && std::ranges::count(now->hosts, next.name, &Status::Host::name) != 0;
  };
  if (!status->node.roaming || wait_until(kHearOfKeyMs, has_heard)) return {};
  return fail(Errc::kUnavailable, "kinfsd has not heard of the new member; let this machine reach a server");
}

/// Returns the exit code of end_mounts().
Result<int> Rekeying::replace_key(const Config& next) const {
  auto keys = read_key_file(next_key_file());
  if (!keys) return pass(std::move(keys));
  auto ending = wait_for_own_layout(next).and_then([this] { return own_mounts(); });
  if (!ending) return pass(std::move(ending));
  if (auto noted = note_remounts(mount_list(), *ending); !noted) return pass(std::move(noted));
  const int code = end_mounts(old_, *ending);
  auto done = code == kExitDone || code == kExitUnreachable
                  ? pass_own_items_on(old_, cluster::node_id_of(keys->public_key), next.name)
                  : fail(Errc::kBusy, "a mount has not ended");
  if (!done) {
    (void)mount_again("");
    return pass(std::move(done));
  }
  if (done = launcher_.stop(old_); !done) return pass(std::move(done));
  if (done = Launcher::give_to_daemon(next_key_file()); !done) return pass(std::move(done));
  ::unlink((old_.data_dir + "/invitations.json").c_str());  // the original honours them
  if (instance_at(old_.socket))
    ::unlink(machine_tag_file().c_str());  // the original's theft must not shut this one out
  if (std::rename(next_key_file().c_str(), old_.key_file.c_str()) != 0)
    return file_error("cannot replace", old_.key_file, errno);
  return code;
}

Result<void> Rekeying::start(const Config& next) const {
  // Somebody may have started the daemon just before the key was replaced.
  const bool has_old_key = daemon_status(next).value_or(Status()).node.id == id_in_hex(next.former_id);
  if (auto stopped = has_old_key ? launcher_.stop(next) : Result<void>(); !stopped) return stopped;
  auto done =
      sync_folder_of(old_.key_file)
          .and_then([&] { return write_whole_file(absolute_path(launcher_.file()), read_small(next_file()), 0644); })
          .and_then([&] { return launcher_.start(next, /*is_repeat=*/true); });
  const auto is_member = [&next] { return daemon_status(next).value_or(Status()).cluster.is_member; };
  if (!done || wait_until(kHearOfKeyMs, is_member)) return done;
  return fail(Errc::kUnavailable, "kinfsd runs with its new key, but no other host has answered it; check the network");
}

bool Rekeying::mount_again(const std::string& more_options) const {
  const auto all = note_remounts(mount_list(), {});
  if (!all) return complain(all.error().text), false;
  bool has_all = true;
  for (const auto& [directory, how] : *all) {
    // The options may name the client of the original's mount.
    const auto options = fmt::format("{},client={:x}{}", how.second, cluster::fresh_random(), more_options);
    has_all &= remount(launcher_, old_, directory, how.first, options);
  }
  if (has_all) ::unlink(mount_list().c_str());
  return has_all;
}

int Rekeying::finish() const {
  const auto unfinished = [](int code) {
    complain("the change of the key is not finished; correct that, then run `kinfs new-key` again");
    return code;
  };
  const auto next = load_config(next_file());
  const auto keys = read_key_file(old_.key_file);
  if (!next || !keys) return unfinished(give_up(next ? keys.error() : next.error()));
  const auto code =
      cluster::node_id_of(keys->public_key) == next->former_id ? replace_key(*next) : Result<int>(kExitDone);
  if (!code) return unfinished(give_up(code.error()));
  if (const auto started = start(*next); !started) return unfinished(give_up(started.error()));
  if (!mount_again(",host=" + next->name)) return unfinished(kExitRefused);
  tell_of_own_accounts(absolute_path(old_.socket));
  ::unlink(next_file().c_str());
  if (const auto synced = sync_folder_of(next_file()); !synced) return unfinished(give_up(synced.error()));
  fmt::print(
      "this machine is {} now, with its own key; `kinfs sync` waits until its changes have arrived.\n"
      "The former key stays a member, for the other machine. If there is none, run after that: kinfs remove-host {}\n",
      next->name, id_in_hex(next->former_id));
  if (!fstab_directories(absolute_path(old_.socket)).empty())
    complain(
        fmt::format("note: give the lines for kinfs in {} the option host={}, and no client=", kFstab, next->name));
  return *code;
}

}  // namespace

int new_key(const NewKeyOptions& options, const std::string& socket) {
  const auto host = Launcher::of_host(options.config, socket);
  if (!host) return give_up(host.error());
  if (!host->second.by_invitation) {
    return give_up({Errc::kRefused,
                    "no host can join this cluster, since its configuration lists its hosts. Stop kinfsd on the copy, "
                    "get its files with `kinfs export`, and run `kinfs status --dismiss-clones` on another host"});
  }
  const Rekeying change(host->first, host->second);
  if (change.is_admitted()) {
    complain("continuing where the last run stopped, with its name and address");
    return change.finish();
  }
  const auto invitation = invitation_of(options.code);
  if (!invitation) return wrong_usage(invitation.error().text);
  const auto admitted = change.admit(*invitation, options);
  return admitted ? change.finish() : give_up(admitted.error());
}

}  // namespace kinfs::daemon
