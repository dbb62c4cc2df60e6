#include "daemon/cli/share/share.h"

#include <fmt/format.h>
#include <fmt/ranges.h>
#include <unistd.h>

#include "daemon/cli/backup/all_shares.h"
#include "daemon/cli/common/instances.h"
#include "daemon/cli/common/other_shares.h"
#include "daemon/cli/common/terminal.h"
#include "daemon/cli/people/people.h"
#include "daemon/cli/setup/leave.h"
#include "daemon/cli/setup/only_server.h"
#include "daemon/cli/setup/reset.h"
#include "daemon/cli/setup/umount.h"
#include "daemon/cli/share/group_folder.h"
#include "daemon/cli/share/share_owner.h"
#include "storage/base/user_paths.h"

namespace kinfs::daemon {
namespace {

Result<void> confirm_removal(bool has_others) {
  const auto what =
      fmt::format("this takes the share {} off this machine, and sets its data aside; {}", own_instance_name(),
                  has_others ? "the other hosts keep their files" : "no other host is known to have its files");
  if (::isatty(STDIN_FILENO) == 0) return fail(Errc::kRefused, what + ". Add --yes to do that");
  if (is_confirmed(what + ". Continue?")) return {};
  return fail(Errc::kCancelled, "nothing was changed");
}

Error refusal_for_server(const Status& status) {
  std::vector<std::string> laptops;
  for (const auto& host : status.hosts) {
    if (!host.is_self) laptops.push_back(host.name);
  }
  return {Errc::kRefused,
          fmt::format("this host is the only server of {}. Run `kinfs share remove {}` there first, or here `kinfs "
                      "remove-host --share {} HOST`. With --force, they keep their copies, but have no server",
                      fmt::join(laptops, ", "), own_instance_name(), own_instance_name())};
}

}  // namespace

int set_up_share(SetUpOptions& host, const ShareOptions& options, const std::function<int()>& set_up) {
  if (const auto good = check_same_persons(host.people); !good) return wrong_usage(good.error().text);
  const auto group = options.group.empty() ? Result<gid_t>() : group_for_share(options.group);
  if (!group) return wrong_usage(group.error().text);
  const auto directory = absolute_path(host.mount);  // an import may rename the working directory
  if (const auto known = options.owner.empty() ? Result<void>() : check_login(options.owner); !known)
    return wrong_usage(known.error().text);
  // An imported folder keeps its rights.
  if (options.is_first_host && host.importer == nullptr) {
    host.first_step = [&](const std::string& socket) {
      return close_new_share({.socket = socket,
                              .directory = host.mount.empty() ? "" : directory,
                              .id_options = host.id_options,
                              .owner = options.owner,
                              .is_for_group = !options.group.empty()});
    };
  }
  bool is_new = false;
  host.last_step = [&] {
    is_new = true;
    return options.group.empty() ? Result<void>() : give_to_group(directory, *group);
  };
  const int code = set_up();
  host.first_step = {};
  host.last_step = {};
  return is_new && code <= kExitAttention && host.config.empty() ? std::max(code, extend_daily_backup()) : code;
}

int list_shares(const ShareOptions& options) {
  const auto all = status_of_instances();
  if (all.empty() && !options.json)
    complain("this machine has no share; `kinfs share create` or `kinfs join` sets one up");
  if (!all.empty() && !options.json) fmt::print("{:<16} {:<16} {}\n", "SHARE", "STATE", "FOLDERS");
  for (const auto& one : all) {
    if (options.json) {
      print_json({{"name", one.name}, {"state", name_of(one.state)}, {"mounts", one.mounts}, {"socket", one.socket}});
    } else {
      fmt::print("{:<16} {:<16} {}\n", one.name, name_of(one.state),
                 one.mounts.empty() ? "not mounted" : printable(fmt::format("{}", fmt::join(one.mounts, ", "))));
    }
  }
  return kExitDone;
}

int remove_share(const ShareOptions& options) {
  const auto socket = usual_socket();
  if (const auto host = Launcher::of_host("", ""); !host) return give_up(host.error());
  const auto status = status_at(socket);
  if (!status && !options.force) return give_up({status.error().code, status.error().text + "\nkinfs: or add --force"});
  const bool has_others = status && status->hosts.size() > 1;
  const bool leaves = has_others && !options.force && !status->cluster.is_excused && !status->cluster.is_shut_out;
  if (leaves && is_only_server(*status, status->node.id)) return give_up(refusal_for_server(*status));
  if (const auto agreed = options.yes ? Result<void>() : confirm_removal(has_others); !agreed)
    return give_up(agreed.error());
  for (const auto& directory : leaves ? mounted_through(socket) : std::vector<std::string>()) {
    if (const int code = umount({directory, /*keeps=*/true}, socket); code != kExitDone) return code;
  }
  if (const int code = leaves ? leave({}) : kExitDone; code != kExitDone) {
    complain("the share is unmounted, but not removed. Run this again when that is solved, or add --force");
    return code;
  }
  return reset_host({.yes = true, .force = options.force}, "");
}

}  // namespace kinfs::daemon
