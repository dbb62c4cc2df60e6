#include "fs/files/open_files.h"

#include <memory>
#include <utility>

namespace kinfs::fs {

FilePtr OpenFiles::find(std::uint64_t node) const {
  const auto it = files_.find(node);
  return it == files_.end() ? nullptr : it->second;
}

FilePtr OpenFiles::find_at(std::uint64_t node, const RowId& at) const {
  auto file = find(node);
  return file && file->attached() && file->at() == at ? file : nullptr;
}

FilePtr OpenFiles::named(const RowId& at, const std::string& name) const {
  FilePtr out;
  for (auto [it, end] = attached_.equal_range(at); it != end; ++it) {
    if (it->second->name() == name && (!out || it->second->created())) out = it->second;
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
  auto file = std::make_shared<OpenFile>(shared_, node, at);
  files_[node] = file;
  attached_.emplace(at, file);
  return file;
}

void OpenFiles::unlist(const FilePtr& file) {
  for (auto [it, end] = attached_.equal_range(file->at()); it != end; ++it) {
    if (it->second != file) continue;
    attached_.erase(it);
    return;
  }
}

void OpenFiles::detach(const FilePtr& file) {
  file->abandon();
  unlist(file);
  shared_.inodes.unbind(file->node());
  drop_if_idle(file);
}

void OpenFiles::orphan(const FilePtr& file, const RowId& name) {
  file->orphan(name);
  detach(file);
}

void OpenFiles::move(const FilePtr& file, const RowId& at, const std::string& name) {
  unlist(file);
  file->move_to(at, name);
  attached_.emplace(at, file);
}

void OpenFiles::drop_if_idle(const FilePtr& file) {
  if (file->is_idle()) drop(file);
}

void OpenFiles::drop(const FilePtr& file) {
  const auto it = files_.find(file->node());
  if (it == files_.end() || it->second != file) return;
  const FilePtr keep = std::move(it->second);  // `file` may refer to the table's own pointer
  files_.erase(it);
  const bool had_name = keep->attached();
  keep->drop();
  if (!had_name) return;
  unlist(keep);
  if (auto* inode = shared_.inodes.find(keep->node()); inode != nullptr && inode->bound && keep->shown()) {
    inode->event = keep->shown()->version.event;
    inode->id = keep->entry().file_id;
    inode->attributes = {keep->entry().mode, keep->entry().uid, keep->entry().gid, keep->size(),
                         keep->entry().mtime_ns};
  }
}

}  // namespace kinfs::fs
