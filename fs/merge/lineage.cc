#include "fs/merge/lineage.h"

#include <algorithm>
#include <utility>

namespace kinfs::fs {
namespace {

constexpr std::size_t kDigestBytes = sizeof(Digest256);
constexpr std::size_t kNoteBytes = 32;   // of attributes: mode, uid and gid share 16, each time has 8
constexpr std::size_t kChunkBytes = 64;  // the most that a root holds

const Bytes kPlaced = "p";
const Bytes kWent = "w";
const Bytes kUndone = "u";
const Bytes kLogged = "l";

bool is_undone(const Ancestor& ancestor) { return !is_note(ancestor) && ancestor.root == kUndone; }

}  // namespace

bool is_note(const Ancestor& ancestor) { return ancestor.event == EventId{}; }

FileAttributes attributes_of(const Entry& entry) {
  return {entry.mode, entry.uid, entry.gid, entry.mtime_ns, entry.atime_ns};
}

Bytes root_of(const Entry& before, const Entry* next) {
  const auto digest = content_digest(before);
  Bytes out(bytes_view(digest));
  if (next == nullptr || before.unreadable || before.type == FileType::kDirectory) return out;
  const auto old = attributes_of(before);
  auto now = attributes_of(*next);
  // Each edit changes the times. Only a change of attributes alone sets them for good.
  if (content_digest(*next) != digest) now.mtime_ns = old.mtime_ns, now.atime_ns = old.atime_ns;
  if (now == old) return out;
  append_be32(out, old.mode);
  append_be32(out, old.uid);
  append_be64(out, old.gid);
  append_be64(out, static_cast<std::uint64_t>(old.mtime_ns));
  append_be64(out, static_cast<std::uint64_t>(old.atime_ns));
  return out;
}

std::optional<Digest256> content_in(const Ancestor& ancestor) {
  if (is_note(ancestor) || ancestor.root.size() < kDigestBytes) return std::nullopt;
  Digest256 out{};
  std::copy_n(ancestor.root.begin(), kDigestBytes, out.begin());
  return out;
}

std::optional<FileAttributes> attributes_in(const Ancestor& ancestor) {
  if (is_note(ancestor) || ancestor.root.size() != kDigestBytes + kNoteBytes) return std::nullopt;
  const ByteView note = ByteView(ancestor.root).substr(kDigestBytes);
  const auto owner = read_be64(note);
  FileAttributes out;
  out.mode = static_cast<std::uint32_t>(owner >> 32);
  out.uid = static_cast<std::uint32_t>(owner);
  out.gid = static_cast<std::uint32_t>(read_be64(note, 8));
  out.mtime_ns = static_cast<std::int64_t>(read_be64(note, 16));
  out.atime_ns = static_cast<std::int64_t>(read_be64(note, 24));
  return out;
}

std::vector<Ancestor> lineage_over(const Version& before, Bytes root) {
  auto out = extend_lineage(before, std::move(root));
  if (out.size() > 2 && out[1].event == out[2].event) out.erase(out.begin() + 1);  // see say_moved_here()
  return out;
}

void say_moved_here(Version& version, bool is_placed) {
  auto& lineage = version.lineage;
  if (lineage.empty()) return;
  if (is_placed) say_placed(version, version.hlc);
  lineage.insert(lineage.begin(), {lineage.front().event, lineage.front().hlc, {}});
  lineage.resize(std::min(lineage.size(), kMaxLineage));
}

void say_placed(Version& version, Hlc when) {
  auto& lineage = version.lineage;
  std::erase_if(lineage, [](const Ancestor& a) { return is_note(a) && a.root == kPlaced; });
  if (lineage.empty()) return;
  lineage.insert(lineage.begin() + 1, {EventId{}, when, kPlaced});
  lineage.resize(std::min(lineage.size(), kMaxLineage));
}

Hlc placed_at(const Version& version) {
  const auto& lineage = version.lineage;
  const auto note =
      std::find_if(lineage.begin(), lineage.end(), [](const Ancestor& a) { return is_note(a) && a.root == kPlaced; });
  return note == lineage.end() ? Hlc{} : note->hlc;
}

void say_made_over(Version& version, const Version& marker) {
  constexpr std::size_t kMostKept = 4;  // a file that is made again and again must not grow by that
  version.lineage = {Ancestor{}, Ancestor{marker.event, marker.hlc, {}}};
  for (const auto& ancestor : marker.lineage) {
    if (!is_note(ancestor) && version.lineage.size() <= kMostKept) version.lineage.push_back(ancestor);
  }
}

bool is_first(const Version& version) { return version.lineage.empty() || is_note(version.lineage.front()); }

bool is_name_by_mender(const Version& version) { return version.lineage.size() == 1 && is_first(version); }

void say_logged(Version& version) {
  auto& lineage = version.lineage;
  if (is_first(version)) return;  // it is no other version's part
  std::erase_if(lineage, [](const Ancestor& a) { return is_note(a) && a.root == kLogged; });
  lineage.insert(lineage.begin() + 1, {EventId{}, version.hlc, kLogged});
  lineage.resize(std::min(lineage.size(), kMaxLineage));
}

bool is_logged(const Version& version) {
  return version.lineage.size() > 1 && is_note(version.lineage[1]) && version.lineage[1].root == kLogged;
}

void say_back(Version& version, const Version& undone) {
  version.lineage.insert(version.lineage.begin(), {undone.event, undone.hlc, kUndone});
  version.lineage.resize(std::min(version.lineage.size(), kMaxLineage));
}

bool is_from_undone(const Version& newer, const Version& version) {
  return std::any_of(version.lineage.begin(), version.lineage.end(), [&](const Ancestor& undone) {
    return is_undone(undone) && std::any_of(newer.lineage.begin(), newer.lineage.end(), [&](const Ancestor& ancestor) {
             return ancestor.event == undone.event && !is_undone(ancestor);
           });
  });
}

void say_unlinked(Version& marker) {
  if (!marker.lineage.empty()) marker.lineage.front().root.clear();
}

bool is_unlinked(const Version& marker) {
  return marker.tombstone && !marker.lineage.empty() && marker.lineage.front().root.empty();
}

bool says_unlinked(const Version& marker, const EventId& event) {
  return is_unlinked(marker) && descends_from(marker, event);
}

void say_place(Version& version, const NamePlace& place) {
  const Bytes all = Bytes(bytes_view(place.first)) + place.second;
  const auto chunks = (all.size() + kChunkBytes - 1) / kChunkBytes;
  auto& lineage = version.lineage;
  lineage.resize(std::min(lineage.size(), kMaxLineage - chunks));
  for (std::size_t i = 0; i < chunks; ++i) {
    lineage.push_back({EventId{}, Hlc{i}, all.substr(i * kChunkBytes, kChunkBytes)});
  }
}

std::optional<NamePlace> moved_to(const Version& marker) { return marker.tombstone ? place_in(marker) : std::nullopt; }

void say_went(Version& marker, Hlc when) {
  if (!marker.lineage.empty()) marker.lineage.insert(marker.lineage.begin() + 1, {EventId{}, when, kWent});
}

bool has_gone_before(const Version& marker) {
  return marker.lineage.size() > 1 && is_note(marker.lineage[1]) && marker.lineage[1].root == kWent;
}

Hlc went_at(const Version& marker) { return has_gone_before(marker) ? marker.lineage[1].hlc : marker.hlc; }

std::optional<NamePlace> place_in(const Version& version) {
  const auto& lineage = version.lineage;
  if (lineage.empty() || is_note(lineage.front())) return std::nullopt;
  auto chunk = lineage.end();
  do {
    --chunk;
    if (!is_note(*chunk) || chunk->root.empty()) return std::nullopt;
  } while (chunk->hlc != Hlc{});
  Bytes all;
  for (; chunk != lineage.end(); ++chunk) all += chunk->root;
  NamePlace out;
  if (all.size() <= out.first.size()) return std::nullopt;
  std::copy_n(all.begin(), out.first.size(), out.first.begin());
  out.second = all.substr(out.first.size());
  return out;
}

bool descends_from(const Version& version, const EventId& event) {
  return event != EventId{} && std::any_of(version.lineage.begin(), version.lineage.end(),
                                           [&](const Ancestor& a) { return a.event == event; });
}

bool is_same_file(const Version& a, const Version& b) {
  const auto events = own_events(a);
  const auto others = own_events(b);
  return std::any_of(events.begin(), events.end(),
                     [&](const auto& e) { return std::find(others.begin(), others.end(), e) != others.end(); });
}

std::vector<EventId> own_events(const Version& version) {
  std::vector<EventId> out;
  if (!version.tombstone) out.push_back(version.event);
  for (const auto& ancestor : version.lineage) {
    if (is_note(ancestor) && ancestor.root.empty()) break;
    if (!is_note(ancestor) && !is_undone(ancestor)) out.push_back(ancestor.event);
  }
  return out;
}

}  // namespace kinfs::fs
