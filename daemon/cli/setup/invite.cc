#include "daemon/cli/setup/invite.h"

#include <fmt/format.h>
#include <fmt/ranges.h>

#include "cluster/net/names.h"
#include "cluster/net/zmq_transport.h"
#include "cluster/wire/invitation.h"
#include "cluster/wire/key_pair.h"
#include "daemon/base/numbers.h"
#include "daemon/cli/common/conflict_search.h"
#include "daemon/cli/common/instances.h"
#include "daemon/cli/common/mounts.h"
#include "daemon/cli/common/volume_lookup.h"
#include "daemon/cli/setup/new_host.h"
#include "daemon/join/invitations.h"
#include "fs/past/times.h"

namespace kinfs::daemon {
namespace {

/// Adds today's address to a code whose address this machine does not have, and says so.
std::string with_own_address(const std::string& code) {
  auto invitation = cluster::decode_invitation(code);
  if (!invitation || !is_foreign_address(invitation->address)) return code;
  const auto own = machine_address("");
  if (own.empty()) return code;
  invitation->own_address = fmt::format("tcp://{}:{}", own, parse_address(invitation->address)->second);
  complain(fmt::format("this host is at {} today, and its cluster.address is {}; the code has both",
                       invitation->own_address, invitation->address));
  return cluster::encode_invitation(*invitation);
}

/// Has the daemon dial the new host at `numbers`, which are those of `address`. Returns a code that tells of that.
Result<std::string> with_dialling(Session& session, const std::string& code, const std::string& address,
                                  const std::vector<std::string>& numbers) {
  auto invitation = cluster::decode_invitation(code);
  if (!invitation) return pass(std::move(invitation));
  const auto id = Invitations::id_of_key(cluster::key_pair_of(invitation->secret_key).public_key);
  for (const auto& number : numbers) {
    auto begun = session.admin("dial-guest", {id, number});
    if (begun) continue;
    (void)session.admin("withdraw", {id});
    return pass(std::move(begun));
  }
  invitation->dials = address;
  return cluster::encode_invitation(*invitation);
}

/// A guest gets all volumes of a share, so a path that names less is a mistake.
Result<std::string> socket_of_share_at(const std::string& given, const std::string& socket_option) {
  std::error_code error;
  const std::string path = std::filesystem::canonical(given, error);
  const auto mount = error ? std::nullopt : mount_above(path);
  for (const auto& one : mount ? std::vector<Instance>() : instances()) {
    if (one.name == given) return one.socket;
  }
  if (!mount) {
    return fail(Errc::kRefused,
                fmt::format("{0} is no mounted share; `kinfs share list` names their folders, and `kinfs share "
                            "create NAME {0} --import` makes a share of a folder",
                            pasteable(given)));
  }
  if (path == mount->directory && mount->source == fs::kHomeName) return socket_of_mount(path, socket_option);
  return fail(
      Errc::kRefused,
      fmt::format(
          "{} is only a part of a share, and a guest would get all of that. To share this folder alone, move its files "
          "to a folder outside of the mount, and run `kinfs share create NAME DIR --import`",
          pasteable(path)));
}

std::string with_share_name(const std::string& code, const std::string& socket) {
  auto invitation = cluster::decode_invitation(code);
  const auto share = instance_at(socket);
  if (!invitation || !share || share->name == kDefaultInstance) return code;
  invitation->share = share->name;
  return cluster::encode_invitation(*invitation);
}

std::string folders_of_guest(Session& session, const std::string& socket) {
  const auto mounted = mounted_volumes(socket);
  const auto volumes = file_volumes(session);
  std::vector<std::string> out;
  for (const auto& volume : volumes.value_or(fs::volumes_in({})))
    out.push_back(mounted.contains(volume) ? printable(mounted.at(volume)) : "the volume " + volume);
  if (!volumes) out.emplace_back("all further volumes of this share");
  return fmt::format("{}", fmt::join(out, " and "));
}

}  // namespace

int invite(const InviteOptions& options) {
  const auto seconds = parse_duration_s(options.valid);
  if (!seconds) {
    return wrong_usage(
        fmt::format("--valid {} is not a duration; write numbers with units, such as 30min, 1h30m, 2d or 1w",
                    printable(options.valid)));
  }
  const auto guest = options.dial.empty() ? "" : full_address(options.dial, parse_address(Config().listen)->second);
  const auto numbers = check_dialled(guest) ? cluster::numeric_addresses(guest) : std::vector<std::string>();
  if (!guest.empty() && numbers.empty()) {
    return wrong_usage(fmt::format("--dial {} names no host; give the new host's name or address, as HOST or HOST:PORT",
                                   printable(options.dial)));
  }
  const auto socket =
      options.path.empty() ? socket_path_of(options.socket) : socket_of_share_at(options.path, options.socket);
  auto session = socket.and_then([](const std::string& path) { return Session::open(path); });
  if (!session) return give_up(session.error());
  auto invited = session->admin("invite", {std::to_string(*seconds)});
  if (!invited) return give_up(invited.error());
  if (const auto bound = bind_for_guest(*session, *socket); !bound)
    complain("the guest cannot learn who is who, and must join with --keep-numbers: " + bound.error().text);
  const auto word = with_share_name(invited->at("word"), *socket);
  const auto code = guest.empty() ? with_own_address(word) : with_dialling(*session, word, guest, numbers);
  if (!code) return give_up(code.error());
  fmt::print("{}\n", *code);
  fmt::print(stderr,
             "kinfs: with `kinfs join CODE` one host can join, until {}; keep the code secret, like a password\n",
             kinfs::fs::as_local_time(invited->at("expires")));
  complain(fmt::format("that host gets all files of {}, also the private ones, and can change them",
                       folders_of_guest(*session, *socket)));
  return kExitDone;
}

}  // namespace kinfs::daemon
