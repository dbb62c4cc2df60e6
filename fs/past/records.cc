#include "fs/past/records.h"

#include <algorithm>

#include "fs/format/keys.h"

namespace kinfs::fs {

/// The time is that of the last write, or of an earlier version that was mended. The hybrid clock tells when the
/// version was put, but only if it does not count: then it may stem from a clock that was a year ahead.
std::int64_t came_ns(const Version& version) {
  const auto clock_ms = version.hlc.physical_ms();
  if (version.time_ns != 0 && version.hlc != Hlc::from_ms(clock_ms)) return version.time_ns;
  return std::max(version.time_ns, std::min(clock_ms, kNeverNs / kMillisecondNs) * kMillisecondNs);
}

bool PastVersion::drop_content() {
  if (name.empty() || is_gap() || !was_in_row()) return false;
  const auto old = decode_entry(version.value);
  if (!old || old->body || old->type == FileType::kDirectory) return false;
  stub = encode(Entry{.mode = old->mode,
                      .uid = old->uid,
                      .gid = old->gid,
                      .mtime_ns = old->mtime_ns,
                      .file_id = old->file_id,
                      .acl = old->acl,
                      .own_host = old->own_host,
                      .own_file = old->own_file});
  version.value.clear();
  version.tree.reset();
  return true;
}

bool HistoryState::take_room(std::uint64_t size) {
  constexpr std::uint64_t kRecordBytes = 1500;
  const auto after = recent_bytes + size + kRecordBytes;
  const bool is_large = size > kInlineBytes;
  const auto most = is_large ? undoable_block_bytes : undoable_bytes;
  if (limits.days == 0 || after > most) return false;
  recent_bytes = after;
  return true;
}

std::int64_t last_removal_began(std::vector<std::int64_t> times_ns) {
  std::ranges::sort(times_ns, std::greater());
  const auto pause = std::ranges::adjacent_find(times_ns, [](auto a, auto b) { return a - b > kRemovalPauseNs; });
  return pause == times_ns.end() ? times_ns.back() : *pause;
}

void PastVersion::abridge() {
  constexpr std::size_t kMostBytes = 256;
  if (size <= kMostBytes || version.tree || is_gap()) return;
  auto entry = decode_entry(version.value);
  if (!entry || entry->type != FileType::kRegular || entry->root) return;
  is_text = entry->content.find('\0') == Bytes::npos;
  entry->content = bytes_view(sha256(entry->content));
  entry->size = entry->content.size();
  version.value = encode(*entry);
  is_abridged = true;
}

RunPart RunPart::of(const std::string& name, const Save& save) {
  const auto digest = md5(Bytes(bytes_view(file_id(save.first_of_run()))) + name);
  return {read_be64(bytes_view(digest)), save.event.sequence, save.event.sequence};
}

bool Forgetting::covers(const PastVersion& version, const RunPart& own) const {
  if (version.name.empty() || (!of_any_owner && version.uid != uid)) return false;
  if (!place.second.empty() && place.second != version.name) return false;
  const auto part = std::ranges::lower_bound(runs, own.run, {}, &RunPart::run);
  if (part != runs.end() && part->run == own.run && part->first <= own.first && own.last <= part->last) return true;
  const auto time_ns = place.second.empty() || goes_by_end ? version.went_ns : came_ns(version.version);
  return until_ns != 0 && from_ns <= time_ns && time_ns <= until_ns;
}

Bytes snapshot_tag(ByteView pool) { return Bytes(bytes_view(md5(pool)).substr(0, 8)); }

bool Forgetting::has_missed(ByteView pool, std::uint64_t serial) const {
  const auto tag = snapshot_tag(pool);
  const auto has_record = [&](const PoolMark& mark) { return mark.tag == tag && serial <= mark.serial; };
  return !runs.empty() && snapshots.find(tag) == Bytes::npos && std::ranges::none_of(pools, has_record);
}

std::optional<Save> common_save(const Facts& one, const Facts& other) {
  std::optional<Save> out;
  for (const auto* side : {&one, &other}) {
    for (const auto& save : side->seen) {
      if (one.has_seen(save) && other.has_seen(save) && (!out || out->hlc < save.hlc)) out = save;
    }
  }
  return out;
}

}  // namespace kinfs::fs
