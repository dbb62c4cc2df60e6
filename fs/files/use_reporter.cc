#include "fs/files/use_reporter.h"

#include "fs/format/fields.h"

namespace kinfs::fs {
namespace {

constexpr std::uint64_t kLeastNotedBytes = kInlineBytes / 2;  // an edit elsewhere may make a large file of it
constexpr std::uint64_t kNotedAtOnceBytes = 1 << 20;          // beside such a write, a call of its own costs nothing
constexpr std::int64_t kLongUseMs = 60'000;

}  // namespace

void UseReporter::opened(std::uint64_t handle, const FilePtr& file, std::uint32_t thread, bool keeps_pages) {
  if (!shared_.client.roams() || is_local(file->at().directory)) return;
  if (auto* inode = shared_.inodes.find(file->node()); inode != nullptr && !keeps_pages) inode->transferred_bytes = 0;
  find_process(open_[handle] = {.file = file, .thread = thread, .since_ms = shared_.env.mono_ms()});
}

/// The process may have ended when the kernel tells of the close.
void UseReporter::find_process(Open& open) {
  if (open.thread == 0 || open.file->size() < kLeastNotedBytes) return;
  open.process = shared_.env.process_of(std::exchange(open.thread, 0)).value_or(ProcessId{}).number;
}

void UseReporter::transferred(std::uint64_t handle, std::size_t bytes, bool is_write) {
  const auto it = open_.find(handle);
  if (it == open_.end()) return;
  auto& open = it->second;
  open.is_active = true;
  open.has_written |= is_write;
  find_process(open);
  if (auto* inode = shared_.inodes.find(open.file->node())) inode->transferred_bytes += bytes;
}

void UseReporter::closed(std::uint64_t handle) {
  if (auto open = open_.extract(handle)) note(open.mapped());
}

void UseReporter::note(Open& open) {
  using enum UseNote::Kind;
  const auto& file = *open.file;
  const auto now_ms = shared_.env.mono_ms(), from_ms = std::exchange(open.since_ms, now_ms);
  const bool has_written = std::exchange(open.has_written, false);
  open.is_active = false;
  if (file.size() < kLeastNotedBytes) return;
  const auto* inode = shared_.inodes.find(file.node());
  const bool is_read =
      now_ms - from_ms >= kLongUseMs || (inode != nullptr && inode->transferred_bytes > file.size() / 4);
  const auto kind = has_written ? kWrite : is_read ? kRead : kGlance;
  notes_.push_back({kind, file.entry().file_id, tag_of({file.at().directory, file.at().name}), file.size(),
                    open.process, from_ms, now_ms});
  if (notes_.size() == kMostUseNotes || (has_written && file.size() >= kNotedAtOnceBytes)) send();
}

void UseReporter::tick() {
  const auto now_ms = shared_.env.mono_ms();
  for (auto& [handle, open] : open_) {
    if (open.is_active && now_ms - open.since_ms >= kLongUseMs) note(open);
  }
  send();
}

void UseReporter::send() {
  if (!notes_.empty()) shared_.client.note_uses(pack(std::exchange(notes_, {})));
}

}  // namespace kinfs::fs
