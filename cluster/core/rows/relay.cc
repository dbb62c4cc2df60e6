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
  const auto id = run_.new_id();
  Part taken;
  taken.to = {message.from, message.id};
  auto withheld = withhold_stolen(run_, ring_, disk_, message, part.writes);
  if (!withheld)
    return net_.send(id, message.from, message.id, ring_.patience_ms(message.from), Refusal{withheld.error()});
  taken.withheld = std::move(*withheld);
  taken.writes = std::move(part.writes);
  taken.runs = runs_;
  taken.receipts = net_.receipts.begin(message.from, message.id);
  parts_.emplace(id, std::move(taken));
  go_on(id);
}

bool Relay::replaces(const RowsOfKey& write) const {
  if (run_.bug(PlantedBug::kRelayAtOnce)) return false;
  return std::any_of(write.rows.begin(), write.rows.end(), [&](const auto& entry) {
    const auto here = disk_.row({write.volume, write.partition_key, entry.first});
    return !here || !here->versions.empty();
  });
}

/// Whether W owners have it, or all that can be reached.
bool Relay::is_step_done(const Part& part) const {
  if (part.open.empty()) return true;
  return std::all_of(part.writes.begin() + static_cast<std::ptrdiff_t>(part.begin),
                     part.writes.begin() + static_cast<std::ptrdiff_t>(part.end), [&](const RowsOfKey& write) {
                       return met_by(ring_.placement.write_quorums(shard_of_write(write)), part.have);
                     });
}

/// Whether the present step waits for the holders of read leases.
bool Relay::is_held(std::uint64_t id, Part& part) {
  if (std::exchange(part.gated, part.end) == part.end || run_.bug(PlantedBug::kRelayBeforeHolders)) return part.is_held;
  const auto step = std::span(part.writes).subspan(part.begin, part.end - part.begin);
  const auto rows = [step] { return std::vector(step.begin(), step.end()); };
  // An owner has confirmed only the writes that it owns, but it reads all of them from its own copy.
  auto have_all = part.have;
  for (const auto& write : step) {
    std::erase_if(have_all, [&](NodeId node) { return !ring_.placement.owns(node, shard_of_write(write)); });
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
    } else if (!part.open.empty()) {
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
  part.have = {run_.config.self};
  Batch batch;
  std::set<NodeId> owners;
  RowPositions positions;
  for (auto i = part.begin; i < part.end; ++i) {
    const auto& write = part.writes[i];
    const auto merged = merge_into_store(run_, disk_, write.volume, write.partition_key, write.rows, batch, &positions);
    if (!merged) {
      fail(id, merged.error());
      return false;
    }
    Outbox::Entry told{write.volume, write.partition_key, nullptr};  // copied where somebody is to be told
    const auto shard = shard_of_write(write);
    for (const auto keeper : ring_.placement.keepers(ItemKind::kRow, shard)) {
      if (keeper == run_.config.self || keeper == part.to.node || !ring_.wants_all(keeper, ItemKind::kRow, shard))
        continue;
      if (ring_.placement.owns(keeper, shard)) {
        owners.insert(keeper);
        continue;
      }
      if (!told.rows) told.rows = std::make_shared<const std::vector<std::pair<Bytes, Row>>>(write.rows);
      outbox_.add(id, keeper, told);
    }
  }
  const auto origin = part.origin = run_.new_id();
  effects_.on_save_failure(origin, [this, id](const Error& error) { fail(id, error); });
  effects_.save(origin, std::move(batch));
  for (const auto owner : owners) ask(id, part, owner, part.begin, part.end, /*sync=*/false);
  return true;
}

void Relay::ask(std::uint64_t id, Part& part, NodeId owner, std::size_t begin, std::size_t end, bool sync) {
  if (!ring_.peers.healthy(owner)) return keep_hints(id, owner, begin, end);
  HandOver out{{}, sync};
  for (auto i = begin; i < end; ++i) {
    if (ring_.placement.owns(owner, shard_of_write(part.writes[i]))) out.writes.push_back(part.writes[i]);
  }
  const auto then = [this, id, &part, begin, end](const Outcome& got) {
    if (!got) return go_on_without(id, got.from, begin, end);
    part.owners.insert(got.from);
    if (begin == part.begin) part.have.push_back(got.from);
    go_on(id);
  };
  net_.calls.ask(part.open, owner, std::move(out), {.wait_ms = run_.config.request_timeout_ms}, then);
}

void Relay::keep_hints(std::uint64_t id, NodeId owner, std::size_t begin, std::size_t end) {
  const auto& part = parts_.at(id);
  Batch hints;
  for (auto i = begin; i < end; ++i) {
    const auto& write = part.writes[i];
    if (!ring_.placement.owns(owner, shard_of_write(write))) continue;
    backlog_.keep_hints(hints, owner, write.volume, write.partition_key, write.rows);
  }
  const auto origin = run_.new_id();
  effects_.on_save_failure(origin, [this, id](const Error& error) { fail(id, error); });
  effects_.save(origin, std::move(hints));
}

/// `owner` may lack these writes.
void Relay::go_on_without(std::uint64_t id, NodeId owner, std::size_t begin, std::size_t end) {
  keep_hints(id, owner, begin, end);
  go_on(id);
}

/// Asks the owners to sync, and answers when they have.
void Relay::sync(std::uint64_t id, Part& part) {
  if (!std::exchange(part.is_syncing, true)) {
    for (const auto owner : part.owners) {
      if (!ring_.peers.healthy(owner)) {
        keep_hints(id, owner, 0, part.writes.size());  // it may have lost power, and so all that it has confirmed
        continue;
      }
      net_.calls.ask(part.open, owner, SyncStore{}, {.wait_ms = run_.config.request_timeout_ms},
                     std::bind_front(&Relay::synced, this, id));
    }
  }
  if (!part.open.empty()) return;
  effects_.after_sync(run_.new_id(), [this, id] {
    const auto done = parts_.extract(id);
    if (!done) return;
    const auto& to = done.mapped().to;
    net_.send(run_.new_id(), to.node, to.id, ring_.patience_ms(to.node),
              WriteRowsReply{.withheld = done.mapped().withheld});
  });
}

void Relay::synced(std::uint64_t id, const Response<SyncStoreReply>& got) {
  auto& part = parts_.at(id);
  if (!got) return go_on_without(id, got.from, 0, part.writes.size());
  runs_[got.from] = got->run;
  if (part.runs[got.from] != got->run) ask(id, part, got.from, 0, part.writes.size(), /*sync=*/true);
  go_on(id);
}

void Relay::fail(std::uint64_t id, const Error& error) {
  outbox_.forget(id);
  const auto failed = parts_.extract(id);
  if (!failed) return;
  const auto& to = failed.mapped().to;
  net_.send(run_.new_id(), to.node, to.id, ring_.patience_ms(to.node), Refusal{error});
}

}  // namespace kinfs::cluster
