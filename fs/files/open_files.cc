#include "fs/files/open_files.h"

#include <algorithm>
#include <memory>
#include <utility>

#include "fs/format/keys.h"

namespace kinfs::fs {

FilePtr OpenFiles::find(std::uint64_t node) const {
  const auto it = files_.find(node);
  return it == files_.end() ? nullptr : it->second;
}

FilePtr OpenFiles::find_at(std::uint64_t node, const RowId& at) const {
  auto file = find(node);
  return file && file->attached() && file->at == at ? file : nullptr;
}

FilePtr OpenFiles::named(const RowId& at, const std::string& name) const {
  FilePtr out;
  for (auto [it, end] = attached_.equal_range(at); it != end; ++it) {
    if (it->second->name == name && (!out || it->second->created())) out = it->second;
  }
  return out;
}

std::vector<FilePtr> OpenFiles::at(const RowId& at) const {
  std::vector<FilePtr> out;
  for (auto [it, end] = attached_.equal_range(at); it != end; ++it) out.push_back(it->second);
  return out;
}

std::vector<FilePtr> OpenFiles::created_in(const DirectoryId& directory) const {
  std::vector<FilePtr> out;
  for (auto it = attached_.lower_bound(RowId{directory, ""}); it != attached_.end() && it->first.directory == directory;
       ++it) {
    if (it->second->created()) out.push_back(it->second);
  }
  return out;
}

FilePtr OpenFiles::add(std::uint64_t node, const RowId& at) {
  auto file = std::make_shared<OpenFile>();
  file->node = node;
  file->at = at;
  file->blocks_ms = shared_.env.mono_ms();
  files_[node] = file;
  attached_.emplace(at, file);
  return file;
}

void OpenFiles::unlist(const FilePtr& file) {
  for (auto [it, end] = attached_.equal_range(file->at); it != end; ++it) {
    if (it->second != file) continue;
    attached_.erase(it);
    return;
  }
}

void OpenFiles::detach(const FilePtr& file) {
  file->draft.abandon();
  unlist(file);
  shared_.inodes.unbind(file->node);
  drop_if_idle(file);
}

void OpenFiles::orphan(const FilePtr& file, const RowId& name) {
  if (file->handles > 0 && !is_local(name.directory))
    file->draft.orphan({{name.directory, name.name}, shared_.client.next_event()});
  file->synced = true;  // an fsync has no work before the next change
  detach(file);
}

void OpenFiles::move(const FilePtr& file, const RowId& at, const std::string& name) {
  unlist(file);
  file->at = at;
  file->name = name;
  attached_.emplace(at, file);
}

void OpenFiles::shown_as(const FilePtr& file, const std::string& name) {
  if (name == file->name) return;
  shared_.stale_names.push_back({shared_.inodes.node_of(file->at.directory), file->name});
  file->name = name;
  if (auto* inode = shared_.inodes.find(file->node); inode != nullptr) inode->name = name;
}

void OpenFiles::drop_if_idle(const FilePtr& file) {
  if (file->handles == 0 && !file->publishing && !file->unpublished()) drop(file);
}

void OpenFiles::drop(const FilePtr& file) {
  const auto it = files_.find(file->node);
  if (it == files_.end() || it->second != file) return;
  const FilePtr keep = std::move(it->second);  // `file` may refer to the table's own pointer
  files_.erase(it);
  written_bytes_ -= std::exchange(keep->written_bytes, 0);
  if (!keep->attached()) return;
  keep->draft.abandon();
  unlist(keep);
  if (auto* inode = shared_.inodes.find(keep->node); inode != nullptr && inode->bound && keep->shown) {
    inode->event = keep->shown->version.event;
    inode->id = keep->entry.file_id;
    inode->attributes = {keep->entry.mode, keep->entry.uid, keep->entry.gid, keep->size(), keep->entry.mtime_ns};
  }
}

void OpenFiles::count_written(OpenFile& file) {
  const auto now = file.content ? file.content->written_bytes() : 0;
  written_bytes_ += now - file.written_bytes;
  file.written_bytes = now;
}

Task<Result<Unit>> OpenFiles::seal(FilePtr file, SyncedBlocks synced) {
  Entry entry = file->entry;
  const auto since_ms = file->content->dirty() ? std::min(file->blocks_ms, file->unsealed_ms) : file->blocks_ms;
  const auto content = file->content;
  auto sealed = co_await content->seal(entry, synced);
  count_written(*file);
  if (!sealed) co_return pass(std::move(sealed));
  if (file->content != content) co_return Unit{};  // the file was clean, and has moved to another version meanwhile
  file->blocks_ms = since_ms;
  file->entry.size = entry.size;
  file->entry.content = std::move(entry.content);
  file->entry.root = entry.root;
  file->entry.holes = entry.holes;
  file->entry.blocks_synced = entry.blocks_synced;
  co_return Unit{};
}

}  // namespace kinfs::fs
