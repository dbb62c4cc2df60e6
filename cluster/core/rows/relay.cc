#include "cluster/core/rows/relay.h"

#include <algorithm>
#include <memory>
#include <span>
#include <utility>

#include "cluster/core/rows/carrier.h"

namespace kinfs::cluster {
namespace {

Shard shard_of_write(const RowsOfKey& write) { return shard_of(write.volume, write.partition_key); }

}  // namespace

void Relay::take(const Message& message, HandOver part) {
  const auto id = core_.new_id();
  Part taken;
  taken.to = {message.from, message.id};
  taken.withheld = withhold_stolen(core_, part.writes);
  taken.writes = std::move(part.writes);
  taken.runs = runs_;
  parts_.emplace(id, std::move(taken));
  go_on(id);
}

bool Relay::replaces(const RowsOfKey& write) const {
  if (core_.bug(PlantedBug::kRelayAtOnce)) return false;
  return std::any_of(write.rows.begin(), write.rows.end(), [&](const auto& entry) {
    const auto here = core_.row({write.volume, write.partition_key, entry.first});
    return !here || !here->versions.empty();
  });
}

/// Whether W owners have it, or all that can be reached.
bool Relay::is_step_done(const Part& part) const {
  if (part.open == 0) return true;
  return std::all_of(part.writes.begin() + static_cast<std::ptrdiff_t>(part.begin),
                     part.writes.begin() + static_cast<std::ptrdiff_t>(part.end), [&](const RowsOfKey& write) {
                       return met_by(core_.placement.write_quorums(shard_of_write(write)), part.have);
                     });
}

/// Whether the present step waits for the holders of read leases.
bool Relay::is_held(std::uint64_t id, Part& part) {
  if (std::exchange(part.gated, part.end) == part.end || core_.bug(PlantedBug::kRelayBeforeHolders))
    return part.is_held;
  const auto step = std::span(part.writes).subspan(part.begin, part.end - part.begin);
  const auto rows = [step] { return std::vector(step.begin(), step.end()); };
  // An owner has confirmed only the writes that it owns, but it reads all of them from its own copy.
  auto have_all = part.have;
  for (const auto& write : step) {
    std::erase_if(have_all, [&](NodeId node) { return !core_.placement.owns(node, shard_of_write(write)); });
  }
  part.is_held = gate_.holds({.origin = part.origin, .rows = rows, .have = have_all}, [this, id] {
    if (!parts_.contains(id)) return;
    parts_.at(id).is_held = false;
    go_on(id);
  });
  return part.is_held;
}

void Relay::go_on(std::uint64_t id) {
  auto& part = parts_.at(id);
  while (is_step_done(part) && !is_held(id, part)) {
    if (part.end < part.writes.size()) {
      if (!begin_step(id, part)) return;
    } else if (part.open > 0) {
      return;  // the others are still to confirm it
    } else {
      return sync(id, part);
    }
  }
}

/// Returns false when the part has failed.
bool Relay::begin_step(std::uint64_t id, Part& part) {
  part.begin = part.end++;
  if (!replaces(part.writes[part.begin])) {
    while (part.end < part.writes.size() && !replaces(part.writes[part.end])) ++part.end;
  }
  part.have = {core_.config.self};
  Batch batch;
  std::set<NodeId> owners;
  for (auto i = part.begin; i < part.end; ++i) {
    const auto& write = part.writes[i];
    const auto merged = merge_into_store(core_, write.volume, write.partition_key, write.rows, batch);
    if (!merged) {
      fail(id, merged.error());
      return false;
    }
    Outbox::Entry told{write.volume, write.partition_key, nullptr};  // copied where somebody is to be told
    const auto shard = shard_of_write(write);
    for (const auto keeper : core_.placement.keepers(ItemKind::kRow, shard)) {
      if (keeper == core_.config.self || keeper == part.to.node || !core_.wants_all(keeper, ItemKind::kRow, shard))
        continue;
      if (core_.placement.owns(keeper, shard)) {
        owners.insert(keeper);
        continue;
      }
      if (!told.rows) told.rows = std::make_shared<const std::vector<std::pair<Bytes, Row>>>(write.rows);
      outbox_.add(id, keeper, told);
    }
  }
  const auto origin = part.origin = core_.new_id();
  core_.on_save_failure(origin, [this, id](const Error& error) { fail(id, error); });
  core_.save(origin, std::move(batch));
  for (const auto owner : owners) ask(id, part, owner, part.begin, part.end, /*sync=*/false);
  return true;
}

void Relay::ask(std::uint64_t id, Part& part, NodeId owner, std::size_t begin, std::size_t end, bool sync) {
  part.owners.insert(owner);
  if (!core_.peers.healthy(owner)) return keep_hints(id, owner, begin, end);
  HandOver out{{}, sync};
  for (auto i = begin; i < end; ++i) {
    if (core_.placement.owns(owner, shard_of_write(part.writes[i]))) out.writes.push_back(part.writes[i]);
  }
  const auto message = core_.new_id();
  core_.send(message, owner, message, core_.config.request_timeout_ms, std::move(out));
  sent_.emplace(message, Sent{id, owner, begin, end, core_.now.mono_ms + core_.config.request_timeout_ms});
  ++part.open;
}

void Relay::keep_hints(std::uint64_t id, NodeId owner, std::size_t begin, std::size_t end) {
  const auto& part = parts_.at(id);
  Batch hints;
  for (auto i = begin; i < end; ++i) {
    const auto& write = part.writes[i];
    if (!core_.placement.owns(owner, shard_of_write(write))) continue;
    core_.keep_hints(hints, owner, write.volume, write.partition_key, write.rows);
  }
  const auto origin = core_.new_id();
  core_.on_save_failure(origin, [this, id](const Error& error) { fail(id, error); });
  core_.save(origin, std::move(hints));
}

std::optional<Relay::Sent> Relay::end(std::uint64_t id, NodeId from) {
  const auto it = sent_.find(id);
  if (it == sent_.end() || it->second.to != from) return std::nullopt;
  auto out = it->second;
  sent_.erase(it);
  const auto part = parts_.find(out.part);
  if (part == parts_.end()) return std::nullopt;
  --part->second.open;
  return out;
}

void Relay::confirmed(std::uint64_t id, NodeId from) {
  const auto sent = end(id, from);
  if (!sent) return;
  auto& part = parts_.at(sent->part);
  if (sent->begin == part.begin) part.have.push_back(from);
  go_on(sent->part);
}

void Relay::refused(std::uint64_t id, NodeId from) {
  const auto sent = end(id, from);
  if (!sent) return;
  auto& part = parts_.at(sent->part);
  part.owners.erase(from);
  const bool is_sync = sent->begin == sent->end;
  keep_hints(sent->part, from, sent->begin, is_sync ? part.writes.size() : sent->end);
  go_on(sent->part);
}

/// Asks the owners to sync, and answers when they have.
void Relay::sync(std::uint64_t id, Part& part) {
  if (!std::exchange(part.is_syncing, true)) {
    for (const auto owner : part.owners) {
      if (!core_.peers.healthy(owner)) continue;
      const auto message = core_.new_id();
      core_.send(message, owner, message, core_.config.request_timeout_ms, SyncStore{});
      sent_.emplace(message, Sent{id, owner, 0, 0, core_.now.mono_ms + core_.config.request_timeout_ms});
      ++part.open;
    }
  }
  if (part.open > 0) return;
  core_.after_sync(core_.new_id(), [this, id] {
    const auto done = parts_.extract(id);
    if (!done) return;
    const auto& to = done.mapped().to;
    core_.send(core_.new_id(), to.node, to.id, core_.patience_ms(to.node),
               WriteRowsReply{.withheld = done.mapped().withheld});
  });
}

bool Relay::replied(std::uint64_t id, NodeId from, const SyncStoreReply& reply) {
  if (!sent_.contains(id)) return false;
  const auto sent = end(id, from);
  runs_[from] = reply.run;
  if (!sent) return true;
  auto& part = parts_.at(sent->part);
  if (part.runs[from] != reply.run) ask(sent->part, part, from, 0, part.writes.size(), /*sync=*/true);
  go_on(sent->part);
  return true;
}

void Relay::fail(std::uint64_t id, const Error& error) {
  outbox_.forget(id);
  const auto failed = parts_.extract(id);
  if (!failed) return;
  const auto& to = failed.mapped().to;
  core_.send(core_.new_id(), to.node, to.id, core_.patience_ms(to.node), Refusal{error});
}

void Relay::tick() {
  std::vector<std::pair<std::uint64_t, NodeId>> late;
  for (const auto& [id, sent] : sent_) {
    if (sent.deadline_ms <= core_.now.mono_ms || !core_.peers.healthy(sent.to)) late.emplace_back(id, sent.to);
  }
  for (const auto& [id, node] : late) refused(id, node);
}

}  // namespace kinfs::cluster
