#include "daemon/past/service.h"

#include <algorithm>

#include "fs/past/fields.h"

namespace kinfs::daemon {
namespace {

using PastVerb = fs::PastQuestion::Verb;

constexpr std::uint32_t kPastAnswerMs = 3000;
constexpr std::int64_t kPastLookMs = 250;
constexpr std::size_t kPastPage = 256;
constexpr std::size_t kHostsWithAllRows = 8;

Result<fs::PastQuestion> question_in(const cluster::Request& request) {
  return fs::unpack<fs::PastQuestion>(std::get<cluster::AdminRequest>(request).arguments.front());
}

cluster::Answer as_answer(Result<Bytes> result) {
  if (!result) return result.error();
  return cluster::AdminAnswer{std::move(*result)};
}

}  // namespace

bool PastService::is_question(const cluster::Request& request) {
  const auto* command = std::get_if<cluster::AdminRequest>(&request);
  return command != nullptr && command->command == fs::kPastCommand && command->arguments.size() == 1;
}

void PastService::ask(const cluster::Request& request, const Reply& reply) {
  const auto question = question_in(request);
  if (!question) return reply(question.error());
  if (question->host.empty()) return reply(as_answer(answer(*question)));
  for (const auto& [id, other] : others_) {
    if (other.name == question->host && other.is_up) return send(id, *question, reply);
  }
  reply(Error{Errc::kUnavailable, question->host + " does not answer"});
}

void PastService::send(NodeId to, const fs::PastQuestion& question, Reply reply) {
  asked_[++last_id_] = {to, env_.mono_ms() + kPastAnswerMs, std::move(reply)};
  send_(node_.message_to(to, last_id_, kPastAnswerMs,
                         cluster::Forward{cluster::AdminRequest{fs::kPastCommand, {fs::pack(question)}}}));
}

bool PastService::receive(const cluster::Message& message) {
  if (const auto* reply = std::get_if<cluster::ForwardReply>(&message.body)) {
    const auto asked = asked_.find(message.id);
    if (asked == asked_.end() || asked->second.host != message.from) return false;
    asked_.extract(asked).mapped().reply(reply->answer);
    return true;
  }
  const auto* forward = std::get_if<cluster::Forward>(&message.body);
  if (forward == nullptr || !is_question(forward->request)) return false;
  const auto question = question_in(forward->request);
  if (!question || question->limits.changes() || !node_.shows_to(message.from) || node_.is_banned(message.from))
    return true;
  if (question->verb == PastVerb::kRoom) others_[message.from].room = question->room_bytes;
  send_(node_.message_to(message.from, message.id, kPastAnswerMs, cluster::ForwardReply{as_answer(answer(*question))}));
  return true;
}

Result<Bytes> PastService::answer(const fs::PastQuestion& question) {
  for (const auto& order : question.orders) history_.learn_order(fs::pack(order));
  if (auto obeyed = history_.obey_orders(); !obeyed) return pass(std::move(obeyed));
  switch (question.verb) {
    case PastVerb::kHosts: {
      look_at_others();
      std::vector<std::string> names;
      for (const auto& [id, other] : others_) {
        if (other.is_up) names.push_back(other.name);
      }
      return fs::pack(names);
    }
    case PastVerb::kList:
      return history_.table()
          .versions(question.place, question.stamp + 1, kPastPage)
          .map([](std::vector<fs::PastVersion> page) {
            for (auto& record : page) record.abridge();
            return fs::pack(page);
          });
    case PastVerb::kRead:
      return history_.table().version(question.place, question.stamp).map(fs::pack<fs::PastVersion>);
    case PastVerb::kState:
      if (auto set = question.limits.changes() ? history_.set_limits(question.limits) : Result<void>(); !set)
        return pass(std::move(set));
      is_trimming_ = history_.trim(env_.wall_ns());
      return fs::pack(history_.state(question.stamp));
    case PastVerb::kRoom:
      return fs::pack(fs::PastQuestion{.room_bytes = room_for_others()});
    case PastVerb::kForget:
      return Bytes();
    default:
      return fail(Errc::kUnsupported, "this question about the history is not known here; upgrade this host");
  }
}

/// In a large cluster, a host that was away may own none of these rows.
Task<Result<Bytes>> PastService::fetch_orders() {
  for (Bytes from;;) {
    auto scanning = client_.scan(kVolumeHome, fs::kForgottenPartition, from, {});
    auto page = co_await scanning;
    if (!page) co_return pass(std::move(page));
    for (const auto& row : page->rows) history_.learn_order(row.first);
    if (page->complete || page->rows.empty()) break;
    from = page->rows.back().first + '\0';
  }
  co_return history_.obey_orders().map([] { return Bytes(); });
}

/// A roaming host makes room by evicting blocks.
std::uint64_t PastService::room_for_others() const { return node_.roams(node_.self()) ? UINT64_MAX : history_.room(); }

void PastService::tell_room(NodeId to, Other& other) {
  const auto room = room_for_others();
  if (other.told && std::max(room, *other.told) - std::min(room, *other.told) <= room / 16) return;
  other.told = room;
  send(to, {.verb = PastVerb::kRoom, .room_bytes = room}, [this, to](const cluster::Answer& answer) {
    const auto* said = std::get_if<cluster::AdminAnswer>(&answer);
    if (const auto theirs = fs::unpack<fs::PastQuestion>(said != nullptr ? said->json : Bytes()))
      others_[to].room = theirs->room_bytes;
  });
}

void PastService::look_at_others() {
  const auto peers = node_.peers();
  if (node_.format_level() < FormatLevel::kComplete) {  // a host of an older release only says when its disk is full
    return history_.set_others_room(std::ranges::any_of(peers, &cluster::PeerView::full) ? 0 : UINT64_MAX);
  }
  auto before = std::exchange(others_, {});
  std::uint64_t least = UINT64_MAX;
  for (const auto& peer : peers) {
    const auto id = peer.member.node;
    if (id == node_.self() || !node_.shows_to(id)) continue;
    auto& other = others_[id] = std::move(before[id]);
    other.name = peer.member.name;
    const bool was_up = std::exchange(
        other.is_up, !peer.suspected && peer.last_heard_ms >= 0 && env_.mono_ms() >= other.silent_until_ms);
    if (!other.is_up) continue;
    if (!was_up) other.told.reset();
    may_lack_orders_ |= !was_up && peers.size() >= kHostsWithAllRows;
    tell_room(id, other);
    least = std::min(least, other.room);
  }
  history_.set_others_room(least);
}

void PastService::tick() {
  const auto now_ms = env_.mono_ms();
  while (!asked_.empty() && asked_.begin()->second.until_ms < now_ms) {
    const auto late = std::move(asked_.extract(asked_.begin()).mapped());
    others_[late.host].silent_until_ms = now_ms + kPastAnswerMs;
    late.reply(Error{Errc::kUnavailable, node_.name_of(late.host) + " does not answer"});
  }
  if (!is_trimming_ && now_ms < next_ms_) return;
  next_ms_ = now_ms + kPastLookMs;
  is_trimming_ = history_.trim(env_.wall_ns());
  look_at_others();
  if (history_.take_released()) node_.past_released(history_.is_disk_short());
  if (std::exchange(may_lack_orders_, false))
    spawn(fetch_orders(), [this](const Result<Bytes>& done) { may_lack_orders_ |= !done; });
}

}  // namespace kinfs::daemon
