#include "daemon/cli/state/status.h"

#include <fmt/format.h>

#include <vector>

#include "daemon/base/status_json.h"
#include "daemon/cli/common/backup_password.h"
#include "daemon/cli/common/conflict_search.h"
#include "daemon/cli/common/history_notices.h"
#include "daemon/cli/common/host_status.h"
#include "daemon/cli/common/instances.h"
#include "daemon/cli/common/lost_files.h"
#include "daemon/cli/common/mounts.h"
#include "daemon/cli/common/other_shares.h"
#include "daemon/cli/common/session.h"
#include "daemon/cli/common/volume_lookup.h"
#include "daemon/cli/state/pattern_notices.h"
#include "daemon/cli/state/status_text.h"
#include "daemon/cli/state/status_watch.h"
#include "storage/base/base64.h"
#include "storage/base/bytes.h"
#include "storage/base/user_paths.h"

namespace kinfs::daemon {
namespace {

/// Returns the daemon's status with the parts that the command adds.
Result<Status> whole_status(const StatusOptions& options, const StatusOfFiles& add_files) {
  auto session = Session::open_as_user(options.socket);
  if (!session) return pass(std::move(session));
  constexpr std::int64_t kCountPatienceMs = 1000;
  auto s = counted_status(*session, kCountPatienceMs);
  if (!s) return s;
  if (const auto found = all_conflicts(*session)) s->conflicts = found->conflicts_size();
  const auto socket =
      session->mount().empty() ? socket_path_of(options.socket) : socket_of_mount(session->mount(), options.socket);
  add_mount_status(*s, socket);
  add_pin_status(*s);
  add_unsent_files(*s);
  add_backup_password_status(*s, socket);
  add_history_notices(*s);
  add_pattern_notices(*s, socket);
  add_files(*s, *session, socket);
  s->instances.emplace();
  if (socket == usual_socket() && options.socket.empty()) add_other_shares(*s, socket, options.covers_shares);
  return s;
}

Result<void> dismiss_all_alarms(const StatusOptions& options) {
  std::vector<std::string> sockets{socket_path_of(options.socket)};
  for (const auto& one : options.covers_shares ? instances() : std::vector<Instance>()) sockets.push_back(one.socket);
  for (const auto& socket : sockets) {
    for (const auto& mount : mounted_through(socket)) {
      // A mount that is closed to this user raises no alarm.
      if (auto done = ::access(mount.c_str(), R_OK) == 0 ? dismiss_alarms(mount) : Result<void>(); !done) return done;
    }
  }
  return {};
}

}  // namespace

int status(const StatusOptions& options, const StatusOfFiles& add_files) {
  // A machine may have no default share. The first one that this user can ask is then shown in full.
  std::optional<InstanceScope> first;
  for (const auto& one :
       options.covers_shares && !instance_at(usual_socket()) ? instances() : std::vector<Instance>()) {
    first.emplace(one.name);
    if (Session::open_as_user("").and_then([](Session open) { return open.status(); })) break;
  }
  if (const auto done = options.dismisses_alarms ? dismiss_all_alarms(options) : Result<void>(); !done)
    return give_up(done.error());
  for (const auto& [is_asked, command] :
       {std::pair(options.dismisses_forks, "dismiss-forks"), std::pair(options.dismisses_clones, "dismiss-clones")}) {
    if (!is_asked) continue;
    auto session = Session::open(socket_path_of(options.socket));
    if (!session) return give_up(session.error());
    if (const auto done = session->admin(command); !done) return give_up(done.error());
  }
  if (options.watch)
    return watch_status([&] { return whole_status(options, add_files); }, options.json, options.verbose);
  const auto s = whole_status(options, add_files);
  if (!s && !options.json && options.socket.empty() && socket_path_of("") == usual_socket() && instances().size() > 1)
    print_instances(stdout, status_of_instances());
  if (!s) return give_up(s.error());
  if (options.json) {
    print_json(json_of(*s));
  } else {
    print_status(stdout, *s, options.verbose);
  }
  return s->is_safe() ? kExitDone : kExitAttention;
}

int ring(const RingOptions& options) {
  auto session = Session::open(socket_path_of(options.socket));
  if (!session) return give_up(session.error());
  std::vector<std::string> arguments;
  if (options.key) {
    RowKey row{kVolumeHome, *options.key, ""};
    if (options.volume != "home") {
      const auto volume = find_volume(*session, options.volume, Holds::kAnything);
      if (!volume) return give_up(volume.error());
      row = row_key_of(*volume, *options.key);
    }
    arguments = {std::to_string(static_cast<std::uint32_t>(row.volume)), to_hex(row.partition_key)};
  }
  auto r = session->admin("ring", std::move(arguments));
  if (!r) return give_up(r.error());
  if (options.key) {
    (*r)["key"]["name"] = *options.key;
    (*r)["key"]["name_base64"] = to_base64(*options.key);
  }
  if (options.json) {
    print_json(*r);
    return kExitDone;
  }
  fmt::print("{} partitions, layout {}\n\n", r->at("partitions").get<int>(),
             r->at("layout").at("number").get<std::uint64_t>());
  fmt::print("{:<16} {:>10} {:>10}\n", "HOST", "FIRST OF", "OWNER OF");
  for (const auto& h : r->at("hosts")) {
    fmt::print("{:<16} {:>10} {:>10}\n", h.at("name").get<std::string>(), h.at("first").get<int>(),
               h.at("owned").get<int>());
  }
  if (!options.key) return kExitDone;
  const auto& key = r->at("key");
  fmt::print("\n{}: partition {}, owners", printable(*options.key), key.at("partition").get<int>());
  for (const auto& owner : key.at("owners")) fmt::print(" {}", owner.get<std::string>());
  fmt::print("\n");
  return kExitDone;
}

}  // namespace kinfs::daemon
