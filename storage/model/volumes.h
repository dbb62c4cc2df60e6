// The volumes of kind kv that a cluster has: the form on disk and in messages.
//
// A volume is defined by its name and the type of its values, which alone decide where its rows lie. So two hosts
// that make the same volume apart have made one, and a host that has not heard of it yet does no harm. Hosts apart
// may also make volumes with one name and different types. Each of these keeps its own values, and each command
// means the volume of its own type. A removed volume stays in the list, with a mark, and keeps its rows.
//
// Threading: pure functions.
#pragma once

#include <cstddef>
#include <string>
#include <utility>
#include <vector>

#include "storage/model/crdt.h"
#include "storage/model/key.h"
#include "storage/model/layouts.h"

namespace kinfs {

inline constexpr std::size_t kMaxVolumeNameBytes = 64;
/// No host makes a new volume once it knows kMostVolumes. Volumes made apart are kept up to kMaxVolumes, by name.
inline constexpr std::size_t kMostVolumes = 256;
inline constexpr std::size_t kMaxVolumes = 4 * kMostVolumes;

struct Volume {
  std::string name;  // see is_volume_name
  /// The policy or type of the values. "siblings" and "lww" are two ways to read the same values, and may be
  /// changed into each other; every other type is final.
  crdt::Type type = crdt::Type::kSiblings;
  Said created;  // the earliest
  Said changed;  // the last change of the type or of `is_removed`; the latest counts
  bool is_removed = false;
  bool operator==(const Volume&) const = default;
};

/// Ascending by volume_key.
using Volumes = std::vector<Volume>;

/// Returns the identity of a volume: equal keys mean one volume.
std::pair<std::string, crdt::Type> volume_key(const Volume& volume);
/// 1 to 64 characters of a-z, A-Z, 0-9, '.', '_', '-'; not "home", which is of kind fs.
bool is_volume_name(const std::string& name);

/// Commutative, associative, idempotent.
Volumes merge(const Volumes& a, const Volumes& b);
/// Returns `made` without the removed volumes, and with those that every cluster has: kv, counters, sets.
Volumes with_first_volumes(const Volumes& made);

/// The only encoder and decoder of volumes. Decoding fails with kCorrupt or kFormat.
Bytes encode_volumes(const Volumes& volumes);
Result<Volumes> decode_volumes(ByteView bytes);

/// Returns the row of a key. In all volumes but kv, the volume's number and the first bytes of the partition key
/// are a hash of 128 bits of the volume's identity. Numbers of 32 bits alone would collide some day, and mix two
/// volumes.
RowKey row_key_of(const Volume& volume, ByteView key);
/// Returns the length of the longest key that fits into a row key (kMaxKeyBytes).
std::size_t most_key_bytes(const Volume& volume);

}  // namespace kinfs
