#include "fs/format/lineage.h"

#include <algorithm>
#include <utility>

namespace kinfs::fs {
namespace {

using Lineage = std::vector<Ancestor>;

constexpr std::size_t kDigestBytes = sizeof(Digest256);
constexpr std::size_t kNoteBytes = 32;   // of attributes: mode, uid and gid share 16, each time has 8
constexpr std::size_t kChunkBytes = 64;  // the most that a root holds
constexpr ByteView kPlaced = "p", kWent = "w", kUndone = "u", kLogged = "l";

bool is_note(const Ancestor& ancestor) { return ancestor.event == EventId{}; }
bool is_note(const Ancestor& ancestor, ByteView kind) { return is_note(ancestor) && ancestor.root == kind; }
Save save_of(const Ancestor& ancestor) { return {ancestor.event, ancestor.event.sequence, ancestor.hlc}; }

// --- Reading ---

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

// --- Writing ---

Bytes root_of(const Entry& before, const Entry* next) {
  Bytes out(bytes_view(content_digest(before)));
  if (next == nullptr || before.unreadable || before.type == FileType::kDirectory) return out;
  const auto old = attributes_of(before);
  const auto now = attributes_of(*next);
  const std::size_t end = has_same_content(before, *next) ? kAttributes : kModified;  // each edit changes the times
  if (std::equal(old.begin(), old.begin() + end, now.begin())) return out;
  append_be32(out, before.mode);
  append_be32(out, before.uid);
  append_be64(out, before.gid);
  append_be64(out, static_cast<std::uint64_t>(before.mtime_ns));
  append_be64(out, static_cast<std::uint64_t>(before.atime_ns));
  return out;
}

void insert_at(std::ptrdiff_t at, Ancestor ancestor, Lineage* lineage) {
  lineage->insert(lineage->begin() + at, std::move(ancestor));
  lineage->resize(std::min(lineage->size(), kMaxLineage));
}

void say(ByteView kind, Hlc when, Lineage* lineage) {
  std::erase_if(*lineage, [kind](const Ancestor& a) { return is_note(a, kind); });
  insert_at(1, {EventId{}, when, Bytes(kind)}, lineage);
}

void say_place(const NamePlace& place, Lineage* lineage) {
  const Bytes all = Bytes(bytes_view(place.first)) + place.second;
  const auto chunks = (all.size() + kChunkBytes - 1) / kChunkBytes;
  lineage->resize(std::min(lineage->size(), kMaxLineage - chunks));
  for (std::size_t i = 0; i < chunks; ++i) {
    lineage->push_back({EventId{}, Hlc{i}, all.substr(i * kChunkBytes, kChunkBytes)});
  }
}

Lineage first_lineage(const Step& step) {
  constexpr std::size_t kMostKept = 4;  // a file that is made again and again must not grow by that
  if (step.kind == Step::Kind::kRenewal) return {Ancestor{EventId{}, step.placed.value_or(Hlc{}), {}}};
  if (step.kind == Step::Kind::kNoName) return {Ancestor{EventId{}, Hlc{}, "."}};  // see name_made_of()
  Lineage out;
  for (const auto& event : step.makings) out.push_back({event, Hlc{}, {}});
  if (step.marker == nullptr) return out;
  out = {Ancestor{}, Ancestor{step.marker->event, step.marker->hlc, {}}};
  for (const auto& ancestor : step.marker->lineage) {
    if (!is_note(ancestor) && out.size() <= kMostKept) out.push_back(ancestor);
  }
  return out;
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

std::vector<Ancestor> write_lineage(const Step& step, Hlc hlc) {
  if (step.parent == nullptr) return first_lineage(step);
  auto out = extend_lineage(*step.parent, root_of(*step.before, step.after));
  if (out.size() > 2 && out[1].event == out[2].event) out.erase(out.begin() + 1);  // the parent came from another name
  if (step.placed || step.kind == Step::Kind::kMoveHere) say(kPlaced, step.placed.value_or(hlc), &out);
  if (step.kind == Step::Kind::kMoveHere || step.kind == Step::Kind::kMoveOver) {
    insert_at(0, {step.parent->event, step.parent->hlc, {}}, &out);
  }
  if (step.kind == Step::Kind::kRemoval) out.front().root.clear();
  if (step.went) say(kWent, *step.went, &out);
  if (step.place) say_place(*step.place, &out);
  if (step.is_logged == true) say(kLogged, hlc, &out);
  for (const auto& save : step.undone) insert_at(0, {save.event, save.hlc, Bytes(kUndone)}, &out);
  return out;
}

}  // namespace kinfs::fs
