#include "cluster/core/rows/forward.h"

#include <algorithm>
#include <array>

#include "storage/model/record_codec.h"

namespace kinfs::cluster {
namespace {

std::size_t bytes_of(const PutRequest& request) {
  std::size_t bytes = 0;
  for (const auto& row : request.rows) {
    bytes += scan_weight(row.sort_key, row.base);
    for (const auto& version : row.add) bytes += version.value.size();
  }
  return bytes;
}

}  // namespace

void Forwarder::put(const Asker& asker, PutRequest request) {
  const auto id = run_.new_id();
  if (request.has_blocks()) return net_.answer(id, asker, PutResult{.wants_blocks_first = true});
  const auto bytes = bytes_of(request);
  UnderWay op{asker, std::move(request), {}, {}, run_.hold(kOperationBytes + 2 * bytes)};
  const auto shard = shard_of(op.request.volume, op.request.partition_key);
  const auto owners = ring_.placement.head().owners(shard);
  for (auto it = owners.rbegin(); it != owners.rend(); ++it) {
    if (*it != run_.config.self && ring_.peers.healthy(*it)) op.left.push_back(*it);
  }
  // A host that joins is asked last, since no read asks it yet.
  std::ranges::stable_partition(
      op.left, [&](NodeId owner) { return !ring_.placement.reading().keeps(owner, ItemKind::kRow, shard); });
  under_way_.emplace(id, std::move(op));
  ask_next(id);
}

void Forwarder::ask_next(std::uint64_t id) {
  auto& op = under_way_.at(id);
  if (op.left.empty()) {
    auto last = std::move(under_way_.extract(id).mapped());
    coordinate_(last.asker, std::move(last.request));
    return;
  }
  const auto owner = op.left.back();
  op.left.pop_back();
  // The coordinator itself may wait for a silent replica, or for the end of its lease. One that has restarted answers
  // all probes, and never this request. So the next owner is asked soon after that, and a later success still counts.
  const auto timeout_ms = ring_.timeout_ms(owner);
  net_.calls.ask(op.asked, owner, Forward{op.request},
                 {.id = id, .wait_ms = timeout_ms * 9 / 8, .ttl_ms = 2 * timeout_ms, .hears_late = true},
                 std::bind_front(&Forwarder::answered, this, id));
}

void Forwarder::answered(std::uint64_t id, const Response<ForwardReply>& got) {
  auto& asker = under_way_.at(id).asker;
  asker.tried_before |= got.is_silent;
  if (!got) return ask_next(id);
  const auto* done = std::get_if<PutResult>(&got->answer);
  if (got.is_late && (done == nullptr || !done->unseen.empty())) return;
  const auto* error = std::get_if<Error>(&got->answer);
  constexpr std::array kOfThatOwner{Errc::kBusy, Errc::kNoSpace, Errc::kIo, Errc::kCorrupt};
  if (error != nullptr && std::find(kOfThatOwner.begin(), kOfThatOwner.end(), error->code) != kOfThatOwner.end()) {
    return ask_next(id);  // what one owner cannot take now another may
  }
  if (done != nullptr && done->degraded && ring_.is_full(run_.config.self)) degraded_ms_[got.from] = run_.now.mono_ms;
  net_.answer(id, asker, std::move(got->answer));
  under_way_.erase(id);
}

std::vector<NodeId> Forwarder::hosts_ahead() const {
  std::vector<NodeId> out;
  for (const auto& [node, at_ms] : degraded_ms_) {
    if (ring_.peers.healthy(node) && !anti_entropy_.has_taken(node, at_ms + 1)) out.push_back(node);
  }
  return out;
}

bool ForwardsTaken::first_time(NodeId from, std::uint64_t id) {
  auto& ids = taken_[from];
  const bool old = ids.size() == kWindow && id < *ids.begin();
  if (old || !ids.insert(id).second) return false;
  if (ids.size() > kWindow) ids.erase(ids.begin());
  return true;
}

}  // namespace kinfs::cluster
