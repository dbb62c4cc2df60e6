#include "daemon/cli/setup/invitations.h"

#include <fmt/format.h>

#include "cluster/wire/key_pair.h"
#include "daemon/cli/common/session.h"
#include "daemon/cli/setup/pasted_code.h"
#include "daemon/join/invitations.h"
#include "fs/past/times.h"

namespace kinfs::daemon {
namespace {

int list_invitations(Session& session, bool as_json) {
  const auto answer = session.admin("invitations");
  if (!answer) return give_up(answer.error());
  const auto& open = answer->at("invitations");
  if (as_json) return print_json(open), kExitDone;
  const auto host = answer->at("host").get<std::string>();
  if (open.empty()) {
    fmt::print("{} has no open invitation; each host knows only those that it has issued\n", host);
    return kExitDone;
  }
  fmt::print("{:<10} {:<24} {}\n", "ID", "ISSUED", "EXPIRES");
  for (const auto& one : open) {
    const auto& issued = one.at("issued");
    fmt::print("{:<10} {:<24} {}\n", one.at("id").get<std::string>(),
               issued.is_string() ? kinfs::fs::as_local_time(issued) : "-",
               kinfs::fs::as_local_time(one.at("expires")));
  }
  fmt::print("\nThese are the open invitations of {}; `kinfs invite --withdraw ID` withdraws one.\n", host);
  return kExitDone;
}

int withdraw_invitations(Session& session, const std::string& word) {
  const auto code = find_invitation(word);
  const auto id = code ? Invitations::id_of_key(cluster::key_pair_of(code->secret_key).public_key) : word;
  const auto answer = session.admin("withdraw", {id});
  if (!answer && code && answer.error().code == Errc::kNotFound) {
    return give_up(
        {Errc::kNotFound, fmt::format("this code matches no open invitation here; {} has issued it, and only "
                                      "that host can withdraw it",
                                      printable(code->host))});
  }
  if (!answer) return give_up(answer.error());
  const auto count = answer->at("withdrawn").get<std::size_t>();
  fmt::print("{} has withdrawn {} {}\n", answer->at("host").get<std::string>(), count,
             count == 1 ? "invitation" : "invitations");
  return kExitDone;
}

}  // namespace

int invitations(const std::string& socket, const InvitationsOptions& options) {
  auto session = Session::open(socket_path_of(socket));
  if (!session) return give_up(session.error());
  return options.withdraw ? withdraw_invitations(*session, *options.withdraw)
                          : list_invitations(*session, options.json);
}

}  // namespace kinfs::daemon
