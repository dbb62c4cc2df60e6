#include "fs/files/node_numbers.h"

#include <algorithm>

#include "fs/format/keys.h"

namespace kinfs::fs {

/// Returns the nodes that the kernel or open files use at a row. For an open file, its working version counts.
std::vector<Standing> NodeNumbers::standing_at(const RowId& at) const {
  std::vector<Standing> out;
  for (const auto& file : files_.at(at)) {
    out.push_back({file->node(), file->entry().file_id, file->shown() ? file->shown()->version.event : EventId{},
                   file->draft().offered() ? file->draft().offered()->change.put.add.front().event : EventId{},
                   file->name()});
  }
  for (const auto* inode : shared_.inodes.files_at(at)) {
    if (!files_.find(inode->node)) out.push_back({inode->node, inode->id, inode->event, EventId{}, inode->name});
  }
  return out;
}

/// Whether `node` must not be given to a version of `file` at row `at`. The kernel may know `node` for the same
/// file at another row. If that row is known not to show the file any more, another host has moved the file, and
/// `node` is free.
bool NodeNumbers::taken(std::uint64_t node, const RowId& at, const FileId& file) const {
  if (files_.find(node)) return true;
  const auto* inode = shared_.inodes.find(node);
  if (inode == nullptr) return false;
  if (!inode->bound || inode->directory() || inode->id != file || inode->at == at) return true;
  const auto other = shared_.rows.known(inode->at);
  if (!other || !shared_.rows.is_recent(*other)) return true;
  const auto there = match(*other, standing_at(inode->at));
  return std::find(there.begin(), there.end(), node) != there.end();
}

/// Returns the node ids of the names of `row`, in their order.
std::vector<std::uint64_t> NodeNumbers::nodes_of(const RowId& at, const RowState& row) const {
  auto nodes = match(row, standing_at(at));
  const auto& names = row.view.names;
  for (std::size_t i = 0; i < names.size(); ++i) {
    if (nodes[i] != 0) continue;
    const auto& entry = names[i].entry;
    if (entry.type == FileType::kDirectory) {
      nodes[i] = shared_.inodes.node_of(entry.directory_id);
      continue;
    }
    const auto in_use = [&](std::uint64_t node) {
      return std::find(nodes.begin(), nodes.end(), node) != nodes.end() || taken(node, at, entry.file_id);
    };
    auto number = node_id(entry.file_id, nullptr);
    if (!names[i].keeps_number || in_use(number)) {
      number = InodeTable::free_number(node_id(entry.file_id, &names[i].branch.event), in_use);
    }
    nodes[i] = number;
  }
  return nodes;
}

std::uint64_t NodeNumbers::node_for(const RowId& at, const RowState& row, const Shown& shown) const {
  const auto nodes = nodes_of(at, row);
  for (std::size_t i = 0; i < nodes.size(); ++i) {
    if (row.view.names[i].name == shown.name) return nodes[i];
  }
  return 0;
}

const Shown* NodeNumbers::shown_of(const RowState& row, const RowId& at, std::uint64_t node) const {
  const auto nodes = nodes_of(at, row);
  const auto it = std::find(nodes.begin(), nodes.end(), node);
  return it == nodes.end() ? nullptr : &row.view.names[static_cast<std::size_t>(it - nodes.begin())];
}

std::vector<std::uint64_t> NodeNumbers::known_at(const RowId& at, const RowState& row) const {
  return match(row, standing_at(at));
}

std::uint64_t NodeNumbers::number_for_new(const RowId& at, const FileId& file) const {
  return InodeTable::free_number(node_id(file, nullptr), [&](std::uint64_t node) { return taken(node, at, file); });
}

}  // namespace kinfs::fs
