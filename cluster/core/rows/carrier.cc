#include "cluster/core/rows/carrier.h"

#include <algorithm>
#include <utility>

namespace kinfs::cluster {
namespace {
Error no_room_to_carry() {
  return {Errc::kNoSpace,
          "this host has no room for the large files of others; they and the changes after them wait for a near host"};
}
}  // namespace

Result<std::vector<std::uint32_t>> withhold_stolen(const Run& run, const Ring& ring, const OwnDisk& disk,
                                                   const Message& message, std::vector<RowsOfKey>& writes) {
  std::vector<std::uint32_t> out;
  auto all = std::exchange(writes, {});
  for (std::uint32_t i = 0; i < all.size(); ++i) {
    auto& write = all[i];
    const auto is_stolen = [&](const auto& entry) {
      return std::ranges::any_of(entry.second.versions, [&](const Version& version) {
        if (!ring.bans.is_stolen(version.dot.node)) return false;
        const auto here = disk.row({write.volume, write.partition_key, entry.first});
        return here && !(here->context.covers(version.dot) && here->context.has_seen(version));
      });
    };
    if (std::ranges::any_of(write.rows, is_stolen) && !run.bug(PlantedBug::kCarryForThieves)) {
      out.push_back(i);
    } else {
      writes.push_back(std::move(write));
    }
  }
  if (!out.empty() && ring.bans.is_news_to(message))
    return fail(Errc::kBusy, "some of these changes came from a stolen host; the others are taken at the next try");
  return out;
}

void Carrier::add_to(CatchUp& state, std::int64_t since_ms) const {
  if (refused_ms_ >= since_ms && ring_.needs_carriers() && lacks_room_())
    state.obstacle = Obstacle{run_.config.self, no_room_to_carry()};
}

bool Carrier::refuses(const Message& message) {
  if (ring_.roams() && !disk_.awaits_copy()) return false;
  replica_.refuse(run_.new_id(), {message.from, message.id},
                  {Errc::kBusy, "this host does not work on a copy of its own, so it carries no changes of others"});
  return true;
}

void Carrier::take(const Message& message, HandOver part) {
  if (refuses(message)) return;
  const auto origin = run_.new_id();
  const ReturnTo to{message.from, message.id};
  const auto left_out =
      withhold_stolen(run_, ring_, disk_, message, part.writes);  // the sender keeps its entries in any case
  if (!left_out) return replica_.refuse(origin, to, left_out.error());
  if (run_.bug(PlantedBug::kCarryInAnyOrder)) std::ranges::reverse(part.writes);
  Batch batch;
  RowPositions positions;
  for (const auto& write : part.writes) {
    auto next = batch.rows.size();
    const auto merged = merge_into_store(run_, disk_, write.volume, write.partition_key, write.rows, batch, &positions);
    if (!merged) return replica_.refuse(origin, to, merged.error());
    backlog_.begin_hints_of_put();
    for (; next < batch.rows.size(); ++next) {
      const auto& key = batch.rows[next].first;
      backlog_.keep_hint(batch, kJournal, key);
      if (!journal_.left().has_own_entry(key)) journal_.left().add(message.from, batch.add_hints.back());
    }
  }
  for (const auto& [key, row] : batch.rows) journal_.shrunk().note_change(key, disk_.row(key).value_or(Row()), row);
  replica_.save_rows(origin, to, /*sync=*/true, std::move(batch), nullptr);
}

void Carrier::take(const Message& message, WriteBlock write) {
  if (refuses(message)) return;
  const bool needs_entry = !disk_.store.has_hint(kJournal, write.key) && !run_.bug(PlantedBug::kCarryRowsAlone);
  write.hint_for.assign(needs_entry ? 1 : 0, kJournal);
  const auto before = backlog_.last_hint_sequence();
  replica_.write_block(message, write);
  if (needs_entry && backlog_.last_hint_sequence() != before)
    journal_.left().add(message.from, BlockHint{kJournal, backlog_.last_hint_sequence(), write.key});
}

void Carrier::take(const Message& message, const SyncBlocks& offer) {
  if (refuses(message)) return;
  const auto origin = run_.new_id();
  const ReturnTo to{message.from, message.id};
  const bool is_here = has_all(disk_, offer.blocks).value_or(false);
  // A block of the journal cannot be evicted.
  if (!is_here && lacks_room_()) {
    refused_ms_ = run_.now.mono_ms;
    return replica_.refuse(origin, to, no_room_to_carry());
  }
  Batch batch;
  for (const auto& hash : offer.blocks.hashes) {
    const auto key = offer.blocks.key(hash);
    if (is_here && !disk_.store.has_hint(kJournal, key)) backlog_.keep_hint(batch, kJournal, key);
  }
  for (const auto& entry : batch.add_block_hints) journal_.left().add(message.from, entry);
  effects_.on_save_failure(origin, [this, origin, to](const Error& error) { replica_.refuse(origin, to, error); });
  effects_.save(origin, std::move(batch));
  replica_.confirm(origin, to, /*sync=*/is_here, SyncBlocksReply{is_here});
}

}  // namespace kinfs::cluster
