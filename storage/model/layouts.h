// The layouts of a cluster, and how far each member has applied the latest: the form on disk and in messages. For
// the meaning and the changes see cluster/core/layout/layout_history.h.
#pragma once

#include <cstddef>
#include <cstdint>
#include <map>
#include <optional>
#include <string>
#include <vector>

#include "storage/model/version.h"

namespace kinfs {

// Limits that decoding enforces: ten times what any cluster needs, so that no host can make others compute for
// hours.
inline constexpr std::uint32_t kMaxWeight = 1024;
inline constexpr std::size_t kMaxZoneBytes = 255;
inline constexpr std::size_t kMaxRoles = 4096;
inline constexpr std::size_t kMaxLayouts = 256;
inline constexpr std::uint32_t kMaxCopies = 1024;
inline constexpr std::uint64_t kMaxLayoutNumber = 1ull << 62;  // also of Tracker::turn; each grows by one at a time

/// The time and the author of a change: of two changes the later one counts.
struct Said {
  Hlc hlc;
  NodeId by{};
  auto operator<=>(const Said&) const = default;
};

/// A host's part in a layout.
struct Role {
  enum class Part : std::uint8_t {
    kMember = 0,
    kLeft = 1,     // owns nothing any more, and hands its data over
    kExcused = 2,  // as kLeft, but no host waits for it; for good: if it returns, it joins as a new host
  };
  Part part = Part::kMember;
  Said part_said;
  std::uint32_t weight = 1;  // weight of its share; 0 counts as 1
  std::string zone;
  Said share_said;     // of the weight, the zone, and whether it roams
  bool roams = false;  // has a copy of everything, and no share (cluster/core/layout/layout.h)
  /// Set if hosts have reaped rows without knowing this member. It may have the only copy of later versions, so each
  /// host lowers its floors to this clock when it learns of it (cluster/core/upkeep/reaper.h).
  std::optional<Hlc> floor_limit = {};
  bool operator==(const Role&) const = default;
};
using Roles = std::map<NodeId, Role>;

/// The id of a layout. Two layouts have one id only if they are equal: the hash covers the whole record.
struct LayoutId {
  std::uint64_t number = 0;
  std::uint64_t hash = 0;
  auto operator<=>(const LayoutId&) const = default;
};

/// The rule that finds owners (cluster/core/layout/layout.h). A layout keeps the rule that it was made with:
/// another rule would look for stored data on the wrong hosts.
enum class PlacementRule : std::uint32_t {
  kRing = 0,             // owners are the hosts that the ring names
  kBoundedLoads = 1,     // the same, but no host gets much more than its share
  kRowsEverywhere = 2,   // the same, each host keeps the keys too, unless there are too many, and hosts may roam
  kFilesEverywhere = 3,  // the same, but a few hosts own all rows of files
};
inline constexpr auto kLatestRule = PlacementRule::kFilesEverywhere;
/// The least rule of a cluster that hosts can join.
inline constexpr auto kCommonRule = PlacementRule::kBoundedLoads;

struct LayoutRecord {
  LayoutId id;
  std::uint32_t replicas = 3;     // N
  Roles roles;                    // of every host that ever was a member
  std::vector<LayoutId> parents;  // ascending
  bool computed = false;          // computed from its parents, which were all heads; else a host recorded a change
  PlacementRule rule = PlacementRule::kRing;
  bool operator==(const LayoutRecord&) const = default;
};

/// How far a member has applied the layouts, as the member itself reports it.
struct Tracker {
  std::uint64_t turn = 0;  // of two trackers the one with the greater turn counts; only the member itself raises it
  LayoutId acked, synced, read;
  auto operator<=>(const Tracker&) const = default;
};

/// Returns the id that `record` must have if its number is `number`.
LayoutId layout_id_of(std::uint64_t number, const LayoutRecord& record);

struct Layouts {
  LayoutRecord base;                  // number 0: the cluster has no layouts
  std::vector<LayoutRecord> records;  // layouts made since, ascending by id
  std::map<NodeId, Tracker> trackers;
  bool operator==(const Layouts&) const = default;
};

}  // namespace kinfs
