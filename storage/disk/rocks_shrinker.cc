#include "storage/disk/rocks_shrinker.h"

#include "storage/disk/damage.h"
#include "storage/disk/disk_room.h"
#include "storage/disk/rocks_descent.h"
#include "storage/disk/rocks_options.h"
#include "storage/disk/rocks_usage.h"

namespace kinfs {
namespace {

constexpr std::uint64_t kFewBytes = 1 << 20, kSomeBytes = 8 << 20, kManyBytes = 32 << 20;
constexpr std::chrono::milliseconds kBurstOfWrites(250), kLongestWritePause(150);

}  // namespace

RocksShrinker::RocksShrinker(Parts parts) : parts_(std::move(parts)) {
  ledgers_.reserve(parts_.families.size());
  for (auto* family : parts_.families) ledgers_.push_back({family});
}

void RocksShrinker::note(const rocksdb::WriteBatch& batch) {
  (void)batch.Iterate(this);
  const auto before = std::exchange(logged_bytes_, logged_bytes_ + batch.GetDataSize());
  if (before / kFewBytes != logged_bytes_ / kFewBytes) busy_at_ = Clock::now();
}

/// A look at each entry would slow writes down. The sums and the node's record keep their size.
rocksdb::Status RocksShrinker::DeleteCF(std::uint32_t id, const rocksdb::Slice& key) {
  constexpr std::uint64_t kOneIn = 16;
  if (random_() % kOneIn != 0 || id == parts_.families[kSums]->GetID() || id == parts_.families[kMeta]->GetID())
    return {};
  for (auto& one : ledgers_) {
    if (rocksdb::PinnableSlice old; one.family->GetID() == id && parts_.db.Get({}, one.family, key, &old).ok())
      one.stale_bytes += kOneIn * (key.size() + old.size());
  }
  return {};
}

bool RocksShrinker::is_quiet() const { return Clock::now() - busy_at_ >= std::chrono::seconds(5); }

/// A descent may rewrite the whole family. So it needs a gain in proportion, or takes at most a tenth of the time.
bool RocksShrinker::is_due(const Ledger& one, const StoreUsage& disk) const {
  if (parts_.guard.take_refusal(one.family->GetName())) return true;
  if (one.retry_at_room != UINT64_MAX && parts_.ballast.room() >= one.retry_at_room) return true;
  std::uint64_t bytes = 0;
  parts_.db.GetIntProperty(one.family, rocksdb::DB::Properties::kLiveSstFilesSize, &bytes);
  // The work must not end as soon as one block fits.
  const bool is_tight = disk.free_bytes < 2 * kBlockReserves * reserve_of(disk.total_bytes);
  if (!is_tight && disk.free_bytes >= disk.total_bytes / 20)
    return is_quiet() && one.stale_bytes >= std::max(kManyBytes, bytes / 2);
  if (one.stale_bytes >= std::max(disk.full || (is_tight && is_quiet()) ? kFewBytes : kManyBytes, bytes / 8))
    return true;
  if (Clock::now() < one.rests_until) return false;
  return (one.may_have_more && bytes >= kFewBytes) ||
         (disk.full && one.stale_bytes >= std::clamp(bytes / 64, kFewBytes, kManyBytes));
}

void RocksShrinker::tend() {
  tended_at_ = Clock::now();
  const auto disk = usage_of_disk(parts_.path);
  // A log goes only when all families are flushed.
  if (disk.full && logged_bytes_ >= (is_quiet() ? kFewBytes : kSomeBytes)) flush();
  if (descent_.valid()) {
    if (descent_.wait_for(std::chrono::seconds(0)) != std::future_status::ready) return;
    finish();
  }
  if (disk.full && parts_.ballast.room() < Ballast::kSlackBytes) return;
  for (std::size_t i = 0; i < ledgers_.size(); ++i) {
    turn_ = (turn_ + 1) % ledgers_.size();
    auto& one = ledgers_[turn_];
    if (!is_due(one, disk)) continue;
    one = {.family = one.family, .may_have_more = false};
    if (!noted_damage(parts_.path).empty()) return;  // RocksDB would take no more writes once it has met the damage
    flush();
    began_at_ = Clock::now();
    began_with_room_ = parts_.ballast.room();
    descent_ = std::async(std::launch::async, [this, family = one.family] {
      return descend(parts_.db, family, parts_.ballast, stops_, parts_.changed);
    });
    return;
  }
}

/// A flush that fails would stop all writes.
void RocksShrinker::flush() {
  if (std::min(buffered_bytes(parts_.db), logged_bytes_) + Ballast::kSlackBytes > parts_.ballast.room()) return;
  logged_bytes_ = 0;
  parts_.flush();
}

void RocksShrinker::finish() {
  auto& one = ledgers_[turn_];
  const auto status = descent_.get();
  parts_.guard.take_refusal(one.family->GetName());  // from before the descent
  one.rests_until = Clock::now() + 9 * (Clock::now() - began_at_);
  one.may_have_more = status.IsAborted();
  // Room that has come since the descent began may have come too late for it.
  if (status.IsNoSpace() || RocksGuard::is_refusal(status))
    one.retry_at_room = std::min(began_with_room_, parts_.ballast.room()) + kSomeBytes;
}

void RocksShrinker::charge(std::uint64_t bytes) {
  constexpr std::uint64_t kBytesPerMicrosecond = 4;
  if (!descent_.valid()) return;
  const auto now = Clock::now();
  charged_until_ = std::min(std::max(charged_until_, now) + std::chrono::microseconds(bytes / kBytesPerMicrosecond),
                            now + kBurstOfWrites + kLongestWritePause);
}

bool RocksShrinker::is_outrun() const { return descent_.valid() && charged_until_ > Clock::now() + kBurstOfWrites; }

void RocksShrinker::stop() {
  if (!descent_.valid()) return;
  stops_ = true;
  finish();
  stops_ = false;
}

}  // namespace kinfs
