#include "storage/disk/rocks_block_reader.h"

#include <utility>

namespace kinfs {
namespace {

constexpr std::size_t kMostDamagedPlaces = 64 << 10;  // then all places count as damaged

}  // namespace

void RocksBlockReader::note_damage(const BlockLocation& at) const {
  const std::lock_guard lock(mutex_);
  if (damaged_.size() < kMostDamagedPlaces) damaged_.emplace(at.segment, at.offset);
}

bool RocksBlockReader::has_met_damage(const BlockLocation& at) const {
  const std::lock_guard lock(mutex_);
  return damaged_.size() == kMostDamagedPlaces || damaged_.contains({at.segment, at.offset});
}

Result<Bytes> RocksBlockReader::unchecked(const BlockLocation& at, const Digest256& hash, BlockRange range) const {
  auto bytes = files_.read_unchecked(at, hash, range);
  if (!bytes) return bytes;
  if (auto ok = patches_.apply(at, hash, range, *bytes); !ok) return pass(std::move(ok));
  return bytes;
}

Result<SharedBytes> RocksBlockReader::whole(const BlockLocation& at, const BlockKey& key) const {
  auto bytes = unchecked(at, key.hash, {});
  if (bytes && sha256(*bytes) != key.hash) bytes = files_.mismatch(at, key.hash);
  if (!bytes) {
    note_damage(at);
    return pass(std::move(bytes));
  }
  sums_.learn(key, *bytes);
  return share(std::move(*bytes));
}

Result<SharedBytes> RocksBlockReader::part(const BlockLocation& at, const BlockKey& key, BlockRange range) const {
  const auto known = at.patch != 0 || at.length >= RocksPageSums::kLeastBytes ? sums_.find(key) : std::nullopt;
  if (!known) {
    auto block = whole(at, key);
    if (!block) return block;
    sums_.remember(key.hash, PageSums::of(**block));
    range = range.within((*block)->size());
    return range.length == (*block)->size() ? *block : share((*block)->substr(range.offset, range.length));
  }
  const auto pages = known->pages_of(range);
  auto bytes = unchecked(at, key.hash, pages);
  if (bytes && !known->match(pages, *bytes)) bytes = files_.mismatch(at, key.hash);
  if (!bytes) {
    note_damage(at);
    return pass(std::move(bytes));
  }
  range = BlockRange{range.offset - pages.offset, range.length}.within(bytes->size());
  return share(range.length == bytes->size() ? std::move(*bytes) : bytes->substr(range.offset, range.length));
}

std::optional<PageSums> RocksBlockReader::sums_after(const BlockLocation& base, const BlockKey& key,
                                                     const BlockPatch& patch, Checksum sum) const {
  if (sum == Checksum{} || !files_.has_outlasted_cuts(base) || has_met_damage(base)) return std::nullopt;
  const auto before = sums_.find(patch.base_of(key));
  if (!before) return std::nullopt;
  auto sums = before->after(patch, [&](BlockRange pages) { return unchecked(base, patch.base(), pages); });
  if (!sums || sums->checksum(key.hash) != sum) return std::nullopt;
  return std::move(*sums);
}

}  // namespace kinfs
