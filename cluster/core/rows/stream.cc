#include "cluster/core/rows/stream.h"

#include <memory>
#include <utility>

namespace kinfs::cluster {

void Stream::divert(Replication::Plan& plan) {
  const auto self = run_.config.self;
  if (ring_.placement.history().changing() || !has_write_leases(ring_.placement.head())) return;
  if (!plan.told || !votes(plan.quorums, self) || plan.quorums.front().owners.size() == 1) return;
  if (!plan_) {
    const auto& owners = plan.quorums.front().owners;
    plan_ =
        Replication::Plan{.preference = owners, .keepers = owners.size(), .quorums = plan.quorums, .self_keeps = true};
  }
  entries_.push_back(*plan.told);
  plan.keepers -=
      std::erase_if(plan.preference, [&](NodeId node) { return node != self && votes(plan.quorums, node); });
  plan.quorums = {{{self}, 1}};
}

void Stream::flush(const Asker& asker) {
  const auto id = run_.new_id();
  if (!plan_) return net_.answer(id, asker, PutResult{});
  auto plan = std::move(*plan_);
  plan_.reset();
  plan.id = id;
  const auto entries = std::make_shared<const std::vector<Outbox::Entry>>(std::exchange(entries_, {}));
  plan.body = [entries](const std::vector<NodeId>& /*hint_for*/) -> Body {
    HandOver out;
    for (const auto& entry : *entries) out.writes.push_back({entry.volume, entry.partition_key, *entry.rows});
    return out;
  };
  plan.keep_hints = [this, entries](std::uint64_t origin, const std::vector<NodeId>& owners) {
    Batch hints;
    for (const auto owner : owners) {
      for (const auto& one : *entries) backlog_.keep_hints(hints, owner, one.volume, one.partition_key, *one.rows);
    }
    effects_.save(origin, std::move(hints));
  };
  plan.answer = [this, asker](std::uint64_t origin, bool degraded) {
    if (degraded) run_.count(&Counters::degraded_puts);
    net_.answer(origin, asker, PutResult{.degraded = degraded});
  };
  // The rows are saved here, and anti-entropy does what the hints would have done.
  plan.fail = [this, answer = plan.answer](const Error&) { answer(run_.new_id(), true); };
  plan.keep_hints(id, replication_.hinted_here(plan.preference, plan.keepers));
  replication_.begin(std::move(plan));
  replication_.confirmed_here(id);
}

}  // namespace kinfs::cluster
