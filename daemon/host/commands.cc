#include "daemon/host/commands.h"

#include <fmt/format.h>

namespace kinfs::daemon {

bool may_call(Access access, Caller caller) {
  switch (caller) {
    case Caller::kAdmin:
      return access != Access::kGuests;
    case Caller::kUser:
      return access != Access::kGuests && access != Access::kAdmins;
    case Caller::kRemoteClient:
      return access == Access::kClients;
    case Caller::kPeer:
      return access == Access::kUsersAndPeers;
    case Caller::kGuest:
      return access == Access::kGuests;
  }
  return false;
}

Command::Handler answer_with(std::function<Result<Bytes>(const Arguments&)> run) {
  return [run = std::move(run)](const Call& call, const Reply& reply) { reply(to_answer(run(call.arguments))); };
}

cluster::Answer to_answer(Result<Bytes> result) {
  if (!result) return std::move(result).error();
  return cluster::AdminAnswer{std::move(*result)};
}

Result<Bytes> to_result(cluster::Answer answer) {
  if (auto* said = std::get_if<cluster::AdminAnswer>(&answer)) return std::move(said->body);
  if (auto* error = std::get_if<Error>(&answer)) return tl::unexpected(std::move(*error));
  return fail(Errc::kInvalid, "the answer does not fit the command");
}

Rule rule_of(const cluster::Request& request, const Command* command) {
  if (command != nullptr) return {command->access, "takes commands", command->when};
  if (std::holds_alternative<cluster::AdminRequest>(request)) return {Access::kUsers, "takes commands"};
  if (std::holds_alternative<cluster::AdmitRequest>(request)) return {Access::kGuests};
  if (const auto* member = std::get_if<cluster::ChangeMemberRequest>(&request)) {
    using enum cluster::ChangeMemberRequest::Change;
    const bool removes = member->change != kShare && member->change != kRoam && member->change != kStay;
    return {removes ? Access::kAdmins : Access::kUsers, "accepts changes of members", Command::When::kFreshPeers};
  }
  const auto* volumes = std::get_if<cluster::VolumesRequest>(&request);
  if (volumes != nullptr && volumes->change != cluster::VolumesRequest::Change::kNone)
    return {Access::kUsers, "accepts changes of volumes"};
  return {};
}

Error refusal_of(const Rule& rule, Caller caller, std::string_view host, std::string_view socket) {
  if (rule.access == Access::kGuests)
    return {Errc::kRefused, "a host joins by an invitation: kinfs invite here, kinfs join there"};
  if (caller == Caller::kUser) {
    return {Errc::kRefused,
            "only root and the user that kinfsd runs as may invite or remove hosts. Run the command with sudo, or set "
            "cluster.admins to \"group\" in the configuration"};
  }
  return {Errc::kRefused, fmt::format("{} {} on its own socket only, {}", host, rule.refused, socket)};
}

}  // namespace kinfs::daemon
