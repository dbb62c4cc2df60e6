// Makes the lineages of the oldest stored versions (fs/format/lineage.h), which kinfs only reads.
#pragma once

#include <algorithm>

#include "fs/format/step.h"

namespace kinfs::fs::old_rows {

using Lineage = std::vector<Ancestor>;
inline constexpr std::size_t kChunkBytes = 64;  // the most that a root holds

inline Lineage extend_lineage(const Version& base, Bytes base_root) {
  Lineage out{{base.event, base.hlc, std::move(base_root)}};
  out.insert(out.end(), base.lineage.begin(), base.lineage.end());
  out.resize(std::min(out.size(), kMaxLineage));
  return out;
}

inline Bytes root_of(const Entry& before, const Entry* next) {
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

inline void insert_at(std::ptrdiff_t at, Ancestor ancestor, Lineage* lineage) {
  lineage->insert(lineage->begin() + at, std::move(ancestor));
  lineage->resize(std::min(lineage->size(), kMaxLineage));
}

inline void say(ByteView kind, Hlc when, Lineage* lineage) {
  std::erase_if(*lineage, [kind](const Ancestor& a) { return a.event == EventId{} && a.root == kind; });
  insert_at(1, {EventId{}, when, Bytes(kind)}, lineage);
}

inline void say_place(const NamePlace& place, Lineage* lineage) {
  const Bytes all = Bytes(bytes_view(place.first)) + place.second;
  const auto chunks = (all.size() + kChunkBytes - 1) / kChunkBytes;
  lineage->resize(std::min(lineage->size(), kMaxLineage - chunks));
  for (std::size_t i = 0; i < chunks; ++i) {
    lineage->push_back({EventId{}, Hlc{i}, all.substr(i * kChunkBytes, kChunkBytes)});
  }
}

inline Lineage first_lineage(const Step& step) {
  constexpr std::size_t kMostKept = 4;  // a file that is made again and again must not grow by that
  if (step.kind == Step::Kind::kRenewal) return {Ancestor{EventId{}, step.placed.value_or(Hlc{}), {}}};
  if (step.kind == Step::Kind::kNoName) return {Ancestor{EventId{}, Hlc{}, "."}};  // see name_made_of()
  Lineage out;
  for (const auto& event : step.makings) out.push_back({event, Hlc{}, {}});
  if (step.marker == nullptr) return out;
  out = {Ancestor{}, Ancestor{step.marker->event, step.marker->hlc, {}}};
  for (const auto& ancestor : step.marker->lineage) {
    if (ancestor.event != EventId{} && out.size() <= kMostKept) out.push_back(ancestor);
  }
  return out;
}

inline std::vector<Ancestor> write_lineage(const Step& step, Hlc hlc) {
  if (step.parent == nullptr) return first_lineage(step);
  auto out = extend_lineage(*step.parent, root_of(*step.before, step.after));
  if (out.size() > 2 && out[1].event == out[2].event) out.erase(out.begin() + 1);  // the parent came from another name
  if (step.placed || step.kind == Step::Kind::kMoveHere) say("p", step.placed.value_or(hlc), &out);
  if (step.kind == Step::Kind::kMoveHere || step.kind == Step::Kind::kMoveOver) {
    insert_at(0, {step.parent->event, step.parent->hlc, {}}, &out);
  }
  if (step.kind == Step::Kind::kRemoval) out.front().root.clear();
  if (step.went) say("w", *step.went, &out);
  if (step.place) say_place(*step.place, &out);
  if (step.is_logged == true) say("l", hlc, &out);
  for (const auto& save : step.undone) insert_at(0, {save.event, save.hlc, "u"}, &out);
  return out;
}

}  // namespace kinfs::fs::old_rows
