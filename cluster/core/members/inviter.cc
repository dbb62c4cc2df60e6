#include "cluster/core/members/inviter.h"

namespace kinfs::cluster {
namespace {
constexpr std::int64_t kMeetingMs = 5000;  // after the last call of meet()
constexpr std::int64_t kMeetAgainMs = 500;

Error refusal_of_inviter(const std::string& why) {
  return {Errc::kRefused, "the host that has printed this code " + why + "; get a code from a member that you trust"};
}
}  // namespace

Result<bool> Inviter::meet(NodeId host) {
  if (!run_.config.members_grow || host == run_.config.self)
    return fail(Errc::kRefused, "a member takes a code only from another host of a cluster that kinfs init has made");
  if (ring_.bans.has(host)) return tl::unexpected(refusal_of_inviter("is shut out"));
  const auto& history = ring_.placement.history();
  const auto role = history.head().roles.find(host);
  if (role != history.head().roles.end() && role->second.part == Role::Part::kExcused)
    return tl::unexpected(refusal_of_inviter("was removed as lost"));
  if (!is_meeting(host)) meeting_ = Meeting{host};
  meeting_->until_ms = run_.now.mono_ms + kMeetingMs;
  if (meeting_->refusal) return tl::unexpected(*meeting_->refusal);
  run_.rest.work(run_.now.mono_ms);
  return meeting_->has_answered && history.is_member(host) && membership_.on_disk();
}

void Inviter::heard(const Message& message) {
  const auto* gossip = std::get_if<Gossip>(&message.body);
  if (gossip == nullptr || gossip->layouts.base.id.number == 0) return;
  if (!is_meeting(message.from) || meeting_->refusal) return;
  meeting_->has_answered = true;
  if (ring_.peers.is_member(message.from) || run_.bug(PlantedBug::kIgnoreInviter)) return;
  const LayoutHistory theirs(gossip->layouts);
  if (bans_.would_ban_sender(message, theirs)) {
    meeting_->refusal = refusal_of_inviter("was let in by a host that is shut out");
  } else if (!theirs.is_member(message.from)) {
    meeting_->refusal = refusal_of_inviter("is no member");
  } else {
    bans_.take(message.bans);
    membership_.heard(message.from, *gossip);
  }
}

/// One answer may not do. If this node has the later base, the other host must first repeat its own admission on top
/// of it (Membership::repeat_overtaken_changes).
void Inviter::tick() {
  if (meeting_ && run_.now.mono_ms >= meeting_->until_ms) meeting_.reset();
  if (!meeting_ || meeting_->refusal || run_.now.mono_ms < meeting_->ask_ms) return;
  meeting_->ask_ms = run_.now.mono_ms + kMeetAgainMs;
  const auto id = run_.new_id();
  net_.send(id, meeting_->host, id, kMeetingMs, membership_.gossip(false));
}

}  // namespace kinfs::cluster
