#include "daemon/host/checkpoint.h"

#include <algorithm>
#include <utility>

#include "fs/format/fields.h"
#include "storage/disk/checkpoint.h"

namespace kinfs::daemon {
namespace {

constexpr std::int64_t kCheckpointAfterMs = 2'000;
constexpr std::int64_t kMostCheckpointPauseMs = 60'000;
constexpr std::int64_t kCheckpointBytesPerMs = 4;  // on average, at most

Bytes stored_checkpoint(const Store& store) {
  auto found = store.past(kCheckpointKey, {}, {.rows = 1});
  return found && !found->empty() ? std::move(found->front().second) : Bytes();
}

std::uint64_t last_boot(const Store& store) { return store.meta().value_or(std::nullopt).value_or(NodeMeta{}).boot; }

/// Whether `stored` has all the work of `present`, and so little more that a sleeping disk should not wake for it.
/// `all_files`: about how many the store has.
bool is_good_enough(const Checkpoint& stored, const Checkpoint& present, std::uint64_t all_files) {
  constexpr std::uint64_t kFewFiles = 1000;
  using Files = cluster::UpkeepState::Files;
  const auto count = [all_files](const Files& files) { return files.is_all ? all_files : files.ids.size(); };
  const auto covers = [&](const Files& old, const Files& now) {
    return (old.is_all || (!now.is_all && std::ranges::includes(old.ids, now.ids))) &&
           count(old) <= count(now) + kFewFiles;
  };
  return stored.upkeep.owners == present.upkeep.owners && stored.copies.duty == present.copies.duty &&
         covers(stored.upkeep.to_sweep, present.upkeep.to_sweep) &&
         covers(stored.upkeep.to_reclaim, present.upkeep.to_reclaim) &&
         covers(stored.copies.files, present.copies.files) &&
         covers({.is_all = !stored.is_mended, .ids = {}}, {.is_all = !present.is_mended, .ids = {}}) &&
         (stored.upkeep.graves.size() == present.upkeep.graves.size() || all_files <= kFewFiles);
}

}  // namespace

std::optional<Checkpoint> Checkpoint::read(const Store& store) {
  auto found = fs::unpack<Checkpoint>(stored_checkpoint(store));
  if (!found || found->boot == 0 || found->boot != last_boot(store)) return std::nullopt;
  return std::move(*found);
}

CheckpointWriter::CheckpointWriter(Store& store, Platform& platform, std::function<Checkpoint()> present)
    : store_(store),
      platform_(platform),
      present_(std::move(present)),
      boot_(last_boot(store)),
      changed_ms_(platform.now().mono_ms) {}

void CheckpointWriter::saved(const Batch& batch) {
  if (!ends_checkpoint(batch)) return;
  changed_ms_ = platform_.now().mono_ms;
  due_ms_ = changed_ms_ + kCheckpointAfterMs;
}

/// Work also ends without any save, and blocks come without a batch. So the looks go on, less and less often.
void CheckpointWriter::tick() {
  const auto now_ms = platform_.now().mono_ms;
  if (now_ms < std::max(due_ms_, earliest_ms_)) return;
  due_ms_ = now_ms + std::clamp((now_ms - changed_ms_) / 2, kCheckpointAfterMs, kMostCheckpointPauseMs);
  if (!store_.usage().full) write(/*is_last=*/false);  // it would take the space that the store keeps for removals
}

void CheckpointWriter::write(bool is_last) {
  auto checkpoint = present_();
  checkpoint.boot = boot_;
  auto bytes = fs::pack(checkpoint);
  earliest_ms_ = platform_.now().mono_ms + std::ssize(bytes) / kCheckpointBytesPerMs;
  if (bytes == stored_checkpoint(store_)) return;
  const auto stored = is_last ? std::nullopt : Checkpoint::read(store_);
  if (stored && is_good_enough(*stored, checkpoint, store_.usage().rows_estimate)) return;
  Batch batch;
  batch.put_past.emplace_back(kCheckpointKey, std::move(bytes));
  (void)store_.apply(batch);  // the next look tries again
}

}  // namespace kinfs::daemon
