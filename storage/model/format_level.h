// The format level says which stored fields all programs of a cluster can read. It only rises; see
// cluster/core/members/level_keeper.h.
#pragma once

#include <cstdint>
#include <map>

#include "storage/base/result.h"
#include "storage/model/version.h"

namespace kinfs {

/// A later release may name a level that is not listed here.
enum class FormatLevel : std::uint32_t {
  kLineages = 0,  // all releases
  kFacts = 1,     // Version::facts
  kComplete = 2,  // hard links, extended attributes, device files, locks between hosts, local folders
  /// Versions that their writer has not closed, or that a restore has put; snapshots; large teams; shared blocks,
  /// deltas and compressed messages; undated dots.
  kWriters = 3,
  kCopies = 4,  // patterns that hold for one host
};
inline constexpr auto kLatestLevel = FormatLevel::kCopies;

constexpr std::uint32_t number_of(FormatLevel level) { return static_cast<std::uint32_t>(level); }

/// The levels that the programs of one host read. A release that says nothing reads level 0.
struct HostLevels {
  FormatLevel daemon = FormatLevel::kLineages;
  FormatLevel all = FormatLevel::kLineages;  // the daemon and its mounts
  bool operator==(const HostLevels&) const = default;
};

/// The last word of a member. The later of two words counts.
struct LevelWord {
  HostLevels reads;
  Hlc said;
  bool operator==(const LevelWord&) const = default;
};
using LevelWords = std::map<NodeId, LevelWord>;

Bytes encode_level_words(const LevelWords& words);
/// Returns no words for bytes that cannot be read: the members repeat them.
LevelWords decode_level_words(ByteView bytes);

/// Returns the refusal of a program that reads only up to level `reads`, in a cluster at `level`.
Error too_old(FormatLevel reads, FormatLevel level);

}  // namespace kinfs
