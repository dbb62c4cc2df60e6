#include "cluster/core/effects/effects.h"

#include <spdlog/spdlog.h>

#include <algorithm>

#include "cluster/core/effects/save_checks.h"
#include "storage/model/record_codec.h"

namespace kinfs::cluster {

TreeRef Effects::reference_to(const BlockTree& tree, const RowKey& row) const {
  TreeRef ref{tree, row};
  const auto& book = disk_.dots.contacts();
  const auto is_present = [](const auto& member) { return member.second.left == Contact::kPresent; };
  if (std::ranges::all_of(book.members, is_present)) return ref;
  const auto known = disk_.store.tree_refs(tree_ref_key(ref), {}, 1);
  if (known) ref.born = known->refs.empty() ? book.departures : known->refs.front().born;
  return ref;
}

/// No effect reaches the runner, so nothing else could report the refusal.
void Effects::refuse_save(std::uint64_t origin, Error error) {
  constexpr std::int64_t kLogAgainMs = 1000;
  if (run_.now.mono_ms >= next_log_ms_) {
    spdlog::error("cannot save: {}", error.text);
    next_log_ms_ = run_.now.mono_ms + kLogAgainMs;
  }
  refused_.emplace(origin, std::move(error));
}

void Effects::note_save() {
  saved_in_ = run_.round();
  if (!unsynced_since_ms_) unsynced_since_ms_ = run_.now.mono_ms;
}

void Effects::save(std::uint64_t origin, Batch batch, std::optional<ClientId> writer) {
  if (batch.empty() || refused_.contains(origin)) return;
  if (auto checked = check_save(run_, ring_, disk_, batch); !checked)
    return refuse_save(origin, std::move(checked).error());
  guards_.openings.list(batch, writer.has_value());
  if (auto unguarded = guards_.obstacle(); unguarded && !batch.rows.empty() && !batch.makes_room())
    return void(refused_.emplace(origin, std::move(*unguarded)));
  run_.tick_soon();
  for (const auto& [key, row] : batch.rows) {
    guards_.changes(key);
    disk_.note_saved(this, key, &row, writer);
    for (const auto& version : row.versions) {
      if (!version.tree || (version.dot.node != run_.config.self && run_.bug(PlantedBug::kForgetTreeRef))) continue;
      batch.put_refs.push_back(reference_to(*version.tree, key));
    }
  }
  for (const auto& key : batch.erase_rows) {
    guards_.changes(key);
    disk_.note_saved(this, key, nullptr, writer);
  }
  auto& log = disk_.changes;
  for (const auto& ref : batch.put_refs) {
    log.unswept_files(this).add(tree_ref_prefix(ref.row.volume, ref.tree.file_id));
    // Inventories pass such references to and fro for minutes, and none keeps a block from giving way.
    const bool yields =
        ref.has_ended && (ring_.placement.head().roams(ref.kept_for) || ring_.peers.healthy(ref.kept_for));
    if (!yields && log.account(this).doubt(ref.tree.file_id)) log.note_changed_file(ref.tree.file_id);
  }
  for (const auto& ref : batch.drop_refs) log.note_changed_file(ref.tree.file_id);
  for (const auto& key : batch.erase_blocks) {
    log.note_block(this, key);
    log.account(this).doubt(key.file_id);
  }
  note_save();
  add_effect(origin, Save{std::move(batch)});
}

void Effects::save_block(std::uint64_t origin, const BlockKey& key, const SharedBytes& bytes, std::uint64_t age_ms,
                         const SharedBytes& patch, Checksum checksum) {
  disk_.changes.note_block(this, key);
  // 0 would say that it is not known, and keep it for ever.
  const auto put_at = age_ms < disk_.age_ms() ? disk_.age_ms() - age_ms : 1;
  note_save();
  add_effect(origin, SaveBlock{key, bytes, put_at, patch, checksum});
}

void Effects::save_committed(std::uint64_t origin, const NewBlock& block) {
  save_block(origin, block.key, block.bytes, 0, block.patch, block.checksum);
  // A journal sends blocks before their rows anyway.
  const bool is_alone = disk_.works_alone(partition_of(block.key.volume, block_partition_key(block.key)));
  if (!is_alone && !run_.bug(PlantedBug::kShowUnsynced)) barrier_.saved(block.key.hash, run_.last_id());
}

bool Effects::is_carried_out() const {
  return std::none_of(list_.begin(), list_.end(), [](const Effect& effect) {
    return std::holds_alternative<Save>(effect.what) || std::holds_alternative<SaveBlock>(effect.what);
  });
}

void Effects::add_output(Only<Sender>, std::uint64_t origin, decltype(Effect::what) what, std::int64_t until_ms) {
  const auto* sent = std::get_if<Send>(&what);
  const bool waits = sent != nullptr ? barrier_.holds(sent->message) : barrier_.holds(std::get<Reply>(what).answer);
  if (!waits) return add_effect(origin, std::move(what));
  auto release = [this, what = std::move(what), until_ms]() mutable {
    if (run_.now.mono_ms >= until_ms) return run_.count(&Counters::dropped_late);
    if (auto* late = std::get_if<Send>(&what))
      late->message.ttl_ms = static_cast<std::uint32_t>(until_ms - run_.now.mono_ms);
    add_effect(run_.new_id(), std::move(what));
  };
  after_sync(origin, std::move(release), until_ms);
  held_now_.insert(run_.last_id());
}

void Effects::after_sync(std::uint64_t origin, std::function<void()> then, std::int64_t until_ms) {
  const auto token = run_.new_id();
  syncs_.emplace(token, AfterSync{origin, std::move(then), until_ms});
  add_effect(origin, Sync{token});
  unsynced_since_ms_.reset();
  if (run_.bug(PlantedBug::kSyncBeforeDisk)) synced(token);
}

void Effects::synced(std::uint64_t token) {
  barrier_.synced(token);
  if (auto node = syncs_.extract(token)) node.mapped().then();
}

bool Effects::awaits_sync(std::uint64_t token) {
  const auto it = syncs_.find(token);
  if (it == syncs_.end() || it->second.until_ms > run_.now.mono_ms) return it != syncs_.end();
  syncs_.erase(it);
  return false;
}

void Effects::save_failed(std::uint64_t origin, const Error& error) {
  // These outputs may have the version of a commit that has just failed, also under another origin.
  for (const auto token : held_now_) syncs_.erase(token);
  // The runner skipped this origin's Sync: nobody will report it.
  const auto skipped = std::erase_if(syncs_, [&](const auto& entry) { return entry.second.origin == origin; });
  if (skipped != 0 && !unsynced_since_ms_) unsynced_since_ms_ = run_.now.mono_ms;
  if (auto node = failures_.extract(origin)) node.mapped()(error);
}

}  // namespace kinfs::cluster
