#include "cluster/core/locks/recalls.h"

#include <algorithm>

namespace kinfs::cluster {

void Recalls::listen(const Asker& asker) {
  constexpr std::int64_t kListenMs = 4000;
  const auto now_ms = run_.now.mono_ms;
  listeners_.emplace_back(asker, now_ms + std::min(kListenMs, (asker.deadline_ms - now_ms) / 2));
  if (!recalled_.empty()) answer();
}

void Recalls::pass(NodeId via, const LockRecall& recall) {
  const auto self = run_.config.self;
  const auto next = via == self && recall.laptop != NodeId{} ? recall.laptop : via;
  if (next != self) {
    const auto id = run_.new_id();
    return net_.send(id, next, id, kLockLeaseMs, recall);
  }
  if (recalled_.size() < kMaxLockRanges) recalled_.insert(recall.holder);
  if (!listeners_.empty()) answer();
}

void Recalls::answer() {
  const LockResult result{LockResult::Verdict::kGranted, {}, {recalled_.begin(), recalled_.end()}};
  recalled_.clear();
  for (const auto& [asker, until_ms] : std::exchange(listeners_, {})) net_.answer(run_.new_id(), asker, result);
}

void Recalls::tick() {
  if (std::ranges::any_of(listeners_, [this](const auto& one) { return one.second <= run_.now.mono_ms; })) answer();
}

}  // namespace kinfs::cluster
