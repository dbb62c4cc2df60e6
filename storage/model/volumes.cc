#include "storage/model/volumes.h"

#include <algorithm>
#include <map>
#include <tuple>

namespace kinfs {
namespace {

constexpr std::size_t kNumberBytes = 4;
constexpr std::uint32_t kHashed = 1u << 31;  // no such number is home's or kv's

bool is_plain(crdt::Type type) { return type == crdt::Type::kSiblings || type == crdt::Type::kLww; }

/// Returns the hash of the volume's identity; nullopt if the volume has a number of its own.
std::optional<Digest128> hash_of(const Volume& volume) {
  const auto [name, type] = volume_key(volume);
  if (name == "kv" && is_plain(type)) return std::nullopt;
  CanonicalWriter w;
  w.bytes("kinfs volume").bytes(name).u64(static_cast<std::uint64_t>(type));
  return short_sha256(w.out());
}

}  // namespace

std::pair<std::string, crdt::Type> volume_key(const Volume& volume) {
  return {volume.name, is_plain(volume.type) ? crdt::Type::kSiblings : volume.type};
}

bool is_volume_name(const std::string& name) {
  const auto is_good = [](char c) {
    return (c >= 'a' && c <= 'z') || (c >= 'A' && c <= 'Z') || (c >= '0' && c <= '9') || c == '.' || c == '_' ||
           c == '-';
  };
  return !name.empty() && name.size() <= kMaxVolumeNameBytes && name != "home" &&
         std::all_of(name.begin(), name.end(), is_good);
}

Volumes merge(const Volumes& a, const Volumes& b) {
  std::map<std::pair<std::string, crdt::Type>, Volume> all;
  for (const auto* side : {&a, &b}) {
    for (const auto& volume : *side) {
      const auto [known, is_new] = all.emplace(volume_key(volume), volume);
      if (is_new) continue;
      auto& v = known->second;
      v.created = std::min(v.created, volume.created);
      if (std::tie(v.changed, v.type, v.is_removed) < std::tie(volume.changed, volume.type, volume.is_removed)) {
        v.changed = volume.changed;
        v.type = volume.type;
        v.is_removed = volume.is_removed;
      }
    }
  }
  Volumes out;
  for (auto& [key, volume] : all) {
    if (out.size() < kMaxVolumes) out.push_back(std::move(volume));
  }
  return out;
}

Volumes with_first_volumes(const Volumes& made) {
  static const Volumes kFirst = {{"counters", crdt::Type::kCounter, {}, {}},
                                 {"kv", crdt::Type::kSiblings, {}, {}},
                                 {"sets", crdt::Type::kSet, {}, {}}};
  auto out = merge(kFirst, made);
  std::erase_if(out, [](const Volume& one) { return one.is_removed; });
  return out;
}

RowKey row_key_of(const Volume& volume, ByteView key) {
  const auto hash = hash_of(volume);
  if (!hash) return {kVolumeKv, Bytes(key), ""};
  const auto number = static_cast<std::uint32_t>(read_be64(bytes_view(*hash)) >> 32);
  Bytes partition_key(bytes_view(*hash).substr(kNumberBytes));
  return {VolumeId{number | kHashed}, partition_key.append(key), ""};
}

std::size_t most_key_bytes(const Volume& volume) {
  return kMaxKeyBytes - (hash_of(volume) ? sizeof(Digest128) - kNumberBytes : 0);
}

}  // namespace kinfs
