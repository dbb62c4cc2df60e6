#include "storage/disk/rocks_purge.h"

#include <chrono>

#include "storage/disk/disk_room.h"
#include "storage/disk/rocks_errors.h"
#include "storage/disk/rocks_options.h"
#include "storage/disk/rocks_page_sums.h"

namespace kinfs {

bool RocksPurge::has_room(rocksdb::DB& db, const StoreUsage& disk) {
  std::uint64_t table_bytes = 0;
  db.GetAggregatedIntProperty(rocksdb::DB::Properties::kLiveSstFilesSize, &table_bytes);
  return !disk.full && disk.free_bytes >= table_bytes + reserve_of(disk.total_bytes);
}

RocksPurge::RocksPurge(Parts parts, Store::PurgeOf what) : parts_(std::move(parts)), what_(what) {
  begin([this] { return find_groups(); });
}

RocksPurge::~RocksPurge() {
  if (!job_.valid()) return;
  stops_ = true;
  parts_.db.DisableManualCompaction();
  job_.wait();
  parts_.db.EnableManualCompaction();
}

std::optional<Result<void>> RocksPurge::go_on() {
  constexpr std::chrono::milliseconds kAtOnce(25);
  if (job_.valid()) {
    if (job_.wait_for(std::chrono::seconds(0)) != std::future_status::ready) return std::nullopt;
    if (auto done = job_.get(); !done) outcome_ = std::move(done);
  }
  if (is_ending_) return outcome_;
  const auto until = std::chrono::steady_clock::now() + kAtOnce;
  while (outcome_ && !groups_.empty()) {
    outcome_ = move_one();
    if (std::chrono::steady_clock::now() < until) continue;
    begin(parts_.sync);  // frees the old stems, so that a purge needs little room
    return std::nullopt;
  }
  is_ending_ = true;
  // Only this thread can know that each block before the end has its entry in the index.
  begin([this, end = parts_.blocks.end()] {
    const auto wiped = wipe_segments(end), compacted = compact();
    return wiped ? compacted : wiped;
  });
  return std::nullopt;
}

Result<void> RocksPurge::each_block(const std::function<void(BlockKey, const BlockLocation&)>& visit) const {
  auto options = iteration();
  options.fill_cache = false;
  const std::unique_ptr<rocksdb::Iterator> it(parts_.db.NewIterator(options, parts_.families[kBlocks]));
  for (it->SeekToFirst(); it->Valid(); it->Next()) {
    if (stops_) return fail(Errc::kBusy, parts_.path + " is being closed");
    auto key = parse_block_key(view(it->key()));
    const auto at = decode_location(view(it->value()));
    if (!key || !at) return corrupt(parts_.path + " has a damaged entry in its index of blocks");
    visit(std::move(*key), *at);
  }
  return it->status().ok() ? Result<void>() : rocks_fail(it->status(), parts_.path);
}

/// A group that grows between the two scans must not seem clean, so the records are matched by their numbers.
Result<void> RocksPurge::find_groups() {
  auto unmet = parts_.patches.all_records();
  if (!unmet) return pass(std::move(unmet));
  if (unmet->empty()) return {};
  std::map<BlockFiles::Position, std::optional<BlockKey>> members;
  auto done = each_block([&](BlockKey key, const BlockLocation& at) {
    const auto group = unmet->find({at.segment, at.offset});
    if (group == unmet->end() || at.is_borrowed || at.length == 0) return;
    std::erase(group->second, at.patch);
    members[group->first] = std::move(key);
  });
  for (const auto& [place, numbers] : *unmet) {
    if (done && !numbers.empty()) groups_.push_back({{place.first, place.second}, std::move(members[place])});
  }
  return done;
}

/// Blocks may come and go between two steps, so each step asks the index anew.
Result<void> RocksPurge::move_one() {
  auto& group = groups_.front();
  if (!group.member) {
    rocksdb::WriteBatch out;
    auto done = parts_.patches.drop_group(out, group.at).and_then([&] { return parts_.write(out); });
    groups_.pop_front();
    return done;
  }
  auto next = parts_.patches.first_member(*group.member, group.at);
  if (!next) return pass(std::move(next));
  auto done = *next ? parts_.move(**next, std::exchange(group.moved, *next)) : Result<void>();
  if (!done && done.error().code != Errc::kCorrupt) return done;
  if (!*next || !done) groups_.pop_front();  // a damaged group ends when the scrub has fetched its blocks
  return {};
}

Result<void> RocksPurge::wipe_segments(BlockFiles::Position end) const {
  std::vector<BlockFiles::Extent> used;
  // The sync comes second: no power cut may bring back an entry that the scan has missed.
  auto done =
      each_block([&](const BlockKey&, const BlockLocation& at) { used.emplace_back(at); }).and_then(parts_.sync);
  if (!done) return done;
  if (const auto left = damage_left(parts_.path); !left.empty()) return fail(Errc::kRefused, left.front());
  if (!parts_.blocks.sync_mark()) return fail(Errc::kIo, "cannot write " + parts_.path + "/blocks/SYNCED");
  return parts_.blocks.wipe_all_but(std::move(used), end, stops_);
}

Result<void> RocksPurge::compact() const {
  // RocksDB would take no more writes once it has met the damage.
  if (!noted_damage(parts_.path).empty()) return corrupt(parts_.path + " has a damaged database");
  if (auto synced = parts_.sync(); !synced) return synced;  // a flush must not touch a log that has failed
  auto& db = parts_.db;
  auto status = db.Flush(rocksdb::FlushOptions(), parts_.families);  // a log goes only when all families are flushed
  rocksdb::CompactRangeOptions options;
  options.exclusive_manual_compaction = false;
  options.bottommost_level_compaction = rocksdb::BottommostLevelCompaction::kForceOptimized;
  if (what_ == Store::PurgeOf::kAll) {
    for (auto* family : {parts_.families[kRows], parts_.families.back()}) {
      if (status.ok()) status = db.CompactRange(options, family, nullptr, nullptr);
    }
  } else {
    // The sum of a page would confirm a guess at its bytes.
    for (const auto& [first, end] : {std::pair(RocksPatches::kFirstKey, RocksPatches::kEndKey),
                                     std::pair(RocksPageSums::kPrefix, RocksPageSums::kEndKey)}) {
      const auto from = slice(first), to = slice(end);
      if (status.ok()) status = db.CompactRange(options, parts_.families.back(), &from, &to);
    }
  }
  return status.ok() ? Result<void>() : rocks_fail(status, parts_.path);
}

}  // namespace kinfs
