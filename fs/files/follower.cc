#include "fs/files/follower.h"

#include <utility>
#include <vector>

#include "fs/format/keys.h"

namespace kinfs::fs {

void Follower::tick() {
  if (!std::exchange(is_asking_, true)) spawn(follow(), [this](Unit) { is_asking_ = false; });
}

Task<Unit> Follower::follow() {
  for (std::uint64_t after = 0;;) {
    const auto changes = co_await shared_.client.changes(after);
    if (!changes || changes->number == 0) break;
    after = changes->number;
    if (changes->everything) begin_anew(true);
    if (std::exchange(is_resumed_, false)) spawn(drop_unknown_names());
    for (const auto& [partition, key] : changes->rows) {
      if (const auto directory = directory_of(partition)) heard_of({*directory, std::string(name_of(key))});
    }
    if (!std::exchange(is_checking_, true)) spawn(check_names(), [this](Unit) { is_checking_ = false; });
  }
  if (shared_.rows.follows()) begin_anew(false);
  co_return Unit{};
}

void Follower::begin_anew(bool follows) {
  shared_.rows.follow(follows);
  if (kernel_ == nullptr) return;
  for (const auto& [node, inode] : shared_.inodes.all()) {
    if (!inode.is_kept_long || !inode.bound) continue;
    kernel_->drop_attributes(node);
    kernel_->drop_name(shared_.name_of(inode));
  }
}

void Follower::heard_of(const RowId& at) {
  shared_.rows.heard_of(at);
  if (kernel_ == nullptr) return;
  if (const auto node = shared_.inodes.node_of(at.directory); shared_.inodes.find(node)) kernel_->drop_attributes(node);
  for (const auto* inode : shared_.inodes.files_at(at)) {
    if (!kernel_->drop_attributes(inode->node) && inode->told != 0) kernel_->drop_name(shared_.name_of(*inode));
    to_check_.insert(at);
  }
}

/// A name that still leads to its file stays: /proc would show the file as deleted to programs that have it open.
Task<Unit> Follower::check_names() {
  while (!to_check_.empty()) {
    const RowId at = to_check_.extract(to_check_.begin()).value();
    const auto row = co_await shared_.rows.row(at, Freshness::kNow);
    if (kernel_ == nullptr) continue;
    for (const auto* inode : shared_.inodes.files_at(at)) {
      const auto* shown = row ? numbers_.shown_of(**row, at, inode->node) : nullptr;
      const bool is_right = shown != nullptr && shown->name == inode->name;
      if (!is_right && shared_.inodes.told(at, inode->name) == inode->node) kernel_->drop_name(shared_.name_of(*inode));
    }
  }
  co_return Unit{};
}

/// Only the directories are known of what the process before has told the kernel. Removed names have rows for longer
/// than the kernel keeps them.
Task<Unit> Follower::drop_unknown_names() {
  std::vector<DirectoryId> directories;
  for (const auto& [node, inode] : shared_.inodes.all()) {
    if (inode.directory()) directories.push_back(inode.id);
  }
  for (const auto& id : directories) {
    Bytes from;
    do {
      auto page = co_await shared_.rows.scan(id, from, Moment{});
      if (!page || kernel_ == nullptr) break;
      for (const auto& [name, row] : page->rows) {
        if (shared_.inodes.last_told({id, name}, name) == nullptr)
          kernel_->drop_name({shared_.inodes.node_of(id), name});
      }
      from = std::move(page->next);
    } while (!from.empty());
  }
  co_return Unit{};
}

}  // namespace kinfs::fs
