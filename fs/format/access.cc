// See access.h. Hosts must agree on ids, so Access and its bytes may never change.
#include "fs/format/access.h"

#include <algorithm>
#include <optional>
#include <set>
#include <string>
#include <utility>

#include "fs/format/acl.h"
#include "fs/format/facts.h"
#include "fs/format/keys.h"

namespace kinfs::fs {
namespace {

constexpr std::uint32_t kMayList = 05;  // read and search
constexpr std::uint32_t kMayWrite = 02;
constexpr std::uint32_t kStickyBit = 01000;
constexpr std::uint32_t kNotOwners = 077;
constexpr std::size_t kMostEarlierModes = 32;
constexpr std::size_t kPlainStampBytes = 12;     // a longer stamp has only the digest of its ACL
constexpr std::uint32_t kAnyOwner = 0xffffffff;  // no user has this number

/// What a directory allows, without the differences that give nobody a right. Its owner can take any right.
struct Access {
  std::uint32_t uid = 0;
  std::uint32_t gid = 0;  // 0 if its members have the rights of all others
  std::uint32_t group = 0, others = 0;
  bool is_sticky = false;
  bool operator==(const Access&) const = default;
};

Access access_of(const DirectoryAttributes& attributes) {
  Access out{.uid = attributes.uid, .group = attributes.mode >> 3 & 07, .others = attributes.mode & 07};
  // With an ACL, the bits of the group are only its mask.
  const bool has_team = attributes.acl.empty() ? attributes.gid != attributes.uid : has_full_group(attributes.acl);
  if (!has_team) out.group = (out.group & kMayList) | (out.others & kMayWrite);
  if (out.group != out.others && (attributes.acl.empty() || attributes.gid != attributes.uid)) out.gid = attributes.gid;
  out.is_sticky = (attributes.mode & kStickyBit) != 0 && ((out.group | out.others) & kMayWrite) != 0;
  // In a team's directory each member has the owner's rights. Git needs two such directories to be one.
  if (out.group == (kMayList | kMayWrite) && !out.is_sticky) out.uid = kAnyOwner;
  return out;
}

bool is_private(const DirectoryAttributes& attributes) {
  return (attributes.mode & attributes.mode >> 3 & kMayList) != kMayList;
}

/// Returns the events of the calls of mkdir(2) from which `version` stems; old data may tell none.
std::set<EventId> makings_in(const Version& version, const DirectoryAttributes& attributes) {
  std::set<EventId> out;
  for (const auto& ancestor : facts_of(version).recent) out.insert(ancestor.event);
  // Only mkdir(2) sets all attributes at once, in old data too.
  const auto set = attributes.mode_set;
  if (out.empty() && set != Hlc{} && attributes.owner_set == set && attributes.mtime_set == set) {
    out.insert(version.event);
  }
  return out;
}

/// Leaves in `out` the rights that `other` gives too. All hosts take the versions of a row in the same order.
void narrow(DirectoryAttributes* out, const DirectoryAttributes& other) {
  if (out->uid != other.uid && has_same_access(*out, other)) return;  // two members of one team
  out->mode = (out->mode & other.mode) | ((out->mode | other.mode) & (kStickyBit | 0700));
  if (out->uid != other.uid || out->gid != other.gid || out->acl != other.acl) out->mode &= ~kNotOwners;
  if (out->uid != other.uid) out->uid = 0;
  out->gid = std::min(out->gid, other.gid);
}

/// Names a change of the mode; later ones sort last. Concurrent changes have equal clocks if some clock was ahead.
Bytes mode_stamp(const DirectoryAttributes& attributes) {
  Bytes out;
  append_be64(out, attributes.mode_set.value);
  append_be32(out, attributes.mode);
  if (!attributes.acl.empty()) out += bytes_view(md5(attributes.acl));
  return out;
}

DirectoryId id_by_name(const NewDirectory& made, std::string_view name, std::uint64_t generation) {
  const auto id = directory_id(made.parent, name, generation);
  return made.is_local_top ? as_local_top(id) : id;
}

}  // namespace

bool has_same_access(const DirectoryAttributes& a, const DirectoryAttributes& b) {
  return access_of(a) == access_of(b) && a.acl == b.acl;
}

DirectoryId id_of_new(const NewDirectory& made, std::uint64_t generation) {
  const auto access = access_of(made.attributes);
  Bytes name(made.name);
  if (access != Access{.uid = made.parent_uid, .group = kMayList, .others = kMayList}) {
    name.push_back('\0');  // no name has this byte
    append_be32(name, access.uid);
    append_be32(name, access.gid);
    append_be32(name, (access.is_sticky ? kStickyBit : 0) | access.group << 3 | access.others);
  }
  return id_by_name(made, name, generation);
}

std::vector<DirectoryId> ids_of_earlier(const NewDirectory& made, std::uint64_t generation) {
  auto closed = made;  // cp -a and tar make a directory private, and give it its mode when it is full
  closed.attributes.mode = 0700;
  std::vector<DirectoryId> out{id_of_new(made, generation)};
  for (const auto& id : {id_by_name(made, made.name, generation), id_of_new(closed, generation)}) {
    if (std::find(out.begin(), out.end(), id) == out.end()) out.push_back(id);
  }
  return out;
}

std::vector<EventId> makings_of(const Row& row) {
  std::set<EventId> events;
  for (const auto& version : row.versions) {
    const auto attributes = decode_attributes(version.value);
    if (attributes && !version.tombstone) events.merge(makings_in(version, *attributes));
  }
  std::vector<EventId> out;
  for (const auto& event : events) {
    if (out.size() < kMaxLineage) out.push_back(event);
  }
  return out;
}

void note_replaced(const Row& row, Version* version) {
  auto facts = decode_facts(*version);
  if (!facts) return;
  for (const auto& replaced : row.versions) {
    if (facts->seen.size() < kMostRuns) facts->seen.push_back({replaced.event, replaced.event.sequence, replaced.hlc});
  }
  version->facts = encode(*facts);
}

void note_earlier_mode(const DirectoryAttributes& earlier, DirectoryAttributes* attributes) {
  auto& modes = attributes->earlier_modes;
  modes.insert(mode_stamp(earlier));
  while (modes.size() > kMostEarlierModes) modes.erase(modes.begin());
}

std::optional<std::vector<DirectoryAttributes>> rights_between(const DirectoryAttributes& earlier,
                                                               const DirectoryAttributes& later) {
  const auto first = mode_stamp(earlier);
  if (earlier.owner_set != later.owner_set || !later.earlier_modes.contains(first)) return std::nullopt;
  std::vector<DirectoryAttributes> out;
  for (const auto& stamp : later.earlier_modes) {
    if (stamp == first || earlier.earlier_modes.contains(stamp)) continue;
    if (stamp.size() != kPlainStampBytes) return std::nullopt;
    const auto mode = static_cast<std::uint32_t>(read_be64(ByteView(stamp).substr(4)));  // its last four bytes
    out.push_back({.mode = mode, .uid = later.uid, .gid = later.gid, .owner_set = later.owner_set});
  }
  return out;
}

std::optional<std::vector<DirectoryAttributes>> rights_until(const DirectoryAttributes& last) {
  if (last.earlier_modes.size() >= kMostEarlierModes) return std::nullopt;
  auto stamps = last.earlier_modes;
  stamps.insert(mode_stamp(last));
  std::vector<DirectoryAttributes> out;
  for (const auto& stamp : stamps) {
    if (stamp.size() < kPlainStampBytes) return std::nullopt;
    DirectoryAttributes one{.uid = last.uid, .gid = last.gid, .owner_set = last.owner_set};
    one.mode_set = Hlc{read_be64(stamp)};
    one.mode = static_cast<std::uint32_t>(read_be64(ByteView(stamp).substr(4)));
    if (stamp.size() > kPlainStampBytes) one.acl = last.acl;
    if (mode_stamp(one) != stamp) return std::nullopt;
    if (one.mode_set < last.owner_set) one.mode = permissions_of_all({one.mode, std::exchange(one.acl, {})}) * 0111;
    out.push_back(std::move(one));
  }
  return out;
}

void honour_closings(const Row& row, DirectoryAttributes* merged) {
  // Old data names no earlier modes. The mode of a mkdir(2) is left to keep_private().
  const auto is_chmod = [](const auto& one) { return !one.earlier_modes.empty() || one.mode_set > one.owner_set; };
  if (row.versions.size() < 2 || !is_chmod(*merged)) return;
  const auto seen = merged->earlier_modes;
  for (const auto& version : row.versions) {
    const auto other = decode_attributes(version.value);
    if (!other || version.tombstone || !is_chmod(*other) || (seen.empty() && other->earlier_modes.empty())) continue;
    if (!seen.contains(mode_stamp(*other))) keep_closed(merged, *other);
    note_earlier_mode(*other, merged);
  }
}

void keep_private(const Row& row, DirectoryAttributes* merged) {
  if (row.versions.size() < 2) return;
  std::set<std::set<EventId>> stems;
  std::optional<DirectoryAttributes> closed;
  for (const auto& version : row.versions) {
    const auto attributes = decode_attributes(version.value);
    if (!attributes || version.tombstone) continue;
    if (auto makings = makings_in(version, *attributes); !makings.empty()) stems.insert(std::move(makings));
    if (!is_private(*attributes)) continue;
    if (!closed) closed = *attributes;
    narrow(&*closed, *attributes);
  }
  if (stems.size() < 2 || !closed) return;
  merged->mode = closed->mode;
  merged->acl = closed->acl;
  merged->uid = closed->uid;
  merged->gid = closed->gid;
}

}  // namespace kinfs::fs
