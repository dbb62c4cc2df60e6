#include "daemon/host/past/service.h"

#include <algorithm>

#include "fs/past/fields.h"

namespace kinfs::daemon {
namespace {

using PastVerb = fs::PastQuestion::Verb;

constexpr std::int64_t kPastLookMs = 250;
constexpr std::size_t kPastPage = 256;
constexpr std::size_t kHostsWithAllRows = 8;

}  // namespace

std::vector<Command> PastService::commands() {
  const auto handler = std::bind_front(&PastService::serve, this);
  return {{fs::kPastCommand, Access::kUsersAndPeers, handler, Command::When::kAtOnce}};
}

void PastService::serve(const Call& call, const Reply& reply) {
  if (call.arguments.size() != 1) return reply(Error{Errc::kInvalid, "past takes one question"});
  const auto question = fs::unpack<fs::PastQuestion>(call.arguments.front());
  if (!question) return reply(question.error());
  if (call.caller == Caller::kPeer) return reply(to_answer(answer_peer(call, *question)));
  if (question->host.empty()) return reply(to_answer(answer(*question)));
  if (!may_send()) return reply(Error{Errc::kUnavailable, "other hosts are asked only from format level 2 on"});
  peers_.ask(*question, env_.mono_ms(), [reply](Result<Bytes> result) { reply(to_answer(std::move(result))); });
}

Result<Bytes> PastService::answer_peer(const Call& call, const fs::PastQuestion& question) {
  if (question.limits.changes()) return fail(Errc::kRefused, "each host sets the limits of its own history");
  if (question.verb != PastVerb::kRoom) return answer(question);
  return fs::pack(peers_.swap_rooms(call.peer, call.id, question, room_for_others()));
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
      for (auto& place : index_.names_of(question.place.first)) names.push_back({std::move(place)});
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
  if (!is_trimming_ && now_ms < next_ms_) return;
  next_ms_ = now_ms + kPastLookMs;
  is_trimming_ = history_.trim(env_.wall_ns());
  look_at_others();
  if (history_.take_released()) node_.past_released(history_.is_disk_short() || peers_.is_one_short());
  if (std::exchange(may_lack_orders_, false))
    spawn(fetch_orders(), [this](const Result<Bytes>& done) { may_lack_orders_ |= !done; });
}

}  // namespace kinfs::daemon
