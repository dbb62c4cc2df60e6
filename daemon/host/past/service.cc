#include "daemon/host/past/service.h"

#include <algorithm>

#include "fs/past/fields.h"

namespace kinfs::daemon {
namespace {

using PastVerb = fs::PastQuestion::Verb;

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

Result<Bytes> as_result(const cluster::Answer& answer) {
  if (const auto* said = std::get_if<cluster::AdminAnswer>(&answer)) return said->json;
  if (const auto* error = std::get_if<Error>(&answer)) return tl::unexpected(*error);
  return fail(Errc::kInvalid, "a host has given an unknown answer about its history");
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
  if (!may_send()) return reply(Error{Errc::kUnavailable, "other hosts are asked only from format level 2 on"});
  peers_.ask(*question, env_.mono_ms(), [reply](Result<Bytes> result) { reply(as_answer(std::move(result))); });
}

void PastService::send(NodeId to, std::uint64_t id, const Bytes& question) {
  send_(node_.message_to(to, id, PastPeers::kAnswerMs,
                         cluster::Forward{cluster::AdminRequest{fs::kPastCommand, {question}}}));
}

bool PastService::receive(const cluster::Message& message) {
  if (const auto* reply = std::get_if<cluster::ForwardReply>(&message.body)) {
    if (!peers_.awaits(message.from, message.id)) return false;
    peers_.answered(message.from, message.id, as_result(reply->answer));
    return true;
  }
  const auto* forward = std::get_if<cluster::Forward>(&message.body);
  if (forward == nullptr || !is_question(forward->request)) return false;
  const auto question = question_in(forward->request);
  if (!question || question->limits.changes() || !node_.shows_to(message.from) || node_.is_banned(message.from))
    return true;
  auto result = question->verb == PastVerb::kRoom
                    ? fs::pack(peers_.swap_rooms(message.from, message.id, *question, room_for_others()))
                    : answer(*question);
  send_(node_.message_to(message.from, message.id, PastPeers::kAnswerMs,
                         cluster::ForwardReply{as_answer(std::move(result))}));
  return true;
}

Result<Bytes> PastService::answer(const fs::PastQuestion& question) {
  for (const auto& order : question.orders) history_.learn_order(fs::pack(order));
  switch (question.verb) {
    case PastVerb::kHosts:
      look_at_others();
      return fs::pack(may_send() ? peers_.names() : std::vector<std::string>());
    case PastVerb::kList:
      return history_.versions(question.place, question.stamp + 1, kPastPage)
          .map([](std::vector<fs::PastVersion> page) {
            for (auto& record : page) record.abridge();
            return fs::pack(page);
          });
    case PastVerb::kRead: {
      auto found = history_.versions(question.place, question.stamp, 1);
      if (!found) return pass(std::move(found));
      if (found->empty() || found->front().stamp != question.stamp)
        return fail(Errc::kNotFound, "the version has left the history");
      return fs::pack(found->front());
    }
    case PastVerb::kState:
      if (auto set = question.limits.changes() ? history_.set_limits(question.limits) : Result<void>(); !set)
        return pass(std::move(set));
      (void)history_.index();  // the limits can be shown and set without it
      is_trimming_ = history_.trim(env_.wall_ns());
      return fs::pack(history_.state(question.stamp));
    case PastVerb::kForget:
      return history_.obey_orders().map([] { return Bytes(); });
    case PastVerb::kNames: {
      std::vector<fs::DirectoryName> names;
      for (auto& place : names_of_(question.place.first)) names.push_back({std::move(place)});
      return fs::pack(names);
    }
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
PastRoom PastService::room_for_others() const {
  return node_.roams(node_.self()) ? PastRoom{} : PastRoom{history_.room(), history_.full_room()};
}

void PastService::look_at_others() {
  const auto all = node_.peers();
  std::vector<PastPeer> members;
  std::set<NodeId> absent;
  for (const auto& peer : all) {
    const auto id = peer.member.node;
    if (id == node_.self() || !node_.shows_to(id)) continue;
    const bool is_up = !peer.suspected && peer.last_heard_ms >= 0;
    members.push_back({id, peer.member.name, is_up, !node_.roams(id), peer.full, peer.last_heard_ms});
    if (!is_up) absent.insert(id);
  }
  history_.set_absent(std::move(absent), env_.wall_ns());
  may_lack_orders_ |= peers_.set(members, !node_.roams(node_.self())) && all.size() >= kHostsWithAllRows;
  const auto now_ms = env_.mono_ms();
  if (may_send()) peers_.tell_room(room_for_others(), now_ms);
  const auto& table = history_.table();
  history_.set_others_room(
      peers_.block_room(table.sums().block_bytes + table.backlog().block_bytes, history_.stored_bytes(), now_ms));
}

void PastService::tick() {
  const auto now_ms = env_.mono_ms();
  peers_.tick(now_ms);
  if (!is_trimming_ && now_ms < next_ms_) return;
  next_ms_ = now_ms + kPastLookMs;
  is_trimming_ = history_.trim(env_.wall_ns());
  look_at_others();
  if (history_.take_released()) node_.past_released(history_.is_disk_short() || peers_.is_one_short());
  if (std::exchange(may_lack_orders_, false))
    spawn(fetch_orders(), [this](const Result<Bytes>& done) { may_lack_orders_ |= !done; });
}

}  // namespace kinfs::daemon
