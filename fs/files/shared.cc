#include "fs/files/shared.h"

#include <utility>

#include "fs/merge/units.h"

namespace kinfs::fs {
namespace {

bool is_in_repository(InodeTable& inodes, const DirectoryId& directory) {
  constexpr int kDeepestInRepository = 16;  // also ends a loop that moves on two hosts have made
  const auto* inode = inodes.find(inodes.node_of(directory));
  for (int depth = 0; inode != nullptr && depth < kDeepestInRepository && !inode->name.empty(); ++depth) {
    const auto path = inode->name + "/file";
    if (inode->name.ends_with(".git") || unit_of(path, [](const std::string& /*path*/) { return false; })) return true;
    inode = inodes.find(inodes.node_of(inode->at.directory));
  }
  return false;
}

}  // namespace

Shared::Shared(Client& client_, Env& env_, VolumeId volume_)
    : client(client_), env(env_), volume(volume_), rows(client_, env_, volume_) {
  // A search opens the files of one folder after the other, and need not walk up for each.
  rows.history().skip_programs_in([this, last = DirectoryId{}, is_inside = false](const DirectoryId& id) mutable {
    if (std::exchange(last, id) != id) is_inside = is_in_repository(inodes, id);
    return is_inside;
  });
}

Result<Inode*> Shared::inode_of(std::uint64_t node) {
  auto* inode = inodes.find(node);
  if (inode == nullptr) return fail(Errc::kNotFound, "the file is no longer there");
  return inode;
}

const SecondTries::Sighting* Shared::last_sighting(std::uint64_t node, std::uint32_t thread) {
  const auto* inode = inodes.find(node);
  if (inode == nullptr || thread == 0) return nullptr;
  const auto* out = second_tries.sighting(thread, node);
  if (out == nullptr) second_tries.begin(thread, inode->name);
  return out;
}

void Shared::drop_pages(std::uint64_t node) {
  if (auto* inode = inodes.find(node)) inode->cached = inode->sized = EventId{};
  stale_pages.push_back(node);
}

void Shared::note_unlinked(const RowState& row, const std::vector<Dot>& dots, std::optional<Caller> saver) {
  if (std::ranges::none_of(row.view.names, [](const Shown& one) { return one.entry.body.has_value(); })) return;
  for (auto& gone : pointers_among(row.row, dots)) unlinked.emplace_back(std::move(gone), saver);
}

void Shared::note_moved(const RowState& row, const Shown& from, const Entry& now) {
  if (!from.entry.body) return;
  for (auto& gone : pointers_among(row.row, from.dots)) {
    gone.is_removal = !now.body;
    unlinked.emplace_back(std::move(gone), std::nullopt);
  }
}

void Shared::give_back(const Entry& entry) {
  if (!entry.body || !rows.undoer().owed().empty()) return;
  unlinked.emplace_back(Unlinked{body_of(entry), entry.file_id, {}, /*is_removal=*/false}, std::nullopt);
}

Result<DirectoryId> Shared::directory_of(std::uint64_t node) {
  auto inode = inode_of(node);
  if (!inode) return pass(std::move(inode));
  if (!(*inode)->directory()) return fail(Errc::kNotDirectory, (*inode)->name + " is no directory");
  return DirectoryId((*inode)->id);
}

}  // namespace kinfs::fs
