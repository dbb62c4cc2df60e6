#include "cluster/core/admission/admission.h"

#include <utility>

namespace kinfs::cluster {
namespace {

Error sealed_disk() { return {Errc::kBusy, "this host is about to get a new disk; try again in a moment"}; }
Error compacting() { return {Errc::kBusy, "this host is freeing space on its full disk; try again in a moment"}; }

}  // namespace

Membership::Serving Admission::serving(const Message& message) const {
  const auto& body = message.body;
  // A message may have waited for its layout since before the ban, or have brought the news that bans its sender.
  if (ring_.bans.has(message.from) && !run_.bug(PlantedBug::kHearBanned)) return Membership::Serving::kRefuse;
  if (is_one_of<ReadRow, ReadPage>(body)) return membership_.serves_read(message.layout, message.from);
  if (is_one_of<WriteRows, HandOver, WriteBlock, SyncBlocks, SyncStore>(body)) {
    return membership_.serves_write(message.layout);
  }
  const auto* forward = std::get_if<Forward>(&body);
  const bool shows_data =
      is_one_of<ReadBlock, ComparePartitions, CompareItems, ListTrees, ListNeeds, LockCall, CheckOpenings>(body) ||
      (forward != nullptr && !std::holds_alternative<PutRequest>(forward->request));
  return shows_data && !membership_.shows_to(message.from) ? Membership::Serving::kRefuse : Membership::Serving::kServe;
}

std::optional<Error> Admission::refusal(const Request& request) {
  if (std::holds_alternative<UsageRequest>(request) && membership_.known()) return std::nullopt;
  if (auto error = membership_.serves_nothing()) {
    run_.count(&Counters::refused);
    return error;
  }
  const auto* put = std::get_if<PutRequest>(&request);
  if ((put != nullptr && put->is_queued) || std::holds_alternative<FlushRequest>(request)) return std::nullopt;
  const bool writes = std::holds_alternative<PutRequest>(request) || std::holds_alternative<PutBlockRequest>(request);
  if (is_sealed_ && writes) return sealed_disk();
  // Only shared files have a history, so other removals are small.
  if (put != nullptr && put->volume == kVolumeHome && disk_.store.needs_pause()) return compacting();
  return refusal_when_full();
}

std::optional<Error> Admission::refusal_of_forwarded() {
  if (auto error = membership_.serves_nothing()) {
    run_.count(&Counters::refused);
    return Error{Errc::kBusy, std::move(error->text)};
  }
  if (disk_.store.needs_pause()) return compacting();
  return is_sealed_ ? sealed_disk() : refusal_when_full();
}

/// A near host also gives its rows to the other owners, or keeps hints for them. A roaming one relies on its gate. A
/// block may find no room on any other host.
std::optional<Error> Admission::refusal(const Message& message) const {
  if (is_one_of<WriteRows, HandOver>(message.body) && disk_.store.needs_pause()) return compacting();
  if (is_sealed_ && is_one_of<WriteBlock, SyncBlocks>(message.body)) return sealed_disk();
  if (!is_sealed_ || !is_one_of<WriteRows, HandOver>(message.body)) return std::nullopt;
  const auto& layout = ring_.placement.head();
  const bool is_only_owner = layout.replicas() == 1 && !ring_.roams();
  return layout.roams(message.from) || is_only_owner ? std::optional(sealed_disk()) : std::nullopt;
}

std::optional<Error> Admission::refusal_when_full() {
  const auto& config = run_.config;
  if (under_way() < config.max_under_way && run_.bytes_held() < config.max_bytes_under_way) return std::nullopt;
  run_.count(&Counters::refused);
  run_.count(&Counters::refused_busy);
  return Error{Errc::kBusy, "this host is too busy to take more requests; try again in a moment"};
}

std::size_t Admission::under_way() const { return writes_.size() + reads_.size() + blocks_.size() + forwards_.size(); }

bool Admission::is_crowded() const {
  const auto unanswered = writes_.unanswered() + reads_.unanswered() + blocks_.size() + forwards_.size();
  return unanswered >= run_.config.crowded_at || run_.bytes_held() >= run_.config.max_bytes_under_way / 2;
}

}  // namespace kinfs::cluster
