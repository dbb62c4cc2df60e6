// Working versions: see open_file.h.
#include "fs/files/open_file.h"

#include <algorithm>

#include "fs/format/facts.h"
#include "fs/merge/parts.h"

namespace kinfs::fs {

void OpenFile::touch(std::int64_t mono_ms, std::int64_t wall_ns) {
  draft.change(mono_ms);
  ctime_ns = wall_ns;
}

bool OpenFile::stays_behind(const Shown& now) const {
  // A read may miss what was written a moment ago.
  return shown && writers.keep_base() && !has_same_content(shown->entry, now.entry) &&
         !shown->facts.descends_from(now.facts.self) && shown->version.event != now.version.event;
}

bool OpenFile::is_locked_whole() const {
  return std::ranges::any_of(locked, [](const LockRange& range) {
    return range.is_exclusive && (range.first == kFlockByte || (range.first == 0 && range.last == kLastLockByte));
  });
}

void OpenFile::goes_to(const Entry& next) {
  if (shown && !writers.empty() && !has_same_content(shown->entry, next)) writers.leave(*shown);
}

void OpenFile::take_attributes(const Entry& before, const Entry& now) {
  const Entry own{.mode = entry.mode, .uid = entry.uid, .gid = entry.gid};
  const bool has_other_bytes = (content && content->dirty()) || !has_same_content(entry, now);
  const auto take = [&](auto attribute) {
    if (entry.*attribute == before.*attribute) entry.*attribute = now.*attribute;
  };
  for (const auto attribute : {&Entry::mode, &Entry::uid, &Entry::gid}) take(attribute);
  for (const auto attribute : {&Entry::mtime_ns, &Entry::atime_ns}) take(attribute);
  take(&Entry::acl);
  entry.mode &= ~06000U | set_id_bits_for(entry, own) | (has_other_bytes ? 0 : set_id_bits_for(entry, now));
  auto xattrs = now.xattrs;
  if (has_other_bytes) xattrs.erase(kCapability);
  merge_xattrs(xattrs, &entry.xattrs);
}

bool OpenFile::stand_on(const RowState& state, const EventId& event, const Entry& own) {
  const auto* now = shown_with(state, event);
  if (now == nullptr) return false;
  auto next = *now;
  dots = superseded_by_write(state.view, now);
  if (!has_same_content(now->entry, own)) {
    // The version has changed only attributes, and the name shows them with the bytes of another host.
    std::erase_if(next.dots, [&](const Dot& dot) { return state.row.find(dot)->event != event; });
    next.version = *state.row.find(next.dots.front());
    next.facts = facts_of(next.version);
    next.entry = own;
    dots = next.dots;
  } else if (now->dots.size() > 1) {
    take_attributes(own, now->entry);  // the next put supersedes the versions that have changed them
  }
  shown = std::move(next);
  return true;
}

const Shown* shown_with(const RowState& state, const EventId& event) {
  for (const auto& shown : state.view.names) {
    for (const auto& dot : shown.dots) {
      const auto* version = state.row.find(dot);
      if (version != nullptr && version->event == event) return &shown;
    }
  }
  return nullptr;
}

void adopt(OpenFile& file, Client& client, BlockCache& cache, VolumeId volume, const RowPtr& state,
           const Shown& shown) {
  // Blocks lie under the id of their file, and equal bytes of two files may be one version to the row.
  const bool same_bytes = file.content && file.shown && file.shown->version.event == shown.version.event &&
                          file.entry.file_id == shown.entry.file_id;
  file.goes_to(shown.entry);
  file.base = state;
  file.shown = shown;
  file.dots = superseded_by_write(state->view, &shown);
  file.name = shown.name;
  file.entry = shown.entry;
  file.ctime_ns = shown.version.time_ns;
  if (!same_bytes) {
    file.content = std::make_shared<FileContent>(client, cache, volume, file.entry);
    file.synced = false;
  }
}

}  // namespace kinfs::fs
