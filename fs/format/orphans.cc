#include "fs/format/orphans.h"

#include "fs/format/keys.h"

namespace kinfs::fs {
namespace {

constexpr char kOrphanPrefix = 'o';  // before the partition key of the directory

}  // namespace

RowKey orphan_row(VolumeId volume, const NamePlace& place) {
  return {volume, kOrphanPrefix + partition_key(place.first), sort_key(place.second)};
}

std::optional<NamePlace> orphaned_name(const RowKey& key) {
  if (!key.partition_key.starts_with(kOrphanPrefix)) return std::nullopt;
  const auto directory = directory_of(ByteView(key.partition_key).substr(1));
  const auto name = name_of(key.sort_key);
  return directory && !name.empty() ? std::optional(NamePlace{*directory, name}) : std::nullopt;
}

std::optional<OrphanId> orphan_of(const Version& version) {
  if (version.tombstone) return std::nullopt;
  const auto entry = decode_entry(version.value);
  return entry && entry->branch ? std::optional(entry->branch->event) : std::nullopt;
}

}  // namespace kinfs::fs
