#include "fs/format/lineage.h"

#include <algorithm>
#include <utility>

namespace kinfs::fs {
namespace {

using Lineage = std::vector<Ancestor>;

constexpr std::size_t kDigestBytes = sizeof(Digest256);
constexpr std::size_t kNoteBytes = 32;  // of attributes: mode, uid and gid share 16, each time has 8
constexpr ByteView kPlaced = "p", kWent = "w", kUndone = "u", kLogged = "l";

bool is_note(const Ancestor& ancestor) { return ancestor.event == EventId{}; }
bool is_note(const Ancestor& ancestor, ByteView kind) { return is_note(ancestor) && ancestor.root == kind; }
Save save_of(const Ancestor& ancestor) { return {ancestor.event, ancestor.event.sequence, ancestor.hlc}; }

std::optional<Digest256> content_in(const Lineage& lineage, const EventId& event) {
  for (const auto& ancestor : lineage) {
    if (is_note(ancestor) || ancestor.event != event || ancestor.root.size() < kDigestBytes) continue;
    Digest256 out{};
    std::copy_n(ancestor.root.begin(), kDigestBytes, out.begin());
    return out;
  }
  return std::nullopt;
}

std::optional<AttributeValues> attributes_in(const Ancestor& ancestor) {
  if (ancestor.root.size() != kDigestBytes + kNoteBytes) return std::nullopt;
  const auto at = [&](std::size_t i) { return static_cast<std::int64_t>(read_be64(ancestor.root, kDigestBytes + i)); };
  return AttributeValues{at(0) >> 32, at(0) & 0xffffffff, at(8), at(16), at(24)};
}

std::optional<NamePlace> place_in(const Lineage& lineage) {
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

/// Finds the ancestors that have the bytes of `entry`, and those that changed its attributes.
void read_changes(const Lineage& lineage, const Entry& entry, Facts* facts) {
  const auto digest = content_digest(entry);
  for (std::size_t i = 1; i < facts->identity.size() && content_in(lineage, facts->identity[i]) == digest; ++i) {
    facts->content.push_back(facts->seen[i - 1]);
  }
  auto now = attributes_of(entry);
  auto by = facts->self;
  for (const auto& ancestor : lineage) {
    if (is_note(ancestor) || ancestor.root.size() < kDigestBytes) continue;
    const auto before = attributes_in(ancestor).value_or(now);
    for (std::size_t attribute = 0; attribute < kAttributes; ++attribute) {
      if (!facts->changed[attribute] && before[attribute] != now[attribute]) facts->changed[attribute] = by;
    }
    now = before;
    by = save_of(ancestor);
  }
}

}  // namespace

Facts read_lineage(const Version& version) {
  const auto& lineage = version.lineage;
  Facts out;
  out.self = {version.event, version.event.sequence, version.hlc};
  out.content = {out.self};
  if (!version.tombstone) out.identity = {version.event};
  bool is_of_this_file = true;
  for (const auto& ancestor : lineage) {
    is_of_this_file &= !is_note(ancestor, "");
    if (is_note(ancestor, kPlaced)) out.placed = ancestor.hlc;
    if (is_note(ancestor) || (!out.recent.empty() && out.recent.back().event == ancestor.event)) continue;
    out.recent.push_back(save_of(ancestor));
    (ancestor.root == kUndone ? out.undone : out.seen).push_back(save_of(ancestor));
    if (is_of_this_file && ancestor.root != kUndone) out.identity.push_back(ancestor.event);
  }
  if (lineage.size() == 1 && is_note(lineage.front())) {
    out.origin = Facts::Origin::kRenewed;
    out.placed = lineage.front().hlc;
  }
  if (lineage.empty() || is_note(lineage.front())) return out;
  out.origin = Facts::Origin::kContinued;
  out.place = place_in(lineage);
  out.is_logged = lineage.size() > 1 && is_note(lineage[1], kLogged);
  if (lineage.size() > 1 && is_note(lineage[1], kWent)) out.went = lineage[1].hlc;
  if (version.tombstone) {
    out.is_removal = lineage.front().root.empty();
    out.last_content = content_in(lineage, lineage.front().event);
  } else if (const auto entry = decode_entry(version.value)) {
    read_changes(lineage, *entry, &out);
  }
  return out;
}

}  // namespace kinfs::fs
